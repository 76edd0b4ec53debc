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
	"github.com/understudy-kv/understudy/raft/waits"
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

func TestClaimsEndInOrderOrAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MemoryBudget: tinyBudget})
		replies := &s.memory.pools[replyPool]
		replies.overdraw(replies.size)
		a, woken := &newConn(s, nil).account, make(chan time.Time, 3)
		var claims []*claim
		for range cap(woken) {
			claims = append(claims, a.claim(replyPool, 100, light, waits.ReplyMemory, func() { woken <- time.Now() }))
		}
		if a.settle(claims[0]) {
			t.Error("a claim that was withdrawn has memory")
		}
		time.Sleep(s.config.WriteTimeout / 2)
		replies.release(100)
		grantedAt, refusedAt := <-woken, <-woken
		if !a.settle(claims[1]) || a.settle(claims[2]) || a.held[replyPool] != 100 || replies.contended() {
			t.Errorf("the connection holds %v", a.held)
		}
		if waited := refusedAt.Sub(grantedAt); waited < s.config.WriteTimeout || waited > s.config.WriteTimeout+s.reclaimInterval() {
			t.Errorf("a claim was refused %v after the last grant", waited)
		}
	})
}

func TestCrowdedTransactionsWaitBeforeTheyBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MemoryBudget: tinyBudget})
		defer s.Close()
		all, incoming := crowd(s), &s.memory.pools[incomingPool]
		incoming.overdraw(incoming.size)
		for i, c := range all {
			_, _ = io.WriteString(c, "MULTI\r\n"+strings.Repeat(fmt.Sprintf("INCR k%d\r\n", i), 3)+"EXEC\r\n")
			synctest.Wait() // so that the connections wait in this order
		}
		if begun := s.findClients(func(c *conn) bool { return c.queued.Load() >= 0 }); len(begun) > 0 {
			t.Errorf("%d transactions have begun without memory", len(begun))
		}
		incoming.release(incoming.size)
		for _, c := range all {
			expect(t, c, "", "+OK\r\n"+strings.Repeat("+QUEUED\r\n", 3)+"*3\r\n:1\r\n:2\r\n:3\r\n")
		}
	})
}

func TestCrowdedPipelineContinuesAfterItsReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MemoryBudget: tinyBudget})
		defer s.Close()
		c, inFlight := crowd(s)[0], &s.memory.pools[inFlightPool]
		inFlight.overdraw(inFlight.size * 3 / 4)
		var commands, replies string
		for i := 1; i <= 200; i++ {
			commands += "INCR n\r\nGET n\r\n"
			replies += fmt.Sprintf(":%d\r\n$%d\r\n%[1]d\r\n", i, len(fmt.Sprint(i)))
		}
		expect(t, c, commands, replies)
	})
}

func TestCrowdedWritersWaitForRoomWithoutGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: lackingStore{newFake()}, MemoryBudget: tinyBudget})
		all, replies, common := crowd(s), &s.memory.pools[replyPool], &s.memory.pools[commonPool]
		replies.overdraw(replies.size)
		common.overdraw(common.size / 2)
		before := runtime.NumGoroutine()
		for _, c := range all {
			_, _ = io.WriteString(c, "GET k\r\n")
		}
		synctest.Wait()
		if waiting, n := int(replies.waiters.Load()), runtime.NumGoroutine()-before; waiting != len(all) || n > len(all)/4 {
			t.Errorf("%d of %d replies wait, with %d more goroutines", waiting, len(all), n)
		}
		for _, c := range s.findClients(func(*conn) bool { return true }) {
			c.replies.taken[0].lackingBytes.Store(0) // only a router can resume the call
		}
		_ = s.Close()
		if replies.contended() {
			t.Error("closed connections still wait")
		}
	})
}
