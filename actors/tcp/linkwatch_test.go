package tcp

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A path simulates a faulty network between two processes. Its faults affect only new connections.
type path struct {
	refuses, losesLarge atomic.Bool
	opened              atomic.Int32
}

// to starts a proxy for addr that applies the path's faults, and returns the proxy's address.
func (p *path) to(t *testing.T, addr string) string {
	return host(t, func(in net.Conn) {
		defer in.Close()
		p.opened.Add(1)
		out, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		defer out.Close()
		if p.refuses.Load() {
			return
		}
		var small io.Reader = in
		if p.losesLarge.Load() {
			small = io.LimitReader(in, 1400)
		}
		go io.Copy(out, small)
		io.Copy(in, out)
	})
}

func TestLinkWatchFindsHiddenFaults(t *testing.T) {
	a, b, between := start(t, Config{Node: 1}), start(t, Config{Node: 2}), new(path)
	a.Learn(2, between.to(t, b.addr()))
	a.talk(b, "connected")
	w := NewLinkWatch(a.Transport)
	w.interval, w.timeout = 20*time.Millisecond, 200*time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { w.Run(ctx) })

	eventually(t, "successful tests", func() bool { return between.opened.Load() > 3 && w.Fault(2) == nil })
	between.losesLarge.Store(true)
	eventually(t, "loss of large packets", func() bool { return errors.Is(w.Fault(2), ErrLargePacketsLost) })
	between.refuses.Store(true)
	eventually(t, "a failure to connect", func() bool {
		err := w.Fault(2)
		return err != nil && !errors.Is(err, ErrLargePacketsLost)
	})
	a.talk(b, "the old connection still works")
	between.losesLarge.Store(false)
	between.refuses.Store(false)
	eventually(t, "the fault to clear", func() bool { return w.Fault(2) == nil })
}
