// Package events is the workload for keyspace notifications. It turns them on for the whole cluster, and so for all
// other workloads. Writers run short sequences of commands on fresh keys, whose events are known in advance.
// Subscribers listen to the keyspace and keyevent channels, and check.go compares what they receive.
package events

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// events is the state of the workload.
type events struct {
	eventHistory
	database int
	setting  string
	keys     int
	writers  int // the number of writers that are still working
}

// An eventLife is a sequence of commands on the keys A and B, with the events that each key must get. An event is
// written as the letter of its class, a colon and its name.
type eventLife struct {
	commands, ofA, ofB string
	blocks             bool
}

var eventLives = []eventLife{
	{commands: "SET A 1; SET A 2; SET B 3; SET A 4 NX", ofA: "n:new $:set $:set", ofB: "n:new $:set"},
	{commands: "INCR A; APPEND A 0; EXPIRE A 100000000000; PERSIST A; DEL A B", ofA: "n:new $:incrby $:append g:expire g:persist g:del"},
	{commands: "MSET A 1 B 2; UNLINK B A", ofA: "n:new $:set g:del", ofB: "n:new $:set g:del"},
	{commands: "SET A 1; RENAME A B", ofA: "n:new $:set g:rename_from", ofB: "n:new g:rename_to"},
	{commands: "SET A 1; COPY A B; GETDEL A", ofA: "n:new $:set g:del", ofB: "n:new g:copy_to"},
	{commands: "RPUSH A 1 2; LPOP A; LMOVE A B LEFT LEFT", ofA: "n:new l:rpush l:lpop l:lpop g:del", ofB: "n:new l:lpush"},
	{commands: "LPUSH A 1; BRPOP B A 0.01", ofA: "n:new l:lpush l:rpop g:del", blocks: true},
	{commands: "SADD A 1; SADD A 1; SUNIONSTORE B A; SREM A 1", ofA: "n:new s:sadd s:srem g:del", ofB: "n:new s:sunionstore"},
	{commands: "HSET A f 1; HINCRBY A f 1; HDEL A f", ofA: "n:new h:hset h:hincrby h:hdel g:del"},
	{commands: "ZADD A 1 m; ZINCRBY A 1 m; ZPOPMIN A", ofA: "n:new z:zadd z:zincr z:zpopmin g:del"},
	{commands: "XADD A 1-1 f 1; XDEL A 1-1", ofA: "n:new t:xadd t:xdel"},
	{commands: "SET A 1 PX 50", ofA: "n:new $:set g:expire x:expired"},
}

// on returns the commands for two keys.
func (life eventLife) on(a, b string) (commands []driver.Command) {
	for text := range strings.SplitSeq(life.commands, ";") {
		one := driver.Write(strings.Fields(text))
		for i, word := range one.Words {
			one.Words[i] = cmp.Or(map[string]string{"A": a, "B": b}[word], word)
		}
		switch one.Name() {
		case "BRPOP":
			one = one.Blocking(time.Second)
		case "RENAME": // the command that creates its key may have been refused
			one = one.MayFail()
		}
		commands = append(commands, one)
	}
	return commands
}

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	e := &events{database: driver.Pick(w.Rand, []int{0, 0, 5}), writers: 2}
	e.Tally = w.Tally
	e.setting = driver.Pick(w.Rand, []string{"KEA", "KEAn", "KEAn", "KA", "Eg$lxn", "KEshzt"})
	on := false
	w.Spawn(driver.Options{}, func(c *driver.Client) {
		for !on && c.TakePause() {
			on = c.Do(driver.Write("CONFIG", "SET", "notify-keyspace-events", e.setting)).OK()
		}
	})
	w.Join()
	if on {
		for range e.writers {
			w.Spawn(driver.Options{Setup: func() []driver.Command { return []driver.Command{driver.Read("SELECT", e.database)} }}, e.write)
			w.Spawn(driver.Options{Steady: true, ReplicaPort: w.Rand.IntN(4) == 0}, e.watch)
		}
		w.Join()
	}
	w.Fail(e.check()...)
	w.Require(slices.ContainsFunc(e.watches, func(s *eventWatch) bool { return len(s.received) > 0 }), "no event arrived")
}

