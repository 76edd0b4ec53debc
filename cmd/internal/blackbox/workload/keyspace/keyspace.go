// Package keyspace has the workloads for commands about whole databases. Their clients own three databases, in which
// they write a few keys while they count, list, flush and swap all keys. The search for a linearizable order is in
// check.go.
package keyspace

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// keyspace is the state of the workload.
type keyspace struct {
	// databases are the numbers of the three databases. No other workload may use them.
	databases  [keyspaceDatabases]string
	keys       []string
	flushesAll bool // FLUSHALL is allowed
	value      int  // the newest value
	clients    int
	history    []keyspaceGroup
	unknown    int // the groups whose outcome is unknown
	// writes announces the database of each write that is about to be sent, unless the observer is busy.
	writes chan int
}

// maxUnknownGroups is the number of unknown outcomes after which the clients stop writing. Each of them can double the
// time of the check.
const maxUnknownGroups = 6

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	(&keyspace{databases: [...]string{"13", "14", "15"}}).run(w)
}

// RunFlushes is like [Run], but also sends FLUSHALL, so no other workload may run with it. It also uses database 0,
// whose keys are stored without a database number.
func RunFlushes(w *driver.Workload) {
	(&keyspace{databases: [...]string{"0", "1", "15"}, flushesAll: true}).run(w)
}

func (k *keyspace) run(w *driver.Workload) {
	k.keys, k.writes = w.Keys(keyspaceKeys), make(chan int)
	w.Spawn(driver.Options{Steady: true}, k.observe)
	for range keyspaceClients {
		w.Spawn(driver.Options{Steady: true}, func(c *driver.Client) {
			k.clients++
			kc := &keyspaceClient{keyspace: k, Selector: driver.NewSelector(c, k.databases[0]), session: k.clients}
			for c.TakePause() {
				kc.operate()
			}
			kc.readAll()
		})
	}
	w.Join()
	violations, decided := checkKeyspace(k.history)
	w.Fail(violations...)
	w.Require(!w.Excuses(exempt.ManyUnknownWrites, !decided), "the search for an order took too long")
	w.Require(len(k.history) > k.unknown, "no command was answered")
}

// observe reads a whole database while another client writes to it. Clients that pause independently would rarely
// overlap.
func (k *keyspace) observe(c *driver.Client) {
	observer := driver.NewSelector(c, k.databases[0])
	for c.Working() {
		db := 0
		c.Wait(func() {
			select {
			case db = <-k.writes:
			case <-c.Stopped:
			}
		})
		observer.Use(k.databases[db])
		step, one := keyspaceStep{name: "DBSIZE", db: db}, driver.Read("DBSIZE")
		if c.Rand.IntN(4) == 0 {
			step.name, one = "MGET", driver.Read("MGET", k.keys)
		}
		c.Sleep(c.DrawRaceDelay() / 4)
		if r := c.Do(one); r.OK() {
			step.reply = k.describe(step, r.Value)
			k.history = append(k.history, keyspaceGroup{steps: []keyspaceStep{step}, began: r.Began, ended: r.Ended})
		}
	}
}

type keyspaceClient struct {
	*keyspace
	*driver.Selector
	session int
}

// current returns the index of the connection's database.
func (c *keyspaceClient) current() int { return slices.Index(c.databases[:], c.DB) }

func (c *keyspaceClient) operate() {
	c.Use(driver.Pick(c.Rand, []string{c.DB, c.DB, driver.Pick(c.Rand, c.databases[:])}))
	if c.Rand.IntN(5) == 0 {
		c.list()
		return
	}
	w := c.DrawWay()
	var steps []keyspaceStep
	var commands []driver.Command
	db := c.current()
	for n := 1 + c.Rand.IntN(5); len(steps) < n; {
		step, one := c.drawStep(db, w)
		if !one.ReadOnly && c.Excuses(exempt.ManyUnknownWrites, c.unknown >= maxUnknownGroups) {
			continue
		}
		if step.name == "SELECT" {
			db = step.otherDB
		}
		steps, commands = append(steps, step), append(commands, one)
	}
	if !driver.Together(commands).ReadOnly {
		select {
		case c.writes <- c.current():
		default:
		}
	}
	var results []driver.Result
	if w == driver.Scripted && c.Rand.IntN(2) == 0 {
		results = c.callScanning(commands)
	} else {
		results = c.Send(w, commands...)
	}
	for i := range steps {
		steps[i].reply = c.describe(steps[i], results[i].Value)
		if w != driver.Scripted {
			c.Follow(commands[i], results[i])
		}
	}
	if w.Atomic() {
		c.add(steps, results[0])
		return
	}
	for i := range steps {
		c.add(steps[i:i+1], results[i])
	}
}

