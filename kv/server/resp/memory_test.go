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

	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// tinyBudget allows commands of about 2.6 MiB, and makes a server crowded at 33 connections.
const tinyBudget = budget.MinBytes / 16

// pipeTo returns a connection to s without socket buffers.
func pipeTo(s *Server) net.Conn {
	near, far := net.Pipe()
	s.accept(far, redisPort)
	return near
}

// expect sends a request in the background, and checks the reply.
func expect(t *testing.T, c net.Conn, request, want string) {
	t.Helper()
	go func() { _, _ = io.WriteString(c, request) }()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || string(got) != want {
		t.Fatalf("%.60q gets %.200q, want %.200q; error %v", request, got, want, err)
	}
}

func TestShareHoldsTheLargestReplyAndBlockedClients(t *testing.T) {
	for _, total := range []int64{budget.MinBytes, 1 << 30, 4 << 30} {
		d := budget.DivideClients(total)
		if d.Reply < MaxBulkBytes || d.Reply+d.Reply/8 > d.Pool || d.Kept < 10_000*(connectionBytes+blockedBytes+100) {
			t.Errorf("budget %d: %+v has no memory for the largest reply or for 10,000 blocked clients", total, d)
		}
	}
}

func TestWhatCanNeverFitIsRefusedWithoutEffect(t *testing.T) {
	f := newFake()
	s, address := start(t, Config{Store: f, MemoryBudget: tinyBudget})
	limit := s.memory.Command
	third := strings.Repeat("v", limit/3)
	for name, request := range map[string]string{
		"a long value":     servertest.Encode("SET", "k", strings.Repeat("v", limit+2*ownBytes)),
		"several values":   servertest.Encode("RPUSH", "k", third, third, third, third),
		"many arguments":   servertest.Encode(append([]string{"RPUSH", "k"}, make([]string, limit/64)...)...),
		"long commands":    "MULTI\r\n" + strings.Repeat(servertest.Encode("SET", "k", third), 4) + "EXEC\r\n",
		"a long MULTI":     "MULTI\r\n" + strings.Repeat("INCR k\r\n", limit/requestBytes) + "EXEC\r\n",
		"many watched":     servertest.Encode(append([]string{"WATCH"}, make([]string, s.memory.Kept/watchedKeyBytes)...)...),
		"many blocked-for": servertest.Encode(append(append([]string{"BLPOP"}, make([]string, s.memory.Kept/nameBytes)...), "0")...),
	} {
		got := servertest.Exchange(t, address, request+"PING\r\n")
		if !strings.Contains(got, " --memory-budget") || !strings.HasSuffix(got, "\r\n+PONG\r\n") || f.opsSoFar() > 0 {
			t.Errorf("%s: %d operations have run, and the replies end with %q", name, f.opsSoFar(), got[max(len(got)-300, 0):])
		}
		mustRestore(t, s)
	}
	if got := servertest.Exchange(t, address, servertest.Encode("RPUSH", "k", third, third)); got != ":2\r\n" {
		t.Errorf("a command that fits gets %q", got)
	}
}

func TestRefusalNamesABudgetThatIsEnough(t *testing.T) {
	const size = 50 << 20
	value := strings.Repeat("v", size/5)
	for name, request := range map[string]string{
		"a command":     servertest.Encode("RPUSH", "k", value+value+value+value+value[1<<20:], value),
		"a transaction": "MULTI\r\n" + strings.Repeat(servertest.Encode("ECHO", value), 6) + "EXEC\r\n",
	} {
		_, address := start(t, Config{MemoryBudget: budget.MinBytes})
		got := servertest.Exchange(t, address, request)
		var mib int64
		_, _ = fmt.Sscanf(got[max(strings.LastIndex(got, "--memory-budget"), 0):], "--memory-budget to %dMiB", &mib)
		if bytes := budget.Divide(mib << 20).CommandBytes(); mib == 0 || bytes < int64(len(request)) || bytes > 2*size {
			t.Errorf("%s gets %q", name, got)
		}
	}
}