func (e *events) write(c *driver.Client) {
	for c.TakePause() {
		life, w := driver.Pick(c.Rand, eventLives), c.DrawWay()
		if life.blocks && w == driver.Scripted {
			continue
		}
		e.keys++
		keys := c.Keys(2)
		for i := range keys {
			keys[i] += fmt.Sprint(".", e.keys)
		}
		commands := life.on(keys[0], keys[1])
		began := c.Now()
		results := c.Send(w, commands...)
		outcome := results[0].Outcome
		if !w.Atomic() && slices.ContainsFunc(results, func(r driver.Result) bool { return r.Outcome != outcome || r.Outcome == driver.Unknown }) {
			c.Note(exempt.MixedOutcomes)
			continue
		}
		for i, classified := range []string{life.ofA, life.ofB} {
			e.expect(keys[i], classified, driver.Timing{Outcome: outcome, Began: began, Ended: c.Now()})
		}
	}
	e.writers--
}

// expect records the events of a key that the setting selects, for each kind of channel.
func (e *events) expect(key, classified string, t driver.Timing) {
	setting := strings.ReplaceAll(e.setting, "A", "g$lshztx")
	for letter, kind := range []string{"keyspace", "keyevent"} {
		expected := expectedEvents{Timing: t, eventSource: eventSource{kind, key}}
		for event := range strings.FieldsSeq(classified) {
			class, name, _ := strings.Cut(event, ":")
			if strings.Contains(setting, class) && strings.Contains(setting, "KE"[letter:letter+1]) {
				expected.names = append(expected.names, name)
			}
		}
		e.expected = append(e.expected, expected)
	}
}

// watch stays subscribed until all events have arrived.
func (e *events) watch(c *driver.Client) {
	for e.writers > 0 && !c.Canceled() {
		s := &eventWatch{name: c.Name, received: map[eventSource][]string{}}
		handle := func(v reply.Value) (isLastConfirmation bool) {
			if words := driver.Texts(v); len(words) == 4 && words[0] == "pmessage" {
				e.receive(c, s, words[2], words[3])
			}
			return len(v.Items) == 3 && driver.Number(v.Items[2]) == 2
		}
		if !c.Connect() || !c.Converse(handle, driver.Read("PSUBSCRIBE", "__keyspace@*__:events:*", "__keyevent@*__:*")) {
			c.SleepAbout(100 * time.Millisecond)
			continue
		}
		s.confirmedAt = c.Now()
		e.watches = append(e.watches, s)
		for c.Conn != nil && e.writers > 0 {
			c.Listen(time.Second, handle)
		}
		if c.Conn != nil {
			e.mayExpireLate = c.ClockFaults().ClockError(driver.Period{To: driver.Endless}) > driver.RecoveryTime/2
		}
		for deadline := c.Now() + driver.RecoveryTime; c.Conn != nil && len(e.checkComplete(s)) > 0 && c.Now() < deadline; {
			c.Listen(time.Second, handle)
		}
		isPong := func(v reply.Value) bool { return !handle(v) && driver.Mentions(v, "still open") }
		s.stayedOpen = c.Converse(isPong, driver.Read("PING", "still open"))
	}
}

// receive records a message if it concerns a key of this workload.
func (e *events) receive(c *driver.Client, s *eventWatch, channel, payload string) {
	prefix, subject, _ := strings.Cut(channel, "__:")
	kind, database, _ := strings.Cut(strings.TrimPrefix(prefix, "__"), "@")
	source, name := eventSource{kind, subject}, payload
	if kind == "keyevent" {
		source.key, name = payload, subject
	}
	if !strings.HasPrefix(source.key, "events:") {
		return
	}
	if database != fmt.Sprint(e.database) {
		c.Failf(EventsExact, "%s received an event of %s on the channel %s, but the key is in database %d", s.name, source.key, channel, e.database)
	}
	s.received[source] = append(s.received[source], name)
}
