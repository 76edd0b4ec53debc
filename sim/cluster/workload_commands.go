package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
)

// A repertoire lists the commands that clients run on keys of one type. [thread.expand] fills in the lower-case words. If
// a command that increments, pushes or pops runs twice, that must be detectable.
type repertoire struct {
	payload string // see payloadTemplates
	read    string
	writes  []string
	small   []string // more writes, for keys that stay small
	large   []string // more writes, for the other keys
}

var repertoires = []repertoire{
	{payload: "string", read: "GET key", writes: []string{"SET key unique", "SET key number", "INCR key", "APPEND key unique"}},
	{
		payload: "hash",
		read:    "HGETALL key",
		writes:  []string{"HSET key name number", "HINCRBY key name number", "HDEL key name name"},
		large:   []string{"HSET key fields", "HDEL key names"},
	},
	{
		payload: "set",
		read:    "SMEMBERS key",
		writes:  []string{"SADD key name name", "SREM key name", "SMOVE key other name"},
		small:   []string{"SPOP key"}, // if its answer is lost, the model tries each member
		large:   []string{"SADD key names", "SREM key names"},
	},
	{
		payload: "list",
		read:    "LRANGE key 0 -1",
		writes:  []string{"RPUSH key unique", "RPUSH key unique unique", "LPOP key 2", "LMOVE key other LEFT RIGHT", "BLPOP key other 0"},
		large:   []string{"RPUSH key names", "LPOP key 150"},
	},
	{
		payload: "zset",
		read:    "ZRANGE key 0 -1 WITHSCORES",
		writes:  []string{"ZADD key number name", "ZINCRBY key number name", "ZREM key name", "ZPOPMIN key 1"},
		large:   []string{"ZADD key scores", "ZPOPMIN key 100"},
	},
}

// Writes to keys of any type.
var (
	keyWrites          = []string{"DEL key", "DEL key", "RENAME key other", "COPY key other REPLACE"}
	expiryWrites       = []string{"PEXPIRE key ttl", "PEXPIRE key ttl", "PEXPIRE key ttl", "PERSIST key"}
	stringExpiryWrites = []string{"PSETEX key ttl number", "PSETEX key ttl unique NX", "SET key number KEEPTTL"}
)

// queues lists the commands of the producers and consumers of each kind of queue. Producers also remove elements for
// which a consumer has been woken.
var queues = []struct {
	produce, consume []string
	payload          string
}{
	{
		[]string{"RPUSH key job", "RPUSH key job", "RPUSH key job job", "LMOVE key other LEFT RIGHT", "LPOP key 100"},
		[]string{"BLPOP key timeout", "BLPOP key other timeout", "BLMOVE key other LEFT RIGHT timeout"},
		"jobs",
	},
	{
		[]string{"ZADD key number job", "ZADD key number job", "ZADD key number job number job", "ZPOPMIN key 100"},
		[]string{"BZPOPMIN key timeout", "BZPOPMIN key other timeout"},
		"scored-jobs",
	},
}

const (
	fewNames = 6 // most elements get one of this many names
	// manyNames is how many elements are added or removed at once, which is more than a collection keeps in one page.
	manyNames = 140
	// longestTTL is longer than an election, and longer than a group takes to quiesce.
	longestTTL = 4 * time.Second
	// longestWait is the longest timeout of a blocking command that has one.
	longestWait = 4 * time.Second
)

func pick[T any](t *thread, choices []T) T { return choices[t.chance.IntN(len(choices))] }

// drawTag returns an operation on one of the hash tags of a pool, without any commands yet.
func drawTag(pool keyPool, chance *sim.Stream) *operation {
	tag := chance.IntN(len(pool.slots))
	return &operation{pool: pool, key: tag, name: pool.use(tag)}
}

