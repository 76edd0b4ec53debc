package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/redis/draw"
)

// A theme makes one run concentrate on a few keys of one type, because most bugs need several related commands in a row. Its
// templates add to the commands that are drawn from the command table. These words are replaced:
//
//	K, O  two different keys    M  a member    V  a value    N  a small number    I  an index
//	P, B  a byte's or a bit's position in a string           T  a TTL in milliseconds
//	MANY  repeats the words after it
type theme struct {
	group string
	// The first write fills a key.
	writes, reads string
}

func (t theme) fill() string { return strings.Split(t.writes, ",")[0] }

func (t theme) shortWrites() string {
	isLong := func(template string) bool {
		return strings.Contains(template, "MANY") || strings.Contains(template, "V")
	}
	return strings.Join(slices.DeleteFunc(strings.Split(t.writes, ","), isLong), ",")
}

var themes = []theme{
	{"string",
		"set K V, setrange K P M, setrange K P M, setrange K P N, setrange K P V, append K M, append K N, append K V, getset K V",
		"get K, getrange K 0 20, getrange K P P, object refcount K"},
	{"list",
		"rpush K MANY M, lpush K MANY M, lpush K M, rpush K M, lpush K N, rpush K N, rpush K V, lpop K, rpop K, lpop K N, rpop K I, " +
			"lmove K O left right, lmove K K right left, blpop K O 0, lset K I M, ltrim K N -2, lrem K 0 M, linsert K before M M",
		"lrange K 0 -1, lindex K I, object encoding K"},
	{"hash",
		"hset K MANY M N, hset K M M, hset K M V, hsetnx K M N, hdel K M M, hdel K MANY M, hincrby K M N, hgetdel K fields 2 M M",
		"hgetall K, hget K M, hscan K 0, object encoding K"},
	{"sorted-set",
		"zadd K MANY I M, zadd K I M, zadd K N V, zincrby K N M, zrem K M M, zrem K MANY M, zpopmin K, zpopmax K I, " +
			"zremrangebyrank K I I, zremrangebyscore K I I, zrangestore K O 0 -1, zunionstore K 1 O",
		"zrange K 0 -1 withscores, zrank K M, zcount K I I, object encoding K"},
	{"string",
		"set K V, setbit K B 1, setbit K B 0, setbit K B 1, bitfield K incrby u13 B N, bitop or K O, bitop xor K K O, append K N",
		"bitcount K, bitpos K 1 P, getrange K 0 20, get K"},
	{"set",
		"sadd K MANY M, sadd K M, sadd K V, srem K M M, srem K MANY M, spop K, spop K N, smove K O M, sunionstore K K O, sdiffstore K O",
		"smembers K, sismember K M, sscan K 0, object encoding K"},
	{"stream",
		"xadd K * MANY M M, xadd K * f M, xadd K * f N, xadd K * f N, xadd K * f V, xadd K maxlen I * M M, " +
			"xgroup create K group0 0 mkstream, xreadgroup group group0 N count N streams K >, xautoclaim K group0 N 0 0",
		"xrange K - +, xinfo stream K full, xpending K group0"},
	{"hash",
		"hset K MANY M N, hset K M V, hdel K M, hsetex K px T fields 1 M V, hpexpire K T fields 3 M M M, " +
			"hsetex K px T fields 2 M N M N, hpersist K fields 2 M M",
		"hgetall K, hlen K, hpttl K fields 2 M M, object encoding K"},
	{"hyperloglog",
		"pfadd K MANY M, pfadd K M, pfadd K T, pfadd K T T T T T, pfmerge K O, pfdebug todense K",
		"pfcount K, pfcount K, pfcount K O"},
	{"list",
		"rpush K MANY M, rpush K V, lpush K V, lpop K, rpop K, lpop K N, rpop K N, blpop K O 0, lmove K O left right",
		"lrange K 0 -1, lindex K 0"},
	{"geo", "geoadd K MANY N N M, geoadd K N N M, zrem K M", "geopos K M, geosearch K fromlonlat 9 9 byradius 500 km"},
}

