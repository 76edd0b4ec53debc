package resp

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// half is a value that takes half of the window of [narrow].
var half = strings.Repeat("x", 512<<10)

// narrow returns a configuration whose window fits two commands with the value [half].
func narrow(f *fake) Config {
	return Config{Store: f, MaxInFlightBytes: len(half), MaxTotalInFlightBytes: 2 * len(half)}
}

func setHalf(key string) string {
	return servertest.Encode("SET", key, half)
}

// A limit per connection does not bound memory, because there may be many connections.
func TestTotalInFlightBytesAreBounded(t *testing.T) {
	var inFlight, most atomic.Int64
	f := newFake()
	f.late = func(calls []*router.Call) {
		for n := inFlight.Add(int64(len(calls))); n > most.Load(); {
			most.Store(n)
		}
		go func() {
			time.Sleep(5 * time.Millisecond) // keeps the memory while other connections wait for it
			inFlight.Add(-int64(len(calls)))
			finish(calls)
		}()
	}
	config := narrow(f)
	config.MemoryTimeout = time.Minute // no command times out while it waits for memory
	s, address := start(t, config)
	var all sync.WaitGroup
	for c := range 12 {
		all.Go(func() {
			request := strings.Repeat(setHalf(fmt.Sprint("key", c)), 4)
			if got := servertest.Exchange(t, address, request); got != strings.Repeat("+OK\r\n", 4) {
				t.Errorf("connection %d got %q", c, got)
			}
		})
	}
	all.Wait()
	if n := most.Load(); n > 3 {
		t.Errorf("%d commands were in flight at one time, which is more than there is memory for", n)
	}
	mustRestore(t, s)
}

func TestSmallCommandsDoNotWaitForMemory(t *testing.T) {
	f := newFake()
	release := make(chan struct{})
	f.late = holding(release)
	s, address := start(t, narrow(f))
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() { servertest.Exchange(t, address, setHalf("large")) })
	}
	f.waitForBatches(t, 2)
	small := servertest.Dial(t, address)
	small.SendRaw("SET small 1\r\n")
	f.waitForBatches(t, 3) // the small command is submitted although no memory is free
	close(release)
	all.Wait()
	small.Close()
	mustRestore(t, s)
}

func TestClosedConnectionsReleaseTheirMemory(t *testing.T) {
	f := newFake()
	release := make(chan struct{})
	f.late = holding(release)
	s, address := start(t, narrow(f))
	for range 6 {
		servertest.Dial(t, address).SendRaw(setHalf("key"))
	}
	f.waitForBatches(t, 2)
	defer close(release)
	if err := s.Close(); err != nil { // some connections hold memory, and others wait for it
		t.Error(err)
	}
	mustRestore(t, s)
}

// mustRestore waits until all connections are closed, and checks that they have released all their memory.
func mustRestore(t *testing.T, s *Server) {
	t.Helper()
	for s.Stats().Connections > 0 {
		time.Sleep(time.Millisecond)
	}
	m := &s.memory
	if held, waiting := m.pool.heldBytes(), m.pool.waiters.Load(); held != 0 || waiting != 0 || m.window.free.Load() != m.window.size {
		t.Errorf("%d bytes are held, %d connections wait, and %d bytes of the window are free", held, waiting, m.window.free.Load())
	}
	if kept, unread, results := m.pool.keptBytes.Load(), m.unreadBytes.Load(), m.resultBytes.Load(); kept != 0 || unread != 0 || results != 0 {
		t.Errorf("%d bytes are kept, %d unread and %d in results", kept, unread, results)
	}
}

func TestSemaphoreServesWaitersInOrder(t *testing.T) {
	var r semaphore
	r.init(10)
	if !r.acquire(nil, 10, time.Minute) {
		t.Fatal("nothing was free")
	}
	if r.acquire(nil, 11, 0) || r.acquire(nil, 1, 0) {
		t.Error("more was handed out than there is")
	}
	order := make(chan int64, 3)
	for i, n := range []int64{8, 3, 1} {
		go func() {
			if r.acquire(nil, n, time.Minute) {
				order <- n
			}
		}()
		for int(r.waiters.Load()) <= i {
			time.Sleep(time.Millisecond)
		}
	}
	r.release(7)
	select {
	case n := <-order:
		t.Errorf("%d came before its turn", n)
	case <-time.After(10 * time.Millisecond):
	}
	r.release(3)
	if n := <-order; n != 8 {
		t.Errorf("%d came first", n)
	}
	r.release(8)
	if <-order+<-order != 4 {
		t.Error("the others got nothing")
	}
}

