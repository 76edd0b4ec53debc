package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// BenchmarkEverydayCommands applies entries of 100 commands, as a busy leader batches them. Its time is per entry. It also
// reports the time for each operation that [Store.Work] counts, from which the rule for taking snapshots is derived.
func BenchmarkEverydayCommands(b *testing.B) {
	const batch, entries, keys = 100, 400, 20_000
	for _, c := range []struct{ name, commands string }{
		{"fields", "HINCRBY hash field:RANDOM 1"},
		{"ranks", "ZINCRBY scores 1 member:RANDOM"},
		{"moves", "RPUSH list RANDOM, LMOVE list other RIGHT LEFT, RPOP other"},
		{"push", "LPUSH list VALUE"},
		{"queue", "LPUSH list VALUE, RPOP list"},
		{"jobs", "LPUSH wait RANDOM, RPOPLPUSH wait active, LREM active -1 RANDOM, RPOP active"},
		{"members", "SADD set RANDOM, SREM set RANDOM"},
		{"counts", "HINCRBY hash:RANDOM tries 1"},
		{"delayed", "ZADD delayed RANDOM job:RANDOM, ZPOPMIN delayed"},
		{"hashes", "HSET hash:RANDOM state RANDOM data VALUE tries RANDOM"},
		{"scores", "ZADD scores RANDOM member:RANDOM"},
		{"events", "XADD events MAXLEN ~ 10000 * data VALUE"},
	} {
		b.Run(c.name, func(b *testing.B) {
			s, random, serial := New(), rand.New(rand.NewPCG(1, 1)), uint64(0)
			s.Apply(1, RaisePartition(Level, 0, 1))
			draw := func(commands []string) []byte {
				var ops []Op
				for i := range batch {
					text := strings.Replace(commands[i%len(commands)], "VALUE", strings.Repeat("v", 100), 1)
					for strings.Contains(text, "RANDOM") {
						text = strings.Replace(text, "RANDOM", fmt.Sprintf("%012d", random.IntN(keys)), 1)
					}
					args := bytes.Fields([]byte(text))
					ops = append(ops, Op{Kind: Do, Key: args[1], Args: args})
				}
				return Command{Ops: ops}.AppendTo(nil)
			}
			var encoded []byte
			apply := func(ops []byte) []byte {
				serial++
				encoded = append(Command{Session: Session{1, 1, serial, serial - 1}}.AppendTo(encoded[:0]), ops...)
				return s.Apply(1+serial, encoded)
			}
			var drawn [entries][]byte
			commands := strings.Split(c.commands, ", ")
			for i := range drawn {
				if reply, err := DecodeReply(apply(draw(commands[:1]))); err != nil || len(reply.Results) != batch || reply.Results[0].Code != OK {
					b.Fatal(reply, err)
				}
				drawn[i] = draw(commands)
			}
			defer reportCPU(b)()
			b.ReportAllocs()
			before := s.Work()
			for b.Loop() {
				apply(drawn[serial%entries])
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(s.Work()-before), "ns/work")
		})
	}
}
