package kv

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// BenchmarkEverydayCommands applies entries of 100 commands, as a busy leader batches them. Its time is per entry.
func BenchmarkEverydayCommands(b *testing.B) {
	const batch, entries, keys = 100, 400, 20_000
	for _, c := range []struct{ name, commands string }{
		{"queue", "LPUSH list VALUE, RPOP list"},
		{"hashes", "HSET hash:RANDOM state RANDOM data VALUE tries RANDOM"},
		{"scores", "ZADD scores RANDOM member:RANDOM"},
		{"events", "XADD events MAXLEN ~ 10000 * data VALUE"},
	} {
		b.Run(c.name, func(b *testing.B) {
			s, random, serial := New(), rand.New(rand.NewPCG(1, 1)), uint64(0)
			s.Apply(1, RaisePartition(Level, 0, 1))
			draw := func(commands []string) (ops []Op) {
				for i := range batch {
					text := strings.Replace(commands[i%len(commands)], "VALUE", strings.Repeat("v", 100), 1)
					for strings.Contains(text, "RANDOM") {
						text = strings.Replace(text, "RANDOM", fmt.Sprintf("%012d", random.IntN(keys)), 1)
					}
					args := bytes.Fields([]byte(text))
					ops = append(ops, Op{Kind: Do, Key: args[1], Args: args})
				}
				return ops
			}
			var encoded []byte
			apply := func(ops []Op) []byte {
				serial++
				encoded = Command{Session: Session{1, 1, serial, serial - 1}, Ops: ops}.AppendTo(encoded[:0])
				return s.Apply(1+serial, encoded)
			}
			var drawn [entries][]Op
			commands := strings.Split(c.commands, ", ")
			for i := range drawn {
				if reply, err := DecodeReply(apply(draw(commands[:1]))); err != nil || len(reply.Results) != batch || reply.Results[0].Code != OK {
					b.Fatal(reply, err)
				}
				drawn[i] = draw(commands)
			}
			b.ReportAllocs()
			for b.Loop() {
				apply(drawn[serial%entries])
			}
		})
	}
}
