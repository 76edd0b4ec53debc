package resp

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
)

// An instant is a store that answers every call immediately, with the same results.
type instant struct {
	nodes   wire.ClusterMap
	results []store.Result
}

func (s *instant) Map() wire.ClusterMap { return s.nodes }

func (s *instant) Unblock(*router.Call) {}

func (s *instant) Submit(calls []*router.Call) {
	for _, c := range calls {
		c.Results = s.results[:len(c.Ops)]
		c.Done(c)
	}
}

// BenchmarkPipeline sends pipelines of several depths over loopback. One benchmark operation is one command. The client
// uses about as much CPU as the server.
func BenchmarkPipeline(b *testing.B) {
	value := strings.Repeat("v", 256)
	for _, row := range []struct{ name, command, reply string }{
		{"set", servertest.Encode("SET", "key:0001", value), "+OK\r\n"},
		{"get", servertest.Encode("GET", "key:0001"), fmt.Sprintf("$256\r\n%s\r\n", value)},
		{"ping", servertest.Encode("PING"), "+PONG\r\n"},
	} {
		for _, depth := range []int{1, 16, 256} {
			b.Run(fmt.Sprintf("%s/%d", row.name, depth), func(b *testing.B) {
				backend := &instant{testMap(), slices.Repeat([]store.Result{{Code: store.OK, Value: []byte(value)}}, maxSeriesOps)}
				_, address := start(b, Config{Store: backend})
				socket := servertest.Dial(b, address)
				request := []byte(strings.Repeat(row.command, depth))
				reply := make([]byte, depth*len(row.reply))
				b.ReportAllocs()
				for n := 0; n < b.N; n += depth {
					if _, err := socket.Write(request); err != nil {
						b.Fatal(err)
					}
					if _, err := io.ReadFull(socket, reply); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