func TestResultsThatWaitAreBounded(t *testing.T) {
	s, address := start(t, Config{MaxResultBytes: 2 * ownResultBytes})
	reads := strings.Repeat("GET k\nPING\n", 8) // they form no series, which the fake store could not divide
	got := servertest.Exchange(t, address, "SETRANGE k 999999 x\n"+reads+"GETDEL k\n")
	for text, want := range map[string]int{"$1000000\r\n": 5, "-OVERLOADED GET ": 3, "-UNKNOWN GETDEL ": 1} {
		if n := strings.Count(got, text); n != want {
			t.Errorf("%d times %q, want %d", n, text, want)
		}
	}
	mustRestore(t, s)
}

func TestExpensiveCommandsRunOneByOne(t *testing.T) {
	for command, want := range map[string]int{
		"LRANGE short 0 -1": maxSlowCommands, "SPOP short 5": maxSlowCommands, "LCS long long LEN": 1, "GET huge": 1,
		"SETRANGE huge 100000 x": 1,
	} {
		f := newFake()
		_, address := start(t, Config{Store: f, MaxInFlightBytes: 100_000})
		c := servertest.Dial(t, address)
		c.DoInline("SETRANGE long 1000 x")
		c.DoInline("SETRANGE huge 100000 x")
		for range 3 * want { // teaches the connection what the command costs
			c.DoInline(command)
		}
		before := len(f.batchesSoFar())
		c.DoInline(strings.Repeat(command+"\n", 2*want))
		if got := f.batchesSoFar()[before]; got < want-1 || got > want { // the previous command may still be counted
			t.Errorf("%s: %d were submitted together, want %d", command, got, want)
		}
	}
}

func TestHeavyWritesTakeTurns(t *testing.T) {
	const heavy, pool = "BITOP NOT {a}out {a}long", maxHeavyWrites + 2
	f := newFake()
	s, address := start(t, Config{Store: f})
	modest := servertest.Dial(t, address)
	modest.DoInline("SETRANGE {a}long 6000000 x")
	var greedy []*servertest.Conn
	for i := range pool {
		greedy = append(greedy, servertest.Dial(t, address))
		greedy[i].DoInline(heavy) // teaches the connection that the command is heavy
		greedy[i].DoInline("LREM {a}cheap 1 x")
	}
	held := make(chan []*router.Call, pool)
	f.mu.Lock()
	f.late = func(calls []*router.Call) {
		if calls[0].Ops[0].Kind == store.Do {
			held <- calls
		} else {
			finish(calls)
		}
	}
	f.mu.Unlock()
	for _, c := range greedy {
		c.SendRaw(heavy + "\r\n")
	}
	turns := &s.heavyTurns[f.Map().Locate([]byte("a"))]
	othersWait := func() bool {
		return len(held) == maxHeavyWrites && turns.waiters.Load() == pool-maxHeavyWrites
	}
	if !eventually(othersWait) {
		t.Errorf("%d heavy writes are under way", len(held))
	}
	modest.DoInline("INCR {a}n")
	for range pool {
		finish(<-held)
	}
}

func TestHeavyWriteWithoutTurn(t *testing.T) {
	f := newFake()
	s, address := start(t, Config{Store: f, TurnTimeout: time.Millisecond})
	c := servertest.Dial(t, address)
	c.DoInline("SETRANGE {a}long 6000000 x")
	c.DoInline("BITOP NOT {a}out {a}long")
	s.heavyTurns[f.Map().Locate([]byte("a"))].acquire(nil, maxHeavyWrites, forever)
	if got := c.DoInline("BITOP NOT {a}new {a}long") + c.DoInline("EXISTS {a}new"); !strings.HasPrefix(got, "-OVERLOADED") || !strings.Contains(got, ":0") {
		t.Errorf("the replies are %q", got)
	}
}
