package blackbox

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/reply"
)

// keyspace is the state of the workload for commands about whole databases. Its clients own three databases, in which
// they write a few keys while they count, list, flush and swap all keys.
type keyspace struct {
	// databases are the numbers of the three databases. No other workload may use them.
	databases [keyspaceDatabases]string
	keys      []string
	alone     bool // FLUSHALL is allowed
	value     int  // the newest value
	clients   int
	history   []keyspaceGroup
	unknown   int // the groups whose outcome is unknown
	// writes announces the database of each write that is about to be sent, unless the observer is busy.
	writes chan int
}

// maxUnknownGroups ends the writes, because each unknown outcome can double the time of the check.
const maxUnknownGroups = 6

func runKeyspace(w *workload) {
	(&keyspace{databases: [...]string{"13", "14", "15"}}).run(w)
}

// runFlushes is runKeyspace with FLUSHALL, and with database 0, whose keys are stored without their database.
func runFlushes(w *workload) {
	(&keyspace{databases: [...]string{"0", "1", "15"}, alone: true}).run(w)
}

func (k *keyspace) run(w *workload) {
	k.keys, k.writes = w.keys(keyspaceKeys), make(chan int)
	w.spawn(options{steady: true}, k.observe)
	for range keyspaceClients {
		w.spawn(options{steady: true}, func(c *client) {
			kc := &keyspaceClient{keyspace: k, selector: newSelector(c, k.databases[0]), index: k.clients}
			k.clients++
			for c.pause() {
				kc.operate()
			}
			kc.readAll()
		})
	}
	w.join()
	violations, decided := checkKeyspace(k.history)
	w.fail(violations...)
	w.require(decided, "the search for an order took too long")
	w.require(len(k.history) > k.unknown, "no command was answered")
}

// observe reads a whole database while another client writes to it. Clients that pause independently rarely meet.
func (k *keyspace) observe(c *client) {
	observer := newSelector(c, k.databases[0])
	for c.working() {
		db := 0
		c.wait(func() {
			select {
			case db = <-k.writes:
			case <-c.stopped:
			}
		})
		observer.use(k.databases[db])
		step, one := keyspaceStep{name: "DBSIZE", db: db}, read("DBSIZE")
		if c.rand.IntN(4) == 0 {
			step.name, one = "MGET", read("MGET", k.keys)
		}
		c.sleep(drawRaceDelay(c) / 4)
		if r := c.do(one); r.ok() {
			step.reply = k.describe(step, r.Value)
			k.history = append(k.history, keyspaceGroup{steps: []keyspaceStep{step}, began: r.began, ended: r.ended})
		}
	}
}

type keyspaceClient struct {
	*keyspace
	*selector
	index    int
	sequence int // of its newest acknowledged group
}

// current returns the index of the connection's database.
func (c *keyspaceClient) current() int { return slices.Index(c.databases[:], c.db) }

func (c *keyspaceClient) operate() {
	c.use(pick(c.rand, []string{c.db, c.db, pick(c.rand, c.databases[:])}))
	if c.rand.IntN(5) == 0 {
		c.list()
		return
	}
	w := c.drawWay()
	var steps []keyspaceStep
	var commands []command
	db := c.current()
	for n := 1 + c.rand.IntN(5); len(steps) < n; {
		step, one := c.drawStep(db, w)
		if !one.readOnly && c.unknown >= maxUnknownGroups {
			continue
		}
		if step.name == "SELECT" {
			db = step.otherDB
		}
		steps, commands = append(steps, step), append(commands, one)
	}
	if !together(commands).readOnly {
		select {
		case c.writes <- c.current():
		default:
		}
	}
	var results []result
	if w == scripted && c.rand.IntN(2) == 0 {
		results = c.callScanning(commands)
	} else {
		results = c.send(w, commands...)
	}
	for i := range steps {
		steps[i].reply = c.describe(steps[i], results[i].Value)
		if w != scripted {
			c.follow(commands[i], results[i])
		}
	}
	if w.atomic() {
		c.add(steps, results[0])
		return
	}
	for i := range steps {
		c.add(steps[i:i+1], results[i])
	}
}