// keyTemplates apply to every theme.
const keyTemplates = "copy K O replace, copy K O replace, copy K O replace, copy K O replace, copy K K db 1 replace, rename K O, " +
	"move K 1, pexpire K T, persist K, del K, publish channel M"

// The sizes at which the store or its collections change their representation or algorithm.
var (
	countThresholds = []int{4, 16, 32, 64, collection.MaxBlockEntries, 128, 256, collection.MaxOrderedFields, 1024}
	byteThresholds  = []int{
		44, 64, 128, sharedBytes, 512, 1024, leastPatchedBytes, collection.MaxBlockBytes, 16 << 10, table.ChunkBytes, 2 * table.ChunkBytes,
	}
)

// collidingKeys returns two keys that have the same hash in a table.
var collidingKeys = sync.OnceValue(func() []string {
	seen := map[uint32]string{}
	for i := 0; ; i++ {
		key := modelPrefix + strconv.Itoa(i)
		if other, found := seen[table.Hash([]byte(key))]; found {
			return []string{other, key}
		}
		seen[table.Hash([]byte(key))] = key
	}
})

// modelPrefix puts keys into the last of one or two partitions.
const modelPrefix = "{" + leavingKey + "}"

// An opDrawer draws the operations of one run.
type opDrawer struct {
	*draw.Generator
	theme       theme
	rows        []*redis.Command // the theme's part of the command table
	keys        []string
	valueBytes  int // the threshold around which most values lie
	memberBytes int
	otherDBOdds int
	spot        int    // the position in a string around which the next writes lie
	payload     string // the last result of DUMP

	// A narrow run draws nearly all commands from a few templates, so that it soon has tried all their short sequences.
	isNarrow  bool
	favorites string
}

func newOpDrawer(seed uint64) *opDrawer {
	g := draw.New(rand.New(rand.NewPCG(seed, 0)))
	d := &opDrawer{Generator: g, theme: themes[seed%uint64(len(themes))], otherDBOdds: draw.OneOf(g, 3, 30, 1000)}
	d.chooseSizes(int(seed)/len(themes) + int(seed)%len(themes))
	d.isNarrow = !g.OneIn(3)
	d.chooseFavorites()
	g.Prefix, g.Groups = modelPrefix, append(g.Groups, "stream", "hyperloglog", "geo")
	g.Lifetime = func() int64 { return 1 + g.Int64N(20) }
	g.Payload = func() string { return d.payload }
	g.Vary = func(s string) string { return draw.OneOf(g, s, d.member()) }
	d.keys = []string{modelPrefix + d.theme.group + "0", modelPrefix + d.theme.group + "1"}
	if g.OneIn(8) {
		d.keys = collidingKeys()
	}
	for _, row := range redis.Table() {
		if strings.Replace(row.Group, "bitmap", "string", 1) == d.theme.group {
			d.rows = append(d.rows, row)
		}
	}
	return d
}

// chooseSizes lets successive variants of a theme take turns with the thresholds.
func (d *opDrawer) chooseSizes(variant int) {
	const collectionBytes = 20 << 10 // from 16 KiB on, lists and streams append in place
	d.Size = countThresholds[variant%len(countThresholds)]
	d.memberBytes = min(draw.OneOf(d.Generator, 0, 8, 60, 100, 600), collectionBytes/d.Size)
	d.valueBytes = draw.OneOf(d.Generator, byteThresholds...)
	if d.theme.group == "string" {
		d.memberBytes = min(d.memberBytes, 30)
		d.valueBytes = []int{leastPatchedBytes, table.ChunkBytes, 2 * leastPatchedBytes, d.valueBytes, 2 * table.ChunkBytes}[variant%5]
	}
}

func (d *opDrawer) pick(templates string) string {
	return draw.OneOf(d.Generator, strings.Split(templates, ",")...)
}

func (d *opDrawer) chooseFavorites() {
	_, writes, _ := strings.Cut(d.theme.writes, ",")
	first, second := d.pick(writes), d.pick(writes)
	d.favorites = strings.Join([]string{first, first, first, first, second, second, d.pick(d.theme.reads), d.pick(keyTemplates)}, ",")
}

