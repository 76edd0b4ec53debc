package blackbox

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// events is the state of the workload for keyspace notifications. It turns them on for the whole cluster, and so for all
// other workloads. Writers take fresh keys through short lives, whose events are known in advance, while subscribers listen
// to both kinds of channel. The check is in events_check.go.
type events struct {
	eventHistory
	database int
	setting  string
	keys     int
	writers  int // that have not finished
}

// An eventLife is a series of commands on the keys A and B. Each event of a key is the letter of its class and its name.
type eventLife struct {
	commands, ofA, ofB string
	blocks, expires    bool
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
	{commands: "SET A 1 PX 50", ofA: "n:new $:set g:expire x:expired", expires: true},
}

// on returns the commands for two keys.
func (life eventLife) on(a, b string) (commands []command) {
	for text := range strings.SplitSeq(life.commands, ";") {
		one := write(strings.Fields(text))
		for i, word := range one.words {
			one.words[i] = cmp.Or(map[string]string{"A": a, "B": b}[word], word)
		}
		switch one.name() {
		case "BRPOP":
			one = one.blocking(time.Second)
		case "RENAME": // the command that creates its key may have been refused
			one = one.mayFail()
		}
		commands = append(commands, one)
	}
	return commands
}

func runEvents(w *workload) {
	e := &events{database: pick(w.rand, []int{0, 0, 5}), writers: 2}
	e.setting = pick(w.rand, []string{"KEA", "KEAn", "KEAn", "KA", "Eg$lxn", "KEshzt"})
	on := false
	w.spawn(options{}, func(c *client) {
		for !on && c.pause() {
			on = c.do(write("CONFIG", "SET", "notify-keyspace-events", e.setting)).ok()
		}
	})
	w.join()
	if on {
		for range e.writers {
			w.spawn(options{setup: func() []command { return []command{read("SELECT", e.database)} }}, e.write)
			w.spawn(options{steady: true, replicaPort: w.rand.IntN(4) == 0}, e.watch)
		}
		w.join()
	}
	w.fail(e.check()...)
	w.require(slices.ContainsFunc(e.watches, func(s *eventWatch) bool { return len(s.received) > 0 }), "no event arrived")
}

func (e *events) write(c *client) {
	for c.pause() {
		life, w := pick(c.rand, eventLives), c.drawWay()
		if (life.blocks && w == scripted) || (life.expires && c.Conditions.WrongClocks) {
			continue
		}
		e.keys++
		keys := c.keys(2)
		for i := range keys {
			keys[i] += fmt.Sprint(".", e.keys)
		}
		commands := life.on(keys[0], keys[1])
		began := c.now()
		results := c.send(w, commands...)
		outcome := results[0].outcome
		if !w.atomic() && slices.ContainsFunc(results, func(r result) bool { return r.outcome != outcome || r.outcome == Unknown }) {
			continue // the events depend on which commands have run
		}
		for i, classified := range []string{life.ofA, life.ofB} {
			e.expect(keys[i], classified, timing{outcome: outcome, began: began, ended: c.now()})
		}
	}
	e.writers--
}

// expect records the events of a key that the setting selects, for each kind of channel.
func (e *events) expect(key, classified string, t timing) {
	setting := strings.ReplaceAll(e.setting, "A", "g$lshztx")
	for letter, kind := range []string{"keyspace", "keyevent"} {
		expected := expectedEvents{timing: t, eventSource: eventSource{kind, key}}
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
func (e *events) watch(c *client) {
	for e.writers > 0 && !c.canceled() {
		s := &eventWatch{name: c.name, received: map[eventSource][]string{}}
		handle := func(v reply.Value) (isLastConfirmation bool) {
			if words := texts(v); len(words) == 4 && words[0] == "pmessage" {
				e.receive(c, s, words[2], words[3])
			}
			return len(v.Items) == 3 && number(v.Items[2]) == 2
		}
		if !c.connect() || !c.converse(handle, read("PSUBSCRIBE", "__keyspace@*__:events:*", "__keyevent@*__:*")) {
			c.sleepAbout(100 * time.Millisecond)
			continue
		}
		s.confirmedAt = c.now()
		e.watches = append(e.watches, s)
		for c.conn != nil && e.writers > 0 {
			c.listen(time.Second, handle)
		}
		for deadline := c.now() + recoveryTime; c.conn != nil && len(e.checkComplete(s)) > 0 && c.now() < deadline; {
			c.listen(time.Second, handle)
		}
		isPong := func(v reply.Value) bool { return !handle(v) && mentions(v, "still open") }
		s.stayedOpen = c.converse(isPong, read("PING", "still open"))
	}
}

// receive records a message if it concerns a key of this workload.
func (e *events) receive(c *client, s *eventWatch, channel, payload string) {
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
		c.failf(EventsExact, "%s received an event of %s on the channel %s, but the key is in database %d", s.name, source.key, channel, e.database)
	}
	s.received[source] = append(s.received[source], name)
}