// scanningScript is like groupScript, but answers KEYS by following the cursor of SCAN, which must see the script's writes.
var scanningScript = `
local function call(name, ...)
	if name ~= 'KEYS' then
		return redis.pcall(name, ...)
	end
	local cursor, keys, seen = '0', {}, {}
	repeat
		local page = redis.call('SCAN', cursor, 'MATCH', ..., 'COUNT', 1 + #ARGV % 3)
		for _, key in ipairs(page[2]) do
			if not seen[key] then
				keys[#keys + 1], seen[key] = key, true
			end
		end
		cursor = page[1]
	until cursor == '0'
	return keys
end` + strings.Replace(groupScript, "redis.pcall", "call", 1)

func (c *keyspaceClient) callScanning(commands []command) []result {
	c.connect()
	return c.unpack(commands, c.eval(scanningScript, scriptArguments(nil, commands)))
}

// drawStep returns a command that may be sent in a way, for a connection that is in a database.
func (c *keyspaceClient) drawStep(db int, w way) (keyspaceStep, command) {
	names := []string{"SET", "SET", "SET", "MSET", "MSET", "DEL", "GET", "MGET", "MOVE", "COPY", "DBSIZE", "DBSIZE", "FLUSHDB"}
	if w.atomic() { // otherwise a lost reply would leave the database of later commands unknown
		names = append(names, "SELECT", "SELECT")
	}
	if w == scripted {
		names = append(names, "KEYS", "KEYS", "KEYS", "KEYS")
	} else {
		names = append(names, "SWAPDB")
	}
	if c.alone {
		names = append(names, "FLUSHALL")
	}
	c.value++
	s := keyspaceStep{
		name: pick(c.rand, names), db: db, otherDB: (db + 1 + c.rand.IntN(keyspaceDatabases-1)) % keyspaceDatabases,
		key: c.rand.IntN(keyspaceKeys), value: c.value,
	}
	s.otherKey = (s.key + 1 + c.rand.IntN(keyspaceKeys-1)) % keyspaceKeys
	key, otherKey, otherDB := c.keyspace.keys[s.key], c.keyspace.keys[s.otherKey], c.databases[s.otherDB]
	switch s.name {
	case "SET":
		return s, write("SET", key, s.value)
	case "MSET":
		return s, write("MSET", key, s.value, otherKey, s.value)
	case "DEL":
		return s, write("DEL", key)
	case "GET":
		return s, read("GET", key)
	case "MGET":
		return s, read("MGET", c.keyspace.keys)
	case "MOVE":
		return s, write("MOVE", key, otherDB)
	case "COPY":
		return s, write("COPY", key, otherKey, "DB", otherDB, "REPLACE")
	case "SELECT":
		return s, read("SELECT", otherDB)
	case "SWAPDB":
		return s, write("SWAPDB", c.databases[db], otherDB)
	case "DBSIZE":
		return s, read("DBSIZE")
	case "KEYS":
		return s, read("KEYS", c.pattern())
	}
	return s, write(s.name, pick(c.rand, [][]string{nil, {"SYNC"}, {"ASYNC"}}))
}

// pattern returns a pattern that matches all keys. If they have a hash tag, the pattern may have it too.
func (c *keyspaceClient) pattern() string {
	return pick(c.rand, []string{"*", "*[0-9]", strings.TrimSuffix(c.keyspace.keys[0], "0") + "*"})
}

// describe returns a reply in the notation of [keyspaceState.apply].
func (k *keyspace) describe(s keyspaceStep, v reply.Value) string {
	if !v.IsAggregate() {
		return string(v.Text)
	}
	items := texts(v)
	if s.name == "KEYS" {
		for i, key := range items {
			items[i] = strconv.Itoa(slices.Index(k.keys, key))
		}
		slices.Sort(items)
	}
	return strings.Join(items, ",")
}

