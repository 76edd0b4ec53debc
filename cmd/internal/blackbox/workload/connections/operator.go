package connections

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// An operator is a client that inspects and reconfigures nodes. For each inspection, the operator connects first, and
// then a second client, the target, connects to the same address. As long as both receive replies, they are connected
// to the same process.
type operator struct {
	*driver.Client
	target *driver.Client
	// label is the name of the target's connection. It also makes the keys and arguments of each inspection unique.
	label       string
	inspections int
	seen        dialogue
}

func (o *operator) start(w *driver.Workload) {
	w.Spawn(driver.Options{Steady: true, Protocol: 2}, func(c *driver.Client) {
		o.Client = c
		o.target = w.NewClient(driver.Options{Steady: true, Protocol: 2, Address: func() string { return c.ConnectedTo }})
		o.target.Setup = func() []driver.Command { return []driver.Command{driver.Read("CLIENT", "SETNAME", o.label)} }
		for c.TakePause() {
			o.inspections++
			o.label = fmt.Sprint(w.Name, ":", o.inspections)
			if c.Rand.IntN(2) == 0 && c.Connect() && o.target.Connect() {
				driver.Pick(c.Rand, []func(){o.listAndKill, o.monitor, o.slowLog, o.statistics, o.scripts, o.scanAndDelete, o.pfSelfTest})()
			}
			c.Disconnect()
			o.target.Disconnect()
		}
	})
}

// note records a text that must match a pattern.
func (o *operator) note(subject, text, pattern string) {
	o.seen.expect(subject, pattern)
	o.seen.replies = append(o.seen.replies, heardReply{text: text, at: o.Now()})
}

// ask sends a command from the operator, and records its reply if the target is still connected afterwards.
func (o *operator) ask(pattern string, words ...any) {
	one := driver.Read(words...)
	if r := o.Exchange(one)[0]; r.OK() && o.targetAnswers() {
		o.note(strings.Join(one.Words, " "), driver.Spell(r.Value), pattern)
	}
}

func (o *operator) targetAnswers() bool {
	return o.target.Exchange(driver.Read("ECHO", "alive"))[0].Kind != 0
}

// sendFromTarget sends commands on the target's connection, and reports whether they have all run.
func (o *operator) sendFromTarget(commands ...driver.Command) bool {
	return !slices.ContainsFunc(o.target.Exchange(commands...), func(r driver.Result) bool { return r.Outcome == driver.Refused })
}

func (o *operator) listAndKill() {
	info := o.target.Exchange(driver.Read("SELECT", 2), driver.Read("CLIENT", "INFO"))[1]
	var id, address, local string
	if _, err := fmt.Sscanf(string(info.Text), "id=%s addr=%s laddr=%s", &id, &address, &local); err != nil {
		return
	}
	line := fmt.Sprintf("id=%s addr=%s … name=%s … flags=N db=2 …\n", id, address, o.label)
	o.ask("$"+line, "CLIENT", "LIST", "ID", id)
	o.ask("$…"+line+"…", "CLIENT", "LIST", driver.Pick(o.Rand, [][]string{nil, {"TYPE", "normal"}}))
	notMatching := [][]string{{"TYPE", "pubsub"}, {"ADDR", "nowhere:1"}, {"LADDR", "nowhere:1"}, {"MAXAGE", "1000000"}}
	missed := o.Exchange(driver.Read("CLIENT", "KILL", "ID", id, driver.Pick(o.Rand, notMatching)))[0]
	if missed.OK() {
		o.note("CLIENT KILL with a filter that does not match", driver.Spell(missed.Value), ":0")
	}
	matching := [][]string{{address}, {"ID", id}, {"ADDR", address, "LADDR", local}, {"ID", id, "USER", "default", "TYPE", "normal"}}
	kill := driver.Read("CLIENT", "KILL", driver.Pick(o.Rand, matching)).MayFail()
	if r := o.Exchange(kill)[0]; r.Outcome != driver.Refused {
		o.note("a command after "+kill.String(), fmt.Sprint("answered: ", o.targetAnswers()), "answered: false")
	}
}

// monitor checks that a monitor receives the target's commands in order, without passwords and administrative commands.
func (o *operator) monitor() {
	if !o.Exchange(driver.Read("MONITOR"))[0].OK() {
		return
	}
	sent := o.sendFromTarget(driver.Read("ECHO", o.label), driver.Read("SELECT", 3), driver.Read("GET", o.label), driver.Read("AUTH", o.label, "password").MayFail(),
		driver.Read("SLOWLOG", "GET", 0, o.label).MayFail(), driver.Read("MULTI"), driver.Read("ECHO", o.label+"\n\x00\""), driver.Read("EXEC"))
	if !sent || !o.Transmit(driver.Encode([]driver.Command{driver.Read("RESET")})) {
		return
	}
	var lines []string
	for {
		v, arrived := o.AwaitReply(driver.Read("RESET"))
		if !arrived {
			return
		}
		if string(v.Text) == "RESET" {
			break
		}
		if _, line, _ := strings.Cut(string(v.Text), " "); strings.Contains(line, o.label+`"`) || strings.Contains(line, o.label+`\n`) {
			db, _, _ := strings.Cut(line, " ")
			_, words, _ := strings.Cut(line, "] ")
			lines = append(lines, db+"] "+words)
		}
	}
	want := `[0] "ECHO" "%[1]s"; [3] "GET" "%[1]s"; [3] "ECHO" "%[1]s\n\x00\""`
	o.note("MONITOR", strings.Join(lines, "; "), fmt.Sprintf(want, o.label))
	o.sendFromTarget(driver.Read("ECHO", "unmonitored"))
	o.ask("$"+o.label, "ECHO", o.label)
}