func (d *opDrawer) near(n int) int {
	return max(n+draw.OneOf(d.Generator, -1, 0, 0, 1, d.IntN(25)-12), 0)
}

func (d *opDrawer) member() string { return d.numberedMember(d.IntN(d.Size + 4)) }

func (d *opDrawer) numberedMember(n int) string { return fmt.Sprintf("%0*d", d.memberBytes, n) }

func (d *opDrawer) value() string {
	length := d.near(d.valueBytes)
	if d.OneIn(3) {
		length = d.near(min(d.valueBytes, draw.OneOf(d.Generator, byteThresholds...)))
	}
	return d.text(length)
}

func (d *opDrawer) text(length int) string {
	pattern := fmt.Sprintf("<%05d>", d.IntN(100_000)) // its length is odd, so that misplaced chunks show
	return strings.Repeat(pattern, length/len(pattern)+1)[:length]
}

func (d *opDrawer) position() int {
	if d.OneIn(5) {
		d.spot = draw.OneOf(d.Generator, 4, d.valueBytes/2, d.valueBytes-40, d.valueBytes, d.IntN(d.valueBytes))
	}
	return d.near(d.spot)
}

func (d *opDrawer) key() []byte { return []byte(draw.OneOf(d.Generator, d.keys...)) }

func (d *opDrawer) db() uint8 {
	if d.OneIn(d.otherDBOdds) {
		return draw.OneOf[uint8](d.Generator, 1, 1, 1, Databases-1)
	}
	return 0
}

// expand draws a command from one of some templates.
func (d *opDrawer) expand(templates string) []string {
	return d.expandOn(draw.OneOf(d.Generator, 0, 0, 1), templates)
}

// expandOn is expand with the index of the key K.
func (d *opDrawer) expandOn(key int, templates string) (args []string) {
	head, repeated, _ := strings.Cut(d.pick(templates), "MANY")
	for word := range strings.FieldsSeq(head) {
		args = append(args, d.replace(word, key))
	}
	if repeated == "" {
		return args
	}
	count := max(draw.OneOf(d.Generator, d.near(d.Size), d.near(d.Size), d.IntN(d.Size)), 1)
	return append(args, d.elements(repeated, 0, count)...)
}

// elements repeats some words for a range of distinct members.
func (d *opDrawer) elements(repeated string, first, count int) (args []string) {
	for _, n := range d.Perm(count) {
		for word := range strings.FieldsSeq(strings.Replace(repeated, "M", d.numberedMember(first+n), 1)) {
			args = append(args, d.replace(word, 0))
		}
	}
	return args
}

func (d *opDrawer) replace(word string, key int) string {
	switch word {
	case "K":
		return d.keys[key]
	case "O":
		return d.keys[1-key]
	case "M":
		return d.member()
	case "V":
		return d.value()
	case "N":
		return strconv.Itoa(1 + d.IntN(20))
	case "I":
		return strconv.Itoa(d.IntN(d.Size))
	case "P":
		return strconv.Itoa(d.position())
	case "B":
		return strconv.Itoa(8*d.position() + d.IntN(8))
	case "T":
		return strconv.Itoa(1 + d.IntN(draw.OneOf(d.Generator, 20, 5000)))
	}
	return word
}

func (d *opDrawer) fromTable(row *redis.Command) []string {
	if row.Publishes() {
		return []string{row.Name, d.keys[0], d.member()}
	}
	return d.Command(draw.Row{Name: row.Name, Group: row.Group, Usage: row.Usage}).Args
}

// redisCommand draws a Redis command, which may be invalid.
func (d *opDrawer) redisCommand() []string {
	switch n := d.IntN(20); {
	case d.isNarrow && n > 0:
		return d.expand(d.favorites)
	case n < 6:
		return d.expand(d.theme.writes)
	case n < 8:
		return d.expand(keyTemplates)
	case n < 9:
		return d.expand(d.theme.reads)
	case n < 15:
		return d.fromTable(draw.OneOf(d.Generator, d.rows...))
	}
	return d.fromTable(draw.OneOf(d.Generator, redis.Table()...))
}