// add records commands that take effect together.
func (c *keyspaceClient) add(steps []keyspaceStep, r result) {
	g := keyspaceGroup{steps: steps, client: c.index, began: r.began, ended: r.ended}
	switch r.outcome {
	case Succeeded:
		c.sequence++
		g.sequence = c.sequence
	case Unknown:
		g.unknown = true
		c.unknown++
		c.disconnect() // its database is unknown
	default:
		return
	}
	c.history = append(c.history, g)
}

// list runs a command that reads each partition at a different moment (docs/guarantees.md). What the reply says about
// each key is therefore a read of its own.
func (c *keyspaceClient) list() {
	began := c.now()
	found, complete := pick(c.rand, []func() ([]string, bool){c.listKeys, c.scan, c.scan, c.randomKey})()
	ended := c.now()
	for _, key := range found {
		if !slices.Contains(c.keyspace.keys, key) {
			c.failf(KeyspaceLinearizable, "database %s lists the key %q, which nobody has written there", c.db, key)
		}
	}
	for i, key := range c.keyspace.keys {
		step := keyspaceStep{name: "LISTED", db: c.current(), key: i, reply: fmt.Sprint(slices.Contains(found, key))}
		if complete || slices.Contains(found, key) {
			c.history = append(c.history, keyspaceGroup{steps: []keyspaceStep{step}, client: c.index, began: began, ended: ended})
		}
	}
}

func (c *keyspaceClient) listKeys() (found []string, complete bool) {
	r := c.do(read("KEYS", c.pattern()))
	return texts(r.Value), r.ok()
}

func (c *keyspaceClient) randomKey() (found []string, complete bool) {
	r := c.do(read("RANDOMKEY"))
	if !r.ok() || r.Null {
		return nil, r.ok()
	}
	return []string{string(r.Text)}, false
}

// scan follows a cursor to its end. A cursor is valid on every node, and inside and outside scripts (docs/redis.md).
func (c *keyspaceClient) scan() (found []string, complete bool) {
	const maxPages = 10_000
	options := pick(c.rand, [][]string{nil, {"COUNT", "1"}, {"COUNT", "2", "MATCH", c.pattern()}, {"TYPE", "string", "COUNT", "1"}})
	cursor := "0"
	for range maxPages {
		if c.rand.IntN(8) == 0 {
			c.disconnect()
		}
		page := c.send(pick(c.rand, []way{plain, plain, scripted}), read("SCAN", cursor, options))[0]
		if !page.ok() || len(page.Items) != 2 {
			return found, false
		}
		cursor, found = string(page.Items[0].Text), append(found, texts(page.Items[1])...)
		if cursor == "0" {
			return found, true
		}
	}
	c.failf(KeyspaceLinearizable, "a scan of at most %d keys did not end after %d pages", keyspaceKeys, maxPages)
	return found, false
}

// readAll reads every database of the healed cluster. INFO counts each partition at a different moment, so its count is
// checked only if nothing can change any more.
func (c *keyspaceClient) readAll() {
	c.clients--
	if c.clients > 0 { // the last client does it
		return
	}
	for db, name := range c.databases {
		c.use(name)
		results, ok := c.insist(read("MGET", c.keyspace.keys), read("INFO", "keyspace"))
		if !ok {
			return
		}
		step := keyspaceStep{name: "MGET", db: db}
		step.reply = c.describe(step, results[0].Value)
		c.add([]keyspaceStep{step}, results[0])
		_, counts, listed := strings.Cut(string(results[1].Text), "db"+name+":keys=")
		count, _, _ := strings.Cut(counts, ",")
		if listed && c.unknown == 0 {
			c.add([]keyspaceStep{{name: "DBSIZE", db: db, reply: count}}, results[1])
		}
	}
}