// slowLog checks that a slow log with a threshold of zero has every command of the target, and obeys its length limit.
func (o *operator) slowLog() {
	configure := func(microseconds, entries int) bool {
		return o.Exchange(driver.Read("CONFIG", "SET", "slowlog-log-slower-than", microseconds, "slowlog-max-len", entries))[0].OK()
	}
	// entries returns the target's entries from the oldest to the newest.
	entries := func() (text string, ok bool) {
		r := o.Exchange(driver.Read("SLOWLOG", "GET", -1))[0]
		for _, entry := range r.Items {
			if len(entry.Items) == 6 && string(entry.Items[5].Text) == o.label && strings.Contains(driver.Spell(entry.Items[3]), "$logged") {
				text = driver.Spell(entry.Items[3]) + text
			}
		}
		return text, r.OK()
	}
	if !configure(0, 100_000) {
		return
	}
	o.ask("*[$slowlog-log-slower-than $0]", "CONFIG", "GET", "slowlog-log-*")
	if o.sendFromTarget(driver.Read("ECHO", "logged"), driver.Read("ECHO", "logged"+strings.Repeat("d", 130))) {
		if text, ok := entries(); ok {
			o.note("SLOWLOG GET", text, "*[$ECHO $logged]*[$ECHO $logged…d... (8 more bytes)]")
		}
	}
	if o.Rand.IntN(2) == 0 {
		o.Exchange(driver.Read("SLOWLOG", "RESET"))
	} else if configure(0, 1) {
		o.ask(":1", "SLOWLOG", "LEN")
	}
	if text, ok := entries(); ok {
		o.note("SLOWLOG GET after the entries were dropped", "entries: "+text, "entries: ")
	}
	configure(10_000, 128)
}

// statistics checks that INFO counts the target, whatever other clients add.
func (o *operator) statistics() {
	o.Exchange(driver.Read("CONFIG", "RESETSTAT"))
	missed := o.target.Exchange(driver.Read("GET", o.label))[0].OK()
	info := o.Exchange(driver.Read("INFO", "stats", "clients"))[0]
	if !missed || !info.OK() || !o.targetAnswers() {
		return
	}
	atLeast := func(name string, least int) {
		_, rest, _ := strings.Cut(string(info.Text), "\n"+name+":")
		n := 0
		_, _ = fmt.Sscan(rest, &n) // a missing number stays zero
		o.note("INFO", fmt.Sprintf("%s:%d", name, min(n, least)), fmt.Sprintf("%s:%d", name, least))
	}
	atLeast("connected_clients", 2)
	atLeast("total_commands_processed", 1)
	atLeast("total_net_input_bytes", len(o.label))
	atLeast("keyspace_misses", 1)
}

// scripts checks that every node finds a loaded script, and that a node forgets it when it is flushed (docs/use/scripts.md).
func (o *operator) scripts() {
	loaded := o.Exchange(driver.Write("SCRIPT", "LOAD", fmt.Sprintf("return '%s'", o.label)))[0]
	if !loaded.OK() {
		return
	}
	hash := string(loaded.Text)
	o.Disconnect()
	found := o.Pipeline(driver.Read("SCRIPT", "EXISTS", hash), driver.Read("EVALSHA_RO", hash, 0).MayFail())
	isAnswered := found[0].OK() && found[1].Outcome != driver.Refused
	if isAnswered {
		o.note("a script that was loaded", driver.Spell(found[0].Value)+" "+driver.Spell(found[1].Value), "*[:1] $"+o.label)
	}
	if o.Conn == nil || !o.Exchange(driver.Write("SCRIPT", "FLUSH"))[0].OK() {
		return
	}
	if r := o.Exchange(driver.Read("SCRIPT", "EXISTS", hash))[0]; r.OK() {
		o.note("SCRIPT EXISTS after SCRIPT FLUSH", driver.Spell(r.Value), "*[:0]")
	}
}

// deletingScript creates keys, and deletes them after some pages of a scan. It returns the keys that later pages list.
const deletingScript = `
redis.call('SELECT', 4)
local keys, late, cursor, pages = {}, {}, '0', tonumber(ARGV[2])
for i = 1, 12 do
	keys[i] = ARGV[1] .. i
	redis.call('SET', keys[i], 1)
end
for _ = 1, pages do
	cursor = redis.call('SCAN', cursor, 'COUNT', 1)[1]
end
redis.call('DEL', unpack(keys))
repeat
	local page = redis.call('SCAN', cursor, 'COUNT', 1)
	for _, key in ipairs(page[2]) do
		late[#late + 1] = key
	end
	cursor = page[1]
until cursor == '0'
return late`

// scanAndDelete checks that a script's scan sees the writes between its pages. No other workload uses its database.
func (o *operator) scanAndDelete() {
	if r := o.Eval(deletingScript, driver.Write(0, o.label+":", 1+o.Rand.IntN(6))); r.OK() {
		o.note("SCAN in a script that has deleted all keys", driver.Spell(r.Value), "*[]")
	}
}

// pfSelfTest sends PFSELFTEST only about once per run, because that command adds a million elements.
func (o *operator) pfSelfTest() {
	if o.Rand.IntN(5) == 0 {
		o.ask("+OK", "PFSELFTEST")
	}
}
