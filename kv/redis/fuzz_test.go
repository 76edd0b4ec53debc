package redis_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

// FuzzCommands runs random commands of every kind on two replicas, one of which is regularly restored from a snapshot.
// The fuzzer's words are additional arguments to choose from.
func FuzzCommands(f *testing.F) {
	for seed := range uint64(4) {
		f.Add(seed, "0x1.8p1 [^a-c]* #3")
	}
	f.Fuzz(func(t *testing.T, seed uint64, words string) {
		g := newGenerator(seed, words[:min(len(words), 16<<10)])
		r, twin := newReplica(t), newReplica(t)
		for range 10 {
			for _, args := range g.refill() {
				r.apply(store.DoOp(args))
				twin.apply(store.DoOp(args))
			}
			for _, i := range g.Perm(len(redis.Commands())) {
				if g.IntN(50) == 0 {
					twin.store = restore(t, twin.store, 1+g.IntN(4096))
				}
				r.stamp += g.Uint64N(uint64(10 * time.Millisecond))
				twin.stamp = r.stamp
				r.apply()
				twin.apply()
				op := store.DoOp(g.command(redis.Commands()[i]))
				op.RESP3 = g.IntN(2) == 0
				got, steps := applyChecked(r, op)
				if again, twinSteps := applyChecked(twin, op); !bytes.Equal(got, again) || steps != twinSteps {
					t.Fatalf("%q: %.200q in %d steps, after a snapshot %.200q in %d", op.Args, got, steps, again, twinSteps)
				}
			}
			if r.store.Digest() != twin.store.Digest() || r.store.MemoryBytes() != twin.store.MemoryBytes() {
				t.Fatal("the restored store differs")
			}
		}
	})
}

// applyChecked applies a command, and checks its behavior against its row in the command table.
func applyChecked(r *replica, op store.Op) (reply []byte, steps uint64) {
	row := redis.Lookup(op.Args)
	var probes []store.Op
	for _, key := range fuzzKeys {
		probes = append(probes, store.Op{Kind: store.Exists, Key: []byte(key)})
	}
	steps = r.store.Steps()
	results := r.apply(slices.Concat(probes, []store.Op{op}, probes)...)
	steps = r.store.Steps() - steps
	before, result, after := results, results[len(probes)], results[len(probes)+1:]

	for i, probe := range probes {
		named := slices.ContainsFunc(slices.Collect(op.Keys()), func(key []byte) bool { return bytes.Equal(key, probe.Key) })
		if before[i].Version != after[i].Version && !(named && row.Is(redis.Write) && result.Code == store.OK) {
			r.t.Fatalf("%q ended %v and has changed %s", op.Args, result.Code, probe.Key)
		}
	}
	text := format(r.t, result.Value)
	const argumentSteps = 1200 // the most expensive argument is a float with an extreme exponent
	if row.Is(redis.Short) && (len(result.Value) > 256 || steps > uint64(argumentSteps*len(op.Args)+op.Bytes())) {
		r.t.Fatalf("%q is not short: %.200s in %d steps", op.Args, text, steps)
	}
	null := slices.Contains([]string{"_\r\n", "$-1\r\n", "*-1\r\n"}, string(result.Value))
	if (result.Code == store.Absent) != (null && row.Blocks(op.Args)) {
		r.t.Fatalf("%q ended %v with %s", op.Args, result.Code, text)
	}
	// Wait has no clock, so it cannot detect a deadline that overflows, and may report a later error instead.
	if row.Is(redis.Blocking) && text != "-ERR timeout is out of range" {
		if _, problem := row.Wait(op.Args); problem != "" && text != "-"+problem {
			r.t.Fatalf("%q: %s, but Wait says %s", op.Args, text, problem)
		}
	}
	return result.Value, steps
}

func restore(t *testing.T, s *store.Store, pieceBytes int) *store.Store {
	snapshot, loader := s.Snapshot(), store.NewLoader()
	defer snapshot.Close()
	for more := true; more; {
		var piece []byte
		piece, more = snapshot.Next(pieceBytes)
		if err := loader.Add(piece); err != nil {
			t.Fatal(err)
		}
	}
	restored, err := loader.Store()
	if err != nil || restored.Digest() != s.Digest() {
		t.Fatalf("the restored store differs: %v", err)
	}
	return restored
}

// The fuzz target is useful only if its commands get past argument parsing.
func TestGeneratorReachesEveryCommand(t *testing.T) {
	g := newGenerator(1, "")
rows:
	for _, row := range redis.Commands() {
		r := newReplica(t)
		for _, args := range g.refill() {
			r.apply(store.DoOp(args))
		}
		for range 200 {
			if r.run(store.DoOp(g.command(row))).Code == store.OK {
				continue rows
			}
		}
		t.Errorf("%s never succeeds", row.Name)
	}
}

// A generator builds random arguments from a command's Usage, and makes some of them invalid.
type generator struct {
	*rand.Rand
	odd []string
}

func newGenerator(seed uint64, words string) generator {
	odd := strings.Fields(words + ` 9223372036854775807 -9223372036854775807 -9223372036854775808 9223372036854775808
		4611686018427387904 4294967295 4294967296 -2147483649 524287 -0 +1 01 1_0 1.5 .5e1 -0.0001 0x10 inf -inf nan
		1e308 1e309 5e-324 1e4932 1e4933 1e-4950 1e-4952 1e99999999999999999999 0e99999 ( [ (1 - + * ** \ *a*a*a*b`)
	return generator{rand.New(rand.NewPCG(seed, 0)), append(odd, "", " 1", "\r\n", "\xff\xff", strings.Repeat("a", 600))}
}