// scanningScript is like [driver.GroupScript], but implements KEYS with SCAN, which must see the script's own writes.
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
end` + strings.Replace(driver.GroupScript, "redis.pcall", "call", 1)

func (c *keyspaceClient) callScanning(commands []driver.Command) []driver.Result {
	c.Connect()
	return c.Unpack(commands, c.Eval(scanningScript, driver.ScriptArguments(nil, commands)))
}

// drawStep returns a random command that can be sent in the way w, on a connection that has selected the database db.
func (c *keyspaceClient) drawStep(db int, w driver.Way) (keyspaceStep, driver.Command) {
	names := []string{"SET", "SET", "SET", "MSET", "MSET", "DEL", "GET", "MGET", "MOVE", "COPY", "DBSIZE", "DBSIZE", "FLUSHDB"}
	if w.Atomic() { // otherwise a lost reply would leave the database of later commands unknown
		names = append(names, "SELECT", "SELECT")
	}
	if w == driver.Scripted {
		names = append(names, "KEYS", "KEYS", "KEYS", "KEYS")
	} else {
		names = append(names, "SWAPDB")
	}
	if c.flushesAll {
		names = append(names, "FLUSHALL")
	}
	c.value++
	s := keyspaceStep{
		name: driver.Pick(c.Rand, names), db: db, otherDB: (db + 1 + c.Rand.IntN(keyspaceDatabases-1)) % keyspaceDatabases,
		key: c.Rand.IntN(keyspaceKeys), value: c.value,
	}
	s.otherKey = (s.key + 1 + c.Rand.IntN(keyspaceKeys-1)) % keyspaceKeys
	key, otherKey, otherDB := c.keyspace.keys[s.key], c.keyspace.keys[s.otherKey], c.databases[s.otherDB]
	switch s.name {
	case "SET":
		return s, driver.Write("SET", key, s.value)
	case "MSET":
		return s, driver.Write("MSET", key, s.value, otherKey, s.value)
	case "DEL":
		return s, driver.Write("DEL", key)
	case "GET":
		return s, driver.Read("GET", key)
	case "MGET":
		return s, driver.Read("MGET", c.keyspace.keys)
	case "MOVE":
		return s, driver.Write("MOVE", key, otherDB)
	case "COPY":
		return s, driver.Write("COPY", key, otherKey, "DB", otherDB, "REPLACE")
	case "SELECT":
		return s, driver.Read("SELECT", otherDB)
	case "SWAPDB":
		return s, driver.Write("SWAPDB", c.databases[db], otherDB)
	case "DBSIZE":
		return s, driver.Read("DBSIZE")
	case "KEYS":
		return s, driver.Read("KEYS", c.pattern())
	}
	return s, driver.Write(s.name, driver.Pick(c.Rand, [][]string{nil, {"SYNC"}, {"ASYNC"}}))
}

// pattern returns a pattern that matches all keys. If they have a hash tag, the pattern may have it too.
func (c *keyspaceClient) pattern() string {
	prefix := strings.TrimSuffix(c.keyspace.keys[0], "0")
	if c.Conditions.LongKeys > 0 { // their paddings differ, and exceed the limit of patterns
		prefix = c.Workload.Name + ":"
	}
	return driver.Pick(c.Rand, []string{"*", "*[0-9]", prefix + "*"})
}

// describe returns a reply in the notation of [keyspaceState.apply].
func (k *keyspace) describe(s keyspaceStep, v reply.Value) string {
	if !v.IsAggregate() {
		return string(v.Text)
	}
	items := driver.Texts(v)
	if s.name == "KEYS" {
		for i, key := range items {
			items[i] = strconv.Itoa(slices.Index(k.keys, key))
		}
		slices.Sort(items)
	}
	return strings.Join(items, ",")
}

// add records commands that take effect together.
func (c *keyspaceClient) add(steps []keyspaceStep, r driver.Result) {
	g := keyspaceGroup{steps: steps, began: r.Began, ended: r.Ended}
	switch r.Outcome {
	case driver.Succeeded:
		g.session = c.session
	case driver.Unknown:
		g.unknown = true
		c.unknown++
		c.Disconnect() // its database is unknown
	default:
		return
	}
	c.history = append(c.history, g)
}

// list runs a command that reads each partition at a different moment (docs/start/guarantees.md). It therefore records the
// presence of each key as a separate read.
func (c *keyspaceClient) list() {
	began := c.Now()
	found, complete := driver.Pick(c.Rand, []func() ([]string, bool){c.listKeys, c.scan, c.scan, c.randomKey})()
	ended := c.Now()
	for _, key := range found {
		if !slices.Contains(c.keyspace.keys, key) {
			c.Failf(KeyspaceLinearizable, "database %s lists the key %q, which nobody has written there", c.DB, key)
		}
	}
	for i, key := range c.keyspace.keys {
		step := keyspaceStep{name: "LISTED", db: c.current(), key: i, reply: fmt.Sprint(slices.Contains(found, key))}
		if complete || slices.Contains(found, key) {
			c.history = append(c.history, keyspaceGroup{steps: []keyspaceStep{step}, began: began, ended: ended})
		}
	}
}

func (c *keyspaceClient) listKeys() (found []string, complete bool) {
	r := c.Do(driver.Read("KEYS", c.pattern()))
	return driver.Texts(r.Value), r.OK()
}

func (c *keyspaceClient) randomKey() (found []string, complete bool) {
	r := c.Do(driver.Read("RANDOMKEY"))
	if !r.OK() || r.Null {
		return nil, r.OK()
	}
	return []string{string(r.Text)}, false
}

// scan follows a cursor to its end. A cursor is valid on every node, and inside and outside scripts (docs/use/redis.md).
func (c *keyspaceClient) scan() (found []string, complete bool) {
	const maxPages = 10_000
	options := driver.Pick(c.Rand, [][]string{nil, {"COUNT", "1"}, {"COUNT", "2", "MATCH", c.pattern()}, {"TYPE", "string", "COUNT", "1"}})
	cursor := "0"
	for range maxPages {
		if c.Rand.IntN(8) == 0 {
			c.Disconnect()
		}
		page := c.Send(driver.Pick(c.Rand, []driver.Way{driver.Plain, driver.Plain, driver.Scripted}), driver.Read("SCAN", cursor, options))[0]
		if !page.OK() || len(page.Items) != 2 {
			return found, false
		}
		cursor, found = string(page.Items[0].Text), append(found, driver.Texts(page.Items[1])...)
		if cursor == "0" {
			return found, true
		}
	}
	c.Failf(KeyspaceLinearizable, "a scan of at most %d keys did not end after %d pages", keyspaceKeys, maxPages)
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
		c.Use(name)
		results, ok := c.Insist(driver.Read("MGET", c.keyspace.keys), driver.Read("INFO", "keyspace"))
		if !ok {
			return
		}
		step := keyspaceStep{name: "MGET", db: db}
		step.reply = c.describe(step, results[0].Value)
		c.add([]keyspaceStep{step}, results[0])
		if c.unknown == 0 {
			c.addCount(db, results[1], strings.Trim(step.reply, ",") == "")
		}
	}
}

// addCount records the number of keys in a reply of INFO. That reply omits an empty database, and all databases if a partition is slow
// to answer, so a database that has keys is asked for again.
func (c *keyspaceClient) addCount(db int, info driver.Result, isEmpty bool) {
	label := "db" + c.databases[db] + ":keys="
	if !isEmpty && !strings.Contains(string(info.Text), label) {
		c.Eventually(func() bool {
			info = c.Do(driver.Read("INFO", "keyspace"))
			return strings.Contains(string(info.Text), label)
		})
	}
	_, counts, _ := strings.Cut(string(info.Text), label)
	count, _, _ := strings.Cut(counts, ",")
	c.add([]keyspaceStep{{name: "DBSIZE", db: db, reply: cmp.Or(count, "0")}}, info)
}