// drawTyped generates a command or a transaction on keys that mostly have the type of their tag.
func (t *thread) drawTyped(pool keyPool, expiring bool) *operation {
	chance := t.chance
	if chance.Chance(0.5) { // so that the commands of one pipeline often share their keys
		chance = t.world.Stream("tag", uint64(t.client.Node), uint64(t.number), uint64(t.pipeline))
	}
	e := drawTag(pool, chance)
	if expiring && t.chance.Chance(0.03) {
		e.ops = []store.Op{{Kind: store.Scan, Key: e.name, End: append(slices.Clone(e.name), '~')}}
		return e
	}
	commands := 1
	if t.chance.Chance(0.2) {
		commands = 2 + t.chance.IntN(2)
		e.ops = []store.Op{t.drawCommand(e, "MULTI key")}
		for range t.chance.IntN(3) {
			e.ops = append(e.ops, t.drawCommand(e, "REQUIRE key"))
		}
	}
	for range commands {
		e.ops = append(e.ops, t.drawCommand(e, pick(t, t.drawTemplates(e.key, expiring))))
	}
	e.pipelined = !e.watches
	return e
}

// drawTemplates draws the set of templates from which the next command on a tag is chosen.
func (t *thread) drawTemplates(tag int, expiring bool) []string {
	kind := tag % len(repertoires)
	if t.chance.Chance(0.05) {
		kind = t.chance.IntN(len(repertoires))
	}
	r, reads, ofExpiry := repertoires[kind], t.chance.Chance(t.plan.Work.Reads), expiring && t.chance.Chance(0.35)
	switch {
	case t.dumps():
		return dumpTemplates(r.payload, reads, expiring)
	case reads && ofExpiry:
		return []string{"PTTL key"}
	case reads:
		return []string{r.read, r.read, "WATCH key"}
	case ofExpiry && kind == 0:
		return slices.Concat(expiryWrites, stringExpiryWrites)
	case ofExpiry:
		return expiryWrites
	case t.chance.Chance(0.1):
		return keyWrites
	case t.chance.Chance(0.05):
		return []string{"SETRANGE key unique"}
	case t.world.Stream("small keys", uint64(tag)).Chance(0.5):
		return slices.Concat(r.writes, r.small)
	case r.large != nil && t.chance.Chance(0.1):
		return r.large
	}
	return r.writes
}

// drawQueued generates a command on a queue. The first thread of each client is a producer, so that not all threads wait.
func (t *thread) drawQueued() *operation {
	e := drawTag(t.keys.queues, t.chance)
	q := queues[e.key%len(queues)]
	templates := q.produce
	switch e.blocks = t.number > 0; {
	case e.blocks:
		templates = q.consume
		if !t.chance.Chance(0.1) {
			e.wait = t.drawTime(longestWait)
		}
	case t.dumps():
		templates = dumpTemplates(q.payload, false, false)
	case t.chance.Chance(0.1):
		templates = keyWrites
	case t.chance.Chance(t.plan.Work.Expiring / 2):
		templates = expiryWrites
	case t.chance.Chance(0.005):
		templates = []string{"SET key unique"}
	}
	e.ops, e.pipelined = []store.Op{t.drawCommand(e, pick(t, templates))}, !e.blocks
	if e.blocks && len(e.ops[0].Args) == 3 && t.chance.Chance(0.5) {
		t.addTwin(e, q.consume[0])
	}
	return e
}

// addTwin lets a blocking pop on one key also wait for the next queue of its kind, if that queue is in another
// partition.
func (t *thread) addTwin(e *operation, template string) {
	twin := *e
	twin.key = (e.key + len(queues)) % len(e.pool.slots)
	twin.name = e.pool.use(twin.key)
	if t.locate(twin.name) != t.locate(e.name) {
		twin.ops = []store.Op{t.drawCommand(&twin, template)}
		e.twin = &twin
	}
}

// sources returns the keys from which a blocking pop takes.
func (e *operation) sources() []string {
	switch {
	case e.twin != nil:
		return slices.Concat(e.keys, e.twin.keys)
	case string(e.ops[0].Args[0]) == "BLMOVE":
		return e.keys[:1]
	}
	return e.keys
}