var fuzzKeys = strings.Fields("string1 string2 list1 list2 hash1 hash2 set1 set2 sorted-set1 sorted-set2 stream1 stream2 hyperloglog1 absent")

func (g generator) pick(words ...string) string { return words[g.IntN(len(words))] }

// refill returns commands that restore each key to its original type, and make some collections several pages long.
func (g generator) refill() (commands [][][]byte) {
	for i, name := range []string{"MSET", "RPUSH", "HSET", "SADD", "ZADD"} {
		key := fuzzKeys[2*i+g.IntN(2)]
		args, n := split(name+" "+key), 2<<g.IntN(9)
		if name == "MSET" {
			n = 1
		}
		for range n {
			args = append(args, fmt.Append(nil, g.IntN(n+4)))
		}
		commands = append(commands, split("EXPIRE "+key+" 0"), args)
	}
	commands = append(commands, split("EXPIRE hyperloglog1 0"), split("PFADD hyperloglog1 a b"))
	key := g.pick("stream1", "stream2")
	commands = append(commands, split("EXPIRE "+key+" 0"), split("XGROUP CREATE "+key+" 0 0 MKSTREAM"))
	for i := range 2 << g.IntN(8) {
		commands = append(commands, split(fmt.Sprintf("XADD %s %d-* %d value", key, i/2, i%3/2)))
	}
	return append(commands, split("XREADGROUP GROUP 0 0 COUNT 50 STREAMS "+key+" >"))
}

var usageToken = regexp.MustCompile(`[][<>|]|[^][<>| ]+`)

func (g generator) command(row *redis.Command) [][]byte {
	name, usage := strings.Split(row.Name, "|"), usageToken.FindAllString(row.Usage, -1)
	for {
		tokens := usage
		parts := g.expand(&tokens)
		words := slices.Clone(name)
		for _, part := range parts {
			switch g.IntN(60) {
			case 0: // omits the argument
			case 1:
				words = append(words, g.value(row, part, parts), g.value(row, g.pick(usage...), parts))
			case 2, 3, 4, 5, 6, 7:
				words = append(words, g.pick(g.odd...))
			default:
				words = append(words, g.value(row, part, parts))
			}
		}
		if row.Accepts(len(words)) {
			args := make([][]byte, len(words))
			for i, word := range words {
				args[i] = []byte(word)
			}
			return args
		}
	}
}

// expand reads a usage string up to a closing bracket, and picks among its options at random.
func (g generator) expand(tokens *[]string) (parts []string) {
	choices, picks := [][]string{nil}, 1
	for closed := false; !closed && len(*tokens) > 0; {
		token, last := (*tokens)[0], &choices[len(choices)-1]
		*tokens = (*tokens)[1:]
		switch token {
		case "[", "<":
			inner := g.expand(tokens)
			if token == "<" || g.IntN(2) == 0 {
				*last = append(*last, inner...)
			}
		case "]", ">":
			closed = true
		case "|":
			choices = append(choices, nil)
		case "...":
			picks += g.IntN(3)
		default:
			*last = append(*last, token)
		}
	}
	for range picks {
		parts = append(parts, choices[g.IntN(len(choices))]...)
	}
	return parts
}

// payload returns a recorded DUMP payload, often with one changed byte and a recomputed checksum.
func (g generator) payload() string {
	all := realPayloads()
	p := slices.Clone(all[g.IntN(len(all))].payload)
	if g.IntN(2) == 0 {
		p[g.IntN(len(p)-footerBytes)] = byte(g.IntN(256))
	}
	return string(withChecksum(p[:len(p)-8]))
}

// value returns an argument for one of the parts of a usage.
func (g generator) value(row *redis.Command, part string, parts []string) string {
	switch part {
	case strings.ToUpper(part):
		return part
	case "key", "key1", "key2", "newkey", "destkey", "source", "destination", "src", "dst":
		if key := strings.NewReplacer("bitmap", "string", "geo", "sorted-set").Replace(row.Group) + g.pick("1", "2"); slices.Contains(fuzzKeys, key) && g.IntN(8) > 0 {
			return key
		}
		return g.pick(fuzzKeys...)
	case "serialized-value":
		return g.payload()
	case "longitude", "latitude":
		return strconv.Itoa(g.IntN(3))
	case "numfields":
		return strconv.Itoa(strings.Count(strings.Join(parts, " "), " field"))
	case "group", "consumer":
		return g.pick("0", "0", "0", "1")
	case "numkeys":
		return strconv.Itoa(strings.Count(strings.Join(parts, " "), " key"))
	case "encoding":
		return g.pick("u1", "i1", "u3", "i3", "i8", "u17", "u63", "i63", "i64", "u64")
	case "pattern":
		return g.pick("*", "1*", "?", "*[0-4]")
	case "min", "max":
		if strings.Contains(row.Name, "lex") {
			return g.pick("-", "+", "[1", "(3")
		}
	}
	return strconv.Itoa([]int{g.IntN(2), g.IntN(10) - 3, g.IntN(10), g.IntN(300) - 100}[g.IntN(4)])
}