func TestAnnouncedCommandThatCanNeverFitTakesNoMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MemoryBudget: tinyBudget})
		defer s.Close()
		_, _ = fmt.Fprintf(pipeTo(s), "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s", 2*s.memory.Command, make([]byte, s.memory.Command))
		synctest.Wait()
		if held := s.Stats().HeldBytes; held != 0 {
			t.Errorf("%d bytes are held", held)
		}
	})
}

func TestCrowdedConnectionsKeepOneGoroutineEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MemoryBudget: tinyBudget})
		defer s.Close()
		const connections = 200
		before, long := runtime.NumGoroutine(), strings.Repeat("v", 5*leastOwnBytes)
		var all []net.Conn
		for range connections {
			all = append(all, pipeTo(s))
		}
		for i, c := range all {
			expect(t, c, fmt.Sprintf("SET k%d %s\r\nGET k%[1]d\r\n", i, long), fmt.Sprintf("+OK\r\n$%d\r\n%s\r\n", len(long), long))
			if i%2 == 1 {
				_, _ = io.WriteString(c, "BLPOP queue 0\r\n")
				synctest.Wait() // so that the connections wait in this order
			}
		}
		synctest.Wait()
		if n := runtime.NumGoroutine() - before; n > connections*5/4 { // goroutines of other tests may count
			t.Errorf("%d connections have %d goroutines", connections, n)
		}
		expect(t, all[0], "RPUSH queue job\r\n", ":1\r\n")
		expect(t, all[1], "", "*2\r\n$5\r\nqueue\r\n$3\r\njob\r\n")
	})
}

func TestConnectionsBeyondTheBudgetAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MemoryBudget: tinyBudget / 8})
		for range s.memory.Kept/connectionBytes + 1 {
			pipeTo(s)
		}
		if stats := s.Stats(); stats.Rejected != 1 || stats.MemoryBytes > int64(s.memory.Kept) {
			t.Errorf("%+v", stats)
		}
		_ = s.Close()
		mustRestore(t, s)
	})
}

// The stalled client holds the memory of a long value, which it has stopped reading.
func TestStalledReaderIsClosedOnlyWhenItsMemoryIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MemoryBudget: tinyBudget, LongValueBytes: 1 << 20})
		defer s.Close()
		value := strings.Repeat("v", s.memory.Command*9/10)
		stalled, other := pipeTo(s), pipeTo(s)
		expect(t, stalled, servertest.Encode("SET", "k", value)+"GET k\r\n", "+OK\r\n$")
		time.Sleep(10 * time.Second)
		expect(t, other, "INCR n\r\n", ":1\r\n")
		if closed := s.Stats().ClosedStalled; closed != 0 {
			t.Errorf("%d connections were closed without need", closed)
		}
		began := time.Now()
		expect(t, other, "GET k\r\n", fmt.Sprintf("$%d\r\n%s\r\n", len(value), value))
		if closed, took := s.Stats().ClosedStalled, time.Since(began); closed != 1 || took > s.config.MemoryTimeout {
			t.Errorf("%d connections were closed, and the read took %v", closed, took)
		}
	})
}

func TestSubscribersShareTheMemoryOfAMessage(t *testing.T) {
	hub := &scriptedHub{}
	s, address := start(t, hub.serve(Config{}))
	const subscribers = 3
	m := message(strings.Repeat("x", 16<<20)) // more than a socket holds
	for i := range subscribers {
		resp3(t, address, "SUBSCRIBE c")
		hub.receiver(i).Message(m)
	}
	if held := s.Stats().HeldBytes; held < int64(len(m.Payload)) || held >= 2*int64(len(m.Payload)) {
		t.Errorf("%d bytes are held for a message of %d", held, len(m.Payload))
	}
	_ = s.Close()
	mustRestore(t, s)
}

func TestLightWaitersTakeTurnsWithHeavyOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s semaphore
		s.init(64)
		s.try(64)
		var order []string
		for i, amount := range []int64{2, 2, 2, 1} {
			go func() {
				s.acquire(nil, amount, forever)
				order = append(order, fmt.Sprint(i))
			}()
			synctest.Wait()
		}
		for range 7 {
			s.release(1)
			synctest.Wait()
		}
		if got := strings.Join(order, " "); got != "0 3 1 2" {
			t.Errorf("the waiters were served in the order %s", got)
		}
	})
}