// drawTime draws a whole number of milliseconds. Short times are as likely as long times.
func (t *thread) drawTime(longest time.Duration) time.Duration {
	return t.chance.Between(time.Millisecond, longest>>t.chance.IntN(9)).Truncate(time.Millisecond)
}

// drawCommand turns a template into an operation, as the Redis server does with a command. The pseudo-command REQUIRE
// is the check that EXEC makes for a watched key.
func (t *thread) drawCommand(e *operation, template string) store.Op {
	args := t.expand(e, template)
	key, option := []byte(args[1]), args[len(args)-1]
	switch args[0] {
	case "GET":
		return store.Op{Kind: store.Get, Key: key}
	case "SET":
		return store.Op{Kind: store.Put, Key: key, Value: []byte(args[2]), KeepTTL: option == "KEEPTTL"}
	case "PSETEX":
		op := store.Op{Kind: store.PutExpiring, Key: key, Value: []byte(args[3])}
		op.TTL, _ = strconv.ParseInt(args[2], 10, 64)
		if option == "NX" {
			op.If = store.IfAbsent
		}
		return op
	case "INCR":
		return store.Op{Kind: store.Add, Key: key, Delta: 1}
	case "APPEND":
		return store.Op{Kind: store.Append, Key: key, Value: []byte(args[2])}
	case "SETRANGE": // this write exceeds the size limit, which ends its batch
		return store.Op{Kind: store.Overwrite, Key: key, Value: []byte(args[2]), Offset: store.MaxLongBytes + 1}
	case "DEL":
		return store.Op{Kind: store.Delete, Key: key}
	case "WATCH":
		e.watches = len(e.ops) == 0 // inside a transaction, it acts as EXISTS
		return store.Op{Kind: store.Exists, Key: key}
	case "MULTI":
		return store.Op{Kind: store.Begin, Key: key}
	case "REQUIRE":
		w := t.watched[args[1]]
		return store.Op{Kind: store.Require, Key: key, Version: w.version, Since: w.stamp}
	}
	op := doOp(args...)
	op.RESP3 = t.clientNumber()%2 == 0
	return op
}

// doOp returns the operation of a Redis command.
func doOp(words ...string) store.Op {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return store.DoOp(args)
}

// expand returns the words of a template, with the lower-case words filled in. A tag has two keys. A word that begins
// with @ stands for a payload.
func (t *thread) expand(e *operation, template string) (args []string) {
	key := t.chance.IntN(2)
	for i, word := range strings.Fields(template) {
		if name, ok := strings.CutPrefix(word, "@"); ok {
			args = append(args, t.drawPayload(e, name))
			continue
		}
		switch word {
		case "key":
			word = fmt.Sprintf("%s%c", e.name, 'a'+key)
		case "other":
			word = fmt.Sprintf("%s%c", e.name, 'b'-key)
		case "name":
			word = fmt.Sprint("n", t.chance.IntN(fewNames))
		case "number":
			word = fmt.Sprint(1 + t.chance.IntN(99))
		case "ttl":
			word = fmt.Sprint(t.drawTime(longestTTL).Milliseconds())
		case "timeout":
			word = fmt.Sprintf("%.3f", e.wait.Seconds())
		case "unique", "job":
			long := word == "job" && t.chance.Chance(t.plan.Work.Long/10)
			word = fmt.Sprintf("%s%d.%d%d", t.stem, t.turns, len(e.ops), i)
			if long {
				word += strings.Repeat(".", store.MaxRememberedReply)
			}
		case "names":
			word = t.drawMany("n%d ")
		case "fields":
			word = t.drawMany("n%d 1 ")
		case "scores":
			word = t.drawMany("%d n%[1]d ")
		}
		args = append(args, strings.Fields(word)...)
	}
	return args
}

// drawMany formats a range of consecutive numbers, which overlaps with other such ranges.
func (t *thread) drawMany(format string) string {
	var text []byte
	first := t.chance.IntN(manyNames / 2)
	for i := range manyNames {
		text = fmt.Appendf(text, format, first+i)
	}
	return string(text)
}
