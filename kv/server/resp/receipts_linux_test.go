package resp

import (
	"bufio"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/scope"
)

// turnOnRedelivery also gives the list q some elements.
func (f *fake) turnOnRedelivery(elements int, element string) {
	push := [][]byte{[]byte("RPUSH"), []byte("q")}
	for range elements {
		push = append(push, []byte(element))
	}
	f.Submit([]*router.Call{
		{Ops: []kv.Op{kv.SetRedeliveryOp(kv.Redelivery{On: true}, scope.AllParts)}, Partition: router.Everywhere, Done: func(*router.Call) {}},
		{Ops: []kv.Op{kv.DoOp(push)}, Done: func(*router.Call) {}},
	})
}

// keptElements counts the elements that are queued or unconfirmed.
func (f *fake) keptElements() (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, store := range f.stores {
		for item := range store.Items() {
			n += item.Collection.Len()
		}
	}
	return n
}

func TestOnlyDeliveredPopsAreConfirmed(t *testing.T) {
	for name, test := range map[string]struct {
		beforeReply func(*Server, *fake, net.Conn)
		kept        int
	}{
		"delivered":   {func(*Server, *fake, net.Conn) {}, 0},
		"half closed": {func(_ *Server, _ *fake, c net.Conn) { c.(*net.TCPConn).CloseWrite() }, 0},
		"client left": {func(_ *Server, _ *fake, c net.Conn) { c.Close() }, 1},
		"fenced":      {func(s *Server, f *fake, _ net.Conn) { replaceMaster(s, f) }, 1},
		"outage":      {func(s *Server, _ *fake, _ net.Conn) { s.serviceChanged(router.Service{OutOfService: true}) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s, f, connect := startMaster(t)
			f.turnOnRedelivery(1, "job")
			release := make(chan struct{})
			f.mu.Lock()
			f.late = holding(release)
			f.mu.Unlock()
			c := connect()
			io.WriteString(c, "RPOP q\r\n")
			f.waitForBatches(t, 2)
			test.beforeReply(s, f, c)
			close(release)
			io.ReadFull(c, make([]byte, len("$3\r\njob\r\n")))
			c.Close()
			if !eventually(func() bool { return s.Stats().Connections == 0 }) || s.Shutdown(t.Context()) != nil {
				t.Fatal("the connection has not ended")
			}
			if kept := f.keptElements(); kept != test.kept {
				t.Errorf("the store keeps %d elements, want %d", kept, test.kept)
			}
		})
	}
}

func TestUnreadPopsAreConfirmedOnceTheyArrive(t *testing.T) {
	const elements = 6000
	_, f, connect := startMaster(t)
	f.turnOnRedelivery(elements, strings.Repeat("x", 4000))
	var confirmations atomic.Int32
	f.mu.Lock()
	f.verdict = func(c *router.Call) error {
		if c.Ops[0].Kind == kv.ConfirmPops && confirmations.Add(1) == 1 {
			return &router.Error{Code: router.Unavailable}
		}
		return nil
	}
	f.mu.Unlock()
	c := connect()
	io.WriteString(c, strings.Repeat("RPOP q\r\n", elements))
	if !eventually(func() bool { return f.opsSoFar() > elements*3/4 && f.keptElements() < elements }) || f.keptElements() < elements/2 {
		t.Fatalf("before the client reads, %d operations have run, and %d elements are kept", f.opsSoFar(), f.keptElements())
	}
	in := bufio.NewReader(c)
	for range 2 * elements {
		in.ReadString('\n')
	}
	if !eventually(func() bool { return f.keptElements() == 0 }) {
		t.Errorf("%d elements were not confirmed", f.keptElements())
	}
}
