package blackbox

import (
	"fmt"
	"slices"
	"strings"
)

// An operator is a client of the connections workload that inspects and changes nodes.
// For each inspection, the operator
// connects first, and then a target connects to the same address. As long as both are answered, they share a process.
type operator struct {
	*client
	target *client
	// label is the name of the target's connection, and makes the inspection's other words unique.
	label       string
	inspections int
	seen        dialogue
	// flushPending is set once a SCRIPT FLUSH has failed, because it may still take effect.
	flushPending bool
}

func (o *operator) start(w *workload) {
	w.spawn(options{steady: true, protocol: 2}, func(c *client) {
		o.client = c
		o.target = w.newClient(options{steady: true, protocol: 2, address: func() string { return c.connectedTo }})
		o.target.setup = func() []command { return []command{read("CLIENT", "SETNAME", o.label)} }
		for c.pause() {
			o.inspections++
			o.label = fmt.Sprint(w.name, ":", o.inspections)
			if c.rand.IntN(2) == 0 && c.connect() && o.target.connect() {
				pick(c.rand, []func(){o.listAndKill, o.monitor, o.slowLog, o.statistics, o.scripts, o.scanAndDelete, o.pfSelfTest})()
			}
			c.disconnect()
			o.target.disconnect()
		}
	})
}

// note records a text that must match a pattern.
func (o *operator) note(subject, text, pattern string) {
	o.seen.expect(subject, pattern)
	o.seen.replies = append(o.seen.replies, heardReply{text: text, at: o.now()})
}

// ask sends a command from the operator, and records its reply if the target is still connected afterwards.
func (o *operator) ask(pattern string, words ...any) {
	one := read(words...)
	if r := o.exchange(one)[0]; r.ok() && o.targetAnswers() {
		o.note(strings.Join(one.words, " "), spell(r.Value), pattern)
	}
}

func (o *operator) targetAnswers() bool { return o.target.exchange(read("ECHO", "alive"))[0].Kind != 0 }

// tell sends commands from the target, and reports whether they have all run.
func (o *operator) tell(commands ...command) bool {
	return !slices.ContainsFunc(o.target.exchange(commands...), func(r result) bool { return r.outcome == Refused })
}

func (o *operator) listAndKill() {
	info := o.target.exchange(read("SELECT", 2), read("CLIENT", "INFO"))[1]
	var id, address, local string
	if _, err := fmt.Sscanf(string(info.Text), "id=%s addr=%s laddr=%s", &id, &address, &local); err != nil {
		return
	}
	line := fmt.Sprintf("id=%s addr=%s … name=%s … flags=N db=2 …\n", id, address, o.label)
	o.ask("$"+line, "CLIENT", "LIST", "ID", id)
	o.ask("$…"+line+"…", "CLIENT", "LIST", pick(o.rand, [][]string{nil, {"TYPE", "normal"}}))
	sparing := [][]string{{"TYPE", "pubsub"}, {"ADDR", "nowhere:1"}, {"LADDR", "nowhere:1"}, {"MAXAGE", "1000000"}}
	spared := o.exchange(read("CLIENT", "KILL", "ID", id, pick(o.rand, sparing)))[0]
	if spared.ok() {
		o.note("CLIENT KILL with a filter that does not match", spell(spared.Value), ":0")
	}
	matching := [][]string{{address}, {"ID", id}, {"ADDR", address, "LADDR", local}, {"ID", id, "USER", "default", "TYPE", "normal"}}
	kill := read("CLIENT", "KILL", pick(o.rand, matching)).mayFail()
	if r := o.exchange(kill)[0]; r.outcome != Refused {
		o.note("a command after "+kill.String(), fmt.Sprint("answered: ", o.targetAnswers()), "answered: false")
	}
}

