package resp

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/raft/waits"
)

// Each case makes one command wait for a second, and then ends the cause.
func TestEachWaitIsCountedUnderItsReason(t *testing.T) {
	const pong = len("+PONG\r\n")
	type cause func(*model) (j job, end func())
	causes := map[waits.Reason]cause{
		waits.CommandMemory: func(m *model) (job, func()) { return setJob(1 << 20), occupy(m.server, final).close },
		waits.ReplyMemory:   func(m *model) (job, func()) { return getsJob(1, 1<<20), occupy(m.server, final).close },
		waits.NodeWindow: func(m *model) (job, func()) {
			window := &m.server.memory.window
			window.try(window.size)
			return setJob(100_000), func() { window.release(window.size) }
		},
		waits.ConnectionWindow: func(m *model) (job, func()) {
			m.server.config.MaxInFlight, m.server.config.Store.(*modelStore).delay = 1, time.Second
			return getsJob(2, 1), func() {}
		},
		waits.ExpensiveCommands: func(m *model) (job, func()) {
			turns := &m.server.memory.reports
			turns.try(turns.size)
			return job{"ACL LOG", []byte("ACL LOG\r\n"), len("*0\r\n"), 0}, func() { turns.release(turns.size) }
		},
		waits.ClientPause: func(m *model) (job, func()) {
			m.server.pauseClients(time.Hour, true)
			return job{"PING", []byte("PING\r\n"), pong, 0}, m.server.unpause
		},
	}
	for reason := range waits.Reasons {
		if reason.Layer() != "frontend" {
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			m := newModel(t)
			defer m.finish()
			j, end := causes[reason](m)
			time.AfterFunc(time.Second, end)
			m.do(m.connect(), j)
			for r, tally := range m.server.Waits() {
				if counted := tally.Time >= time.Second/2; counted != (waits.Reason(r) == reason) {
					t.Errorf("a wait for %v leaves %+v for %v", reason, tally, waits.Reason(r))
				}
			}
		})
	}
}

func TestAFullWindowIsNoWaitWithoutANextCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t)
		defer m.finish()
		m.server.config.MaxInFlight, m.server.config.Store.(*modelStore).delay = 1, time.Second
		c, get := m.connect(), getsJob(1, 1)
		if _, err := c.Write(get.commands); err != nil { // unlike send, this never looks like further input
			t.Fatal(err)
		}
		if _, err := c.replies.Discard(get.replyBytes); err != nil {
			t.Fatal(err)
		}
		if tally := m.server.Waits()[waits.ConnectionWindow]; tally.Waits > 0 {
			t.Errorf("got %+v", tally)
		}
	})
}

func TestWaitingForAClientOrAnElementIsNotCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MaxInFlight: 4, MaxUnreadBytes: 1})
		defer s.Close()
		for _, request := range []string{"BLPOP queue 0\r\n", "MULTI\r\n", strings.Repeat("ECHO "+strings.Repeat("v", 100)+"\r\n", 30)} {
			_, _ = pipeTo(s).Write([]byte(request))
		}
		time.Sleep(time.Second)
		for r, tally := range s.Waits() {
			if tally.Time > 5*stuckTime {
				t.Errorf("%v: %+v", waits.Reason(r), tally)
			}
		}
	})
}
