package resp

import (
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// untilBlocked waits until count connections are blocked.
func untilBlocked(t *testing.T, s *Server, count int64) {
	t.Helper()
	if !eventually(func() bool { return s.blocked.Load() == count }) {
		t.Fatalf("%d connections are blocked, want %d", s.blocked.Load(), count)
	}
}

// startBlocked returns a server and its first connection, which has sent the commands and is blocked.
func startBlocked(t *testing.T, c Config, commands string) (s *Server, waiter, other *servertest.Conn) {
	t.Helper()
	s, address := start(t, c)
	waiter = servertest.Dial(t, address)
	waiter.Expect("CLIENT ID\r\n"+commands, ":1\r\n") // this reply is not delayed by the blocked command
	untilBlocked(t, s, 1)
	return s, waiter, servertest.Dial(t, address)
}

const popped = "*2\r\n$1\r\nq\r\n$3\r\njob\r\n"

func TestBlockingEnds(t *testing.T) {
	const later = ":1\r\n+OK\r\n"
	for command, want := range map[string]string{
		"RPUSH q job":              popped + later,
		"CLIENT UNBLOCK 1":         "*-1\r\n" + later,
		"CLIENT UNBLOCK 1 TIMEOUT": "*-1\r\n" + later,
		"CLIENT UNBLOCK 1 error":   "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n" + later,
		"CLIENT KILL ID 1":         "",
	} {
		t.Run(command, func(t *testing.T) {
			s, waiter, other := startBlocked(t, Config{}, "BLPOP q 0\r\nINCR n\r\nQUIT")
			other.Expect("EXISTS n", ":0\r\n")
			if got := other.DoInline("INFO clients") + other.DoInline("CLIENT LIST ID 1"); !strings.Contains(got, "blocked_clients:1") ||
				!strings.Contains(got, "flags=b") {
				t.Errorf("not shown as blocked: %s", got)
			}
			other.Expect(command, ":1\r\n")
			waiter.ExpectRest(want)
			untilBlocked(t, s, 0)
		})
	}
}

func TestBlockedConnection(t *testing.T) {
	beyondBuffer := strings.Repeat("\r\nPING", ownBytes/4)
	t.Run("hangs up", func(t *testing.T) {
		s, waiter, other := startBlocked(t, Config{}, "BLPOP q 0\r\nBLPOP q 0")
		waiter.Close()
		untilBlocked(t, s, 0)
		other.Expect("RPUSH q job", ":1\r\n")
		other.Expect("LLEN q", ":1\r\n")
	})
	t.Run("sends much", func(t *testing.T) {
		_, waiter, other := startBlocked(t, Config{}, "BLPOP q 0"+beyondBuffer+"\r\nQUIT")
		other.DoInline("RPUSH q job")
		waiter.ExpectRest(popped + strings.Repeat("+PONG\r\n", ownBytes/4) + "+OK\r\n")
	})
	t.Run("sends more than the sockets hold and hangs up", func(t *testing.T) {
		s, waiter, other := startBlocked(t, Config{}, "BLPOP q 0")
		waiter.SendRaw(strings.Repeat(beyondBuffer, 100))
		waiter.Close()
		untilBlocked(t, s, 0)
		other.Expect("RPUSH q job", ":1\r\n")
		other.Expect("LLEN q", ":1\r\n")
	})
	t.Run("shutdown", func(t *testing.T) {
		s, waiter, _ := startBlocked(t, Config{}, "BLPOP q 0\r\nPING")
		go s.Shutdown(t.Context())
		waiter.ExpectRest("*-1\r\n+PONG\r\n") // the pipeline began with CLIENT ID, so it is completed
		untilBlocked(t, s, 0)
	})
}

func TestBlockedIsNotIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), IdleTimeout: time.Second})
		defer s.Close()
		connect := func() *servertest.Conn {
			near, far := net.Pipe()
			s.accept(far, redisPort)
			return servertest.NewConn(t, near)
		}
		waiter := connect()
		waiter.DoInline("PING\r\nBLPOP q 0")
		time.Sleep(time.Hour)
		connect().DoInline("RPUSH q job")
		began := time.Now()
		waiter.ExpectRest(popped)
		if idle := time.Since(began); idle < time.Second || idle > 2*time.Second {
			t.Errorf("closed %v after the reply", idle)
		}
	})
}

func TestBlockingCommandsThatReturnImmediately(t *testing.T) {
	play(t, []row{
		{"BLPOP a b -1", "-ERR timeout is negative\r\n", ""},
		{"*102\r\n$5\r\nBLPOP\r\n" + strings.Repeat("$11000\r\n"+strings.Repeat("q", 11000)+"\r\n", 100) + "$1\r\n0",
			"-ERR a blocking command of 1100618 bytes exceeds the limit of 1048576\r\n", ""},
		{"MULTI", "+OK\r\n", ""},
		{"BLPOP q 0", "+QUEUED\r\n", ""},
		{"EXEC", "*1\r\n*-1\r\n", "*1\r\n_\r\n"},
		{"CLIENT UNBLOCK 1", ":0\r\n", ""},
		{"CLIENT UNBLOCK 99", ":0\r\n", ""},
		{"CLIENT UNBLOCK x", "-ERR value is not an integer or out of range\r\n", ""},
		{"CLIENT UNBLOCK 1 now", "-ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR\r\n", ""},
	})
}

// The error must not be CLUSTERDOWN, after which a library would resend the whole pipeline and repeat the INCR.
func TestFailedBlockingAheadOfOthers(t *testing.T) {
	f := newFake()
	f.verdict = failing(store.Do, router.Unavailable)
	_, address := start(t, Config{Store: f})
	c := servertest.Dial(t, address)
	c.Expect("BLPOP q 0\r\nINCR n", "-ERR BLPOP \"q\": cause; nothing happened, so it may be tried again\r\n")
}