// monitor checks that a monitor receives the target's commands in order, without passwords and administrative commands.
func (o *operator) monitor() {
	if !o.exchange(read("MONITOR"))[0].ok() {
		return
	}
	told := o.tell(read("ECHO", o.label), read("SELECT", 3), read("GET", o.label), read("AUTH", o.label, "password").mayFail(),
		read("SLOWLOG", "GET", 0, o.label).mayFail(), read("MULTI"), read("ECHO", o.label+"\n\x00\""), read("EXEC"))
	if !told || !o.transmit(encode([]command{read("RESET")})) {
		return
	}
	var lines []string
	for {
		v, arrived := o.awaitReply(read("RESET"))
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
	o.tell(read("ECHO", "unmonitored"))
	o.ask("$"+o.label, "ECHO", o.label)
}

// slowLog checks that an exhaustive slow log has every command of the target, and obeys its limit.
func (o *operator) slowLog() {
	configure := func(microseconds, entries int) bool {
		return o.exchange(read("CONFIG", "SET", "slowlog-log-slower-than", microseconds, "slowlog-max-len", entries))[0].ok()
	}
	// entries returns the target's entries from the oldest to the newest.
	entries := func() (text string, ok bool) {
		r := o.exchange(read("SLOWLOG", "GET", -1))[0]
		for _, entry := range r.Items {
			if len(entry.Items) == 6 && string(entry.Items[5].Text) == o.label && strings.Contains(spell(entry.Items[3]), "$logged") {
				text = spell(entry.Items[3]) + text
			}
		}
		return text, r.ok()
	}
	if !configure(0, 100_000) {
		return
	}
	o.ask("*[$slowlog-log-slower-than $0]", "CONFIG", "GET", "slowlog-log-*")
	if o.tell(read("ECHO", "logged"), read("ECHO", "logged"+strings.Repeat("d", 130))) {
		if text, ok := entries(); ok {
			o.note("SLOWLOG GET", text, "*[$ECHO $logged]*[$ECHO $logged…d... (8 more bytes)]")
		}
	}
	if o.rand.IntN(2) == 0 {
		o.exchange(read("SLOWLOG", "RESET"))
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
	o.exchange(read("CONFIG", "RESETSTAT"))
	missed := o.target.exchange(read("GET", o.label))[0].ok()
	info := o.exchange(read("INFO", "stats", "clients"))[0]
	if !missed || !info.ok() || !o.targetAnswers() {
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

// scripts checks that every node finds a loaded script, and that a node forgets it when it is flushed (docs/scripts.md).
func (o *operator) scripts() {
	loaded := o.exchange(write("SCRIPT", "LOAD", fmt.Sprintf("return '%s'", o.label)))[0]
	if !loaded.ok() {
		return
	}
	hash := string(loaded.Text)
	o.disconnect()
	found := o.pipeline(read("SCRIPT", "EXISTS", hash), read("EVALSHA_RO", hash, 0).mayFail())
	if mayBeDropped := o.flushPending || o.Conditions.VolumeBytes > 0; !mayBeDropped && found[0].ok() && found[1].outcome != Refused {
		o.note("a script that was loaded", spell(found[0].Value)+" "+spell(found[1].Value), "*[:1] $"+o.label)
	}
	if o.conn == nil {
		return
	}
	if !o.exchange(write("SCRIPT", "FLUSH"))[0].ok() {
		o.flushPending = true
		return
	}
	if r := o.exchange(read("SCRIPT", "EXISTS", hash))[0]; r.ok() {
		o.note("SCRIPT EXISTS after SCRIPT FLUSH", spell(r.Value), "*[:0]")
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
	if r := o.eval(deletingScript, write(0, o.label+":", 1+o.rand.IntN(6))); r.ok() {
		o.note("SCAN in a script that has deleted all keys", spell(r.Value), "*[]")
	}
}

// pfSelfTest runs about once in a run, because it adds a million elements.
func (o *operator) pfSelfTest() {
	if o.rand.IntN(5) == 0 {
		o.ask("+OK", "PFSELFTEST")
	}
}