func bytesOf(words []string) (args [][]byte) {
	for _, word := range words {
		args = append(args, []byte(word))
	}
	return args
}

// translate returns the operations of a Redis command, or nothing if a front end would reject it.
func (d *opDrawer) translate(words []string) []Op {
	var t Translation
	args := bytesOf(words)
	row := redis.Find(args)
	if row == nil || !row.Accepts(len(args)) || t.Translate(row, args, d.OneIn(4)) != "" {
		return nil
	}
	SetDB(t.Ops, d.db())
	t.Ops[0].Redeliver = row.Is(redis.ListPop) && !d.OneIn(3)
	return t.Ops
}

// ops draws at least n operations that may share a command.
func (d *opDrawer) ops(n int) (ops []Op) {
	for len(ops) < n {
		switch d.IntN(250) {
		case 0:
			ops = append(ops, Op{Kind: Clear, DB: d.db(), OnlyDB: d.OneIn(2)})
		case 1, 2:
			ops = append(ops, swapOp(0, 1))
		case 3, 4:
			ops = append(ops, Op{Kind: Size, DB: d.db()})
		default:
			ops = append(ops, d.translate(d.redisCommand())...)
		}
	}
	return ops
}

var (
	// callingScript calls the commands in its arguments, each of which follows its length.
	callingScript = NewScript([]byte(`
		local replies, i = {}, 1
		while i <= #ARGV do
			replies[#replies + 1] = redis.pcall(unpack(ARGV, i + 1, i + ARGV[i]))
			i = i + ARGV[i] + 1
		end
		return replies`))
	// scanningScript uses the state that a store keeps for scripts. As a read, it fails at its last call.
	scanningScript = NewScript([]byte(`
		local page = redis.call('scan', redis.call('get', KEYS[1]) or 0, 'match', ARGV[1], 'count', 2)
		return {page, redis.call('time'), math.random(1000), tostring({}), redis.call('set', KEYS[1], page[1])}`))
)

func callingOp(calls ...[][]byte) Op {
	var keys, args [][]byte
	for _, call := range calls {
		if row := redis.Find(call); row != nil && row.Accepts(len(call)) {
			keys = slices.AppendSeq(keys, row.Keys.In(call))
		}
		args = append(append(args, formatInteger(int64(len(call)))), call...)
	}
	return callingScript.Op(append(keys, args...), len(keys), false)
}

// callsOf is the inverse of callingOp. It returns nothing for other operations.
func callsOf(o Op) (calls [][][]byte) {
	if o.Kind != Eval || !bytes.Equal(o.ScriptHash(), callingScript.hash) {
		return nil
	}
	for args := o.ScriptArgs(); len(args) > 0; {
		end := 1 + numberIn(string(args[0]))
		calls, args = append(calls, args[1:end]), args[end:]
	}
	return calls
}

// script draws a script. A PUBLISH makes the store undo it, because it lacks the number of subscribers.
func (d *opDrawer) script() Op {
	var calls [][][]byte
	for range 1 + d.IntN(5) {
		calls = append(calls, bytesOf(d.redisCommand()))
	}
	if d.OneIn(4) {
		calls = append(calls, bytesOf(d.expand("publish channel M")))
	}
	o := callingOp(calls...).in(d.db())
	if d.OneIn(3) {
		o.Limit, o.Args = 1, append([][]byte{d.key()}, o.ScriptArgs()...) // its other keys are undeclared
	}
	return o
}

// transaction draws a transaction, which often fails at its end.
func (d *opDrawer) transaction() []Op {
	ops := append([]Op{begin}, d.ops(1+d.IntN(draw.OneOf(d.Generator, 3, 6, 12)))...)
	if d.OneIn(8) {
		ops = slices.Insert(ops, 1+d.IntN(len(ops)), d.script())
	}
	if d.OneIn(2) {
		if d.OneIn(4) {
			ops = append(ops, d.translate(d.expand("del K, rename K O, set K N"))...)
		}
		ops = append(ops, d.failingGuard())
	}
	return ops
}

func (d *opDrawer) failingGuard() Op { return Op{Kind: Require, Key: d.key(), Version: 1} }
