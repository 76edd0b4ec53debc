package router

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/hollywood"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A mapServer is a node that only tells its map.
type mapServer struct{ wire.ClusterMap }

func (s mapServer) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	if m == (wire.MapRequest{}) {
		ctx.Send(from, s.ClusterMap)
	}
}

// serveMap runs a node at an address. Its map has its id as the epoch, and the others as further members.
func serveMap(t *testing.T, address string, cluster uint64, id ring.NodeID, others ...ring.Member) *tcp.Transport {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	engine, err := hollywood.New(hollywood.Config{Node: actors.NodeID(id), Log: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(engine.Stop)
	transport, err := tcp.New(tcp.Config{
		Node: actors.NodeID(id), Cluster: cluster, Incarnation: 1, Listener: l, Codec: wire.Codec{}, Deliver: engine.Deliver, Log: log,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { transport.Close() })
	engine.SetTransport(transport)
	m := elasticMap(id, id)
	m.Members = append(others, ring.Member{ID: id, Address: l.Addr().String()})
	engine.Spawn(wire.Name, mapServer{m})
	return transport
}

// Other nodes answer where all that the client knows have been.
func TestAllNodesReplaced(t *testing.T) {
	for _, at := range []string{"configured address", "address of the map"} {
		t.Run(at, func(t *testing.T) {
			t.Parallel()
			one := serveMap(t, "127.0.0.1:0", 7, 1)
			two := serveMap(t, "127.0.0.1:0", 7, 2, ring.Member{ID: 1, Address: one.Addr().String()})
			unused := serveMap(t, "127.0.0.1:0", 7, 3)
			unused.Close()
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			c, err := New(ctx, Config{
				Addresses: []string{two.Addr().String(), unused.Addr().String()}, Log: slog.New(slog.DiscardHandler),
			})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			one.Close()
			two.Close()
			serveMap(t, two.Addr().String(), 8, 5) // of another cluster
			if at == "configured address" {
				serveMap(t, unused.Addr().String(), 7, 4)
			} else {
				serveMap(t, one.Addr().String(), 7, 4)
			}
			go c.Do(ctx, store.Op{Kind: store.Put, Key: []byte("k")})
			for ; c.Map().Epoch != 4; time.Sleep(10 * time.Millisecond) {
				if ctx.Err() != nil {
					t.Fatalf("the map is %+v", c.Map())
				}
			}
		})
	}
}

func TestAddressesAreForgotten(t *testing.T) {
	address := serveMap(t, "127.0.0.1:0", 7, 1).Addr().String()
	n, err := connect(t.Context(), Config{Addresses: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.close()
	for _, members := range [][]ring.Member{
		{{ID: 1, Address: address}, {ID: 2, Address: address}, {ID: 3, Address: address}},
		{{ID: 1, Address: address}, {ID: 2}},
	} {
		n.learn(wire.ClusterMap{Map: ring.Map{Members: members}})
	}
	for id, want := range map[actors.NodeID]bool{1: false, 2: true, 3: true} {
		if got := n.transport.Unreachable(id); got != want {
			t.Errorf("node %v is forgotten: %v", id, got)
		}
	}
}

// The tests of package client cover the failures that a loopback port can produce at once.
func TestPassingFailuresNeedNoCorrection(t *testing.T) {
	for _, err := range []error{
		&net.DNSError{Err: "no such host", IsNotFound: true},
		&net.OpError{Op: "read", Err: os.ErrDeadlineExceeded},
		&tcp.Refusal{Verdict: tcp.TooManyConnections},
		context.DeadlineExceeded,
		io.EOF, // from a load balancer without a node behind it
	} {
		if needsCorrection(fmt.Errorf("probe: %w", err)) {
			t.Errorf("%v counts as final", err)
		}
	}
}
