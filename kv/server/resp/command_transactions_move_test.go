package resp

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/ring"
)

func TestWatchOfKeysThatMoveApart(t *testing.T) {
	f := newFake()
	_, address := start(t, Config{Store: f})
	c := servertest.Dial(t, address)
	c.DoInline("SET a 1")
	c.DoInline("DEL a")
	f.mu.Lock()
	f.nodes.Layout = ring.Layout{Number: 1, Count: 1}
	f.late = func(calls []*router.Call) {
		f.mu.Lock()
		f.nodes.Layout, f.late = ring.Layout{Number: 2, Count: len(f.stores)}, nil
		f.mu.Unlock()
		calls[0].Stamp = 1 // a router reports the stamp of the idle partition
		finish(calls)
	}
	f.mu.Unlock()
	c.DoInline("WATCH a b")
	c.DoInline("MULTI")
	c.DoInline("SET a 2")
	c.Expect("EXEC", "*1\r\n+OK\r\n")
}
