package resp

import (
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
)

// crowd returns enough connections to make a server with tinyBudget crowded.
func crowd(s *Server) (all []net.Conn) {
	for range 100 {
		all = append(all, pipeTo(s))
	}
	synctest.Wait()
	return all
}

// A lackingStore reports that each reply needs more memory than was reserved.
type lackingStore struct{ *fake }

func (lackingStore) Submit(calls []*router.Call) {
	for _, c := range calls {
		c.NeedsRoom(longResultBytes)
	}
}

// occupy takes all memory of a use, including its side pool, and returns the account that holds it.
func occupy(s *Server, u use) *account {
	a, p := &newConn(s, nil).account, &s.memory.pool
	a.try(u, min(p.free(), amounts{p.pendingLeft(), p.free()}[u]), 0)
	if u == pending {
		a.claim(demand{use: u, bytes: p.sidePoolBytes, whole: p.sidePoolBytes}, func() {}) // it becomes the finisher
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	a.sidePoolHeld[u], p.sidePoolHeld[u] = p.sidePoolBytes, p.sidePoolBytes
	return a
}

func TestClaimsEndInOrderOrAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MemoryBudget: tinyBudget})
		other, a, woken := occupy(s, final), &newConn(s, nil).account, make(chan time.Time, 3)
		var claims []*claim
		for range cap(woken) {
			claims = append(claims, a.claim(demand{use: final, bytes: 100}, func() { woken <- time.Now() }))
		}
		if a.settle(claims[0]) {
			t.Error("a claim that was canceled has memory")
		}
		<-woken
		time.Sleep(s.config.WriteTimeout / 2)
		other.release(final, 100)
		<-woken
		began := time.Now().Add(-s.config.WriteTimeout / 2)
		refusedAt := <-woken
		if !a.settle(claims[1]) || a.settle(claims[2]) || a.holds() != (amounts{final: 100}) {
			t.Errorf("the connection holds %v", a.holds())
		}
		if waited := refusedAt.Sub(began); waited < s.config.WriteTimeout || waited > s.config.WriteTimeout+s.config.MemoryTimeout {
			t.Errorf("a claim was refused after %v", waited)
		}
		a.close()
		other.close()
		mustRestore(t, s)
	})
}

// Small claims come and go so that the pool is never free enough for the large claim, unless they leave it its place.
func TestSmallClaimsNeitherStarveALargeClaimNorWaitForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MemoryBudget: tinyBudget})
		p := &s.memory.pool
		ask := func(bytes int64) *claim {
			time.Sleep(time.Millisecond)
			return newConn(s, nil).account.claim(demand{use: final, bytes: bytes, whole: bytes}, func() {})
		}
		var small []*claim
		for p.free() >= p.sidePoolBytes/4 {
			small = append(small, ask(p.sidePoolBytes/4))
		}
		large := ask(int64(s.memory.Command))
		for _, old := range small {
			old.account.close()
			c := ask(p.sidePoolBytes / 4)
			if !c.ended.Load() {
				t.Fatal("a small claim waits")
			}
			if !large.ended.Load() && c.account.held[final] > 0 {
				t.Fatal("a small claim has overtaken the large claim")
			}
			c.account.close()
		}
		if !large.account.settle(large) {
			t.Error("the large claim has no memory")
		}
		large.account.close()
	})
}

func TestCrowdedTransactionsWaitBeforeTheyBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MemoryBudget: tinyBudget})
		defer s.Close()
		all, other := crowd(s), occupy(s, pending)
		for i, c := range all {
			_, _ = io.WriteString(c, "MULTI\r\n"+strings.Repeat(fmt.Sprintf("INCR k%d\r\n", i), 3)+"EXEC\r\n")
			synctest.Wait() // so that the connections wait in this order
		}
		if begun := s.findClients(func(c *conn) bool { return c.queued.Load() >= 0 }); len(begun) > 0 {
			t.Errorf("%d transactions have begun without memory", len(begun))
		}
		other.close()
		for _, c := range all {
			expect(t, c, "", "+OK\r\n"+strings.Repeat("+QUEUED\r\n", 3)+"*3\r\n:1\r\n:2\r\n:3\r\n")
		}
	})
}

func TestCrowdedPipelineContinuesAfterItsReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MemoryBudget: tinyBudget})
		defer s.Close()
		c, window := crowd(s)[0], &s.memory.window
		window.try(window.size * 3 / 4)
		var commands, replies string
		for i := 1; i <= 200; i++ {
			commands += "INCR n\r\nGET n\r\n"
			replies += fmt.Sprintf(":%d\r\n$%d\r\n%[1]d\r\n", i, len(fmt.Sprint(i)))
		}
		expect(t, c, commands, replies)
	})
}

func TestCrowdedWritersWaitForMemoryWithoutGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: lackingStore{newFake()}, MemoryBudget: tinyBudget, resume: func(*router.Call, int, *router.Error) {}})
		all, other := crowd(s), occupy(s, final)
		defer other.close()
		before := runtime.NumGoroutine()
		for _, c := range all {
			_, _ = io.WriteString(c, "GET k\r\n")
		}
		synctest.Wait()
		if waiting, n := int(s.memory.pool.waiters.Load()), runtime.NumGoroutine()-before; waiting != len(all) || n > len(all)/4 {
			t.Errorf("%d of %d replies wait, with %d more goroutines", waiting, len(all), n)
		}
		_ = s.Close()
		if s.memory.pool.waiters.Load() > 0 {
			t.Error("closed connections still wait")
		}
	})
}

// Another connection's large command may take long, and cluster clients need their map meanwhile.
func TestFinishedReplyDoesNotWaitForPendingMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MemoryBudget: tinyBudget})
		defer s.Close()
		c := crowd(s)[0]
		defer occupy(s, pending).close()
		began := time.Now()
		expect(t, c, "COMMAND\r\n", "*")
		if took := time.Since(began); took > 0 {
			t.Errorf("the reply waited for %v", took)
		}
	})
}
