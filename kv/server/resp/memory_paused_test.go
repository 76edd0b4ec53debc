package resp

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// longPause is longer than every timeout of the server.
const longPause = 5 * time.Minute

// mustHaveClosed checks the server's counts of closed connections, by reason.
func mustHaveClosed(t *testing.T, s *Server, want map[string]uint64) {
	t.Helper()
	got := map[string]uint64{}
	for _, d := range s.Stats().Disconnects {
		if d.Count > 0 {
			got[d.Reason] = d.Count
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("the closed connections are %v, want %v", got, want)
	}
}

// inVirtualTime runs a test with a server that has a scripted hub, and checks that all memory returns.
func inVirtualTime(t *testing.T, c Config, run func(t *testing.T, s *Server, hub *scriptedHub)) {
	synctest.Test(t, func(t *testing.T) {
		hub := &scriptedHub{}
		c.Store = newFake()
		s := New(hub.serve(c))
		defer mustRestore(t, s)
		defer s.Close()
		run(t, s, hub)
	})
}

func bulkString(s string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(s), s) }

func published(payload string) string {
	return "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n" + bulkString(payload)
}

// subscriberOf returns a subscriber whose socket reports that it sends nothing.
func subscriberOf(t *testing.T, s *Server) net.Conn {
	c, far := net.Pipe()
	s.accept(modelSocket{far, &modelClient{}}, redisPort)
	expect(t, c, "SUBSCRIBE c\r\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n")
	return c
}

// expectNext reads from a connection without sending.
func expectNext(t *testing.T, c net.Conn, want string) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(time.Minute))
	got := make([]byte, len(want))
	n, err := io.ReadFull(c, got)
	if string(got) != want {
		t.Fatalf("%d of %d bytes have arrived, beginning with %.100q: %v", n, len(want), got[:n], err)
	}
}

func TestPausedClientContinues(t *testing.T) {
	value := strings.Repeat("v", 300_000)
	set, pings := servertest.Encode("SET", "k", value), strings.Repeat("PING\r\n", 50_000)
	for _, test := range []struct{ name, before, after, want string }{
		{"in a long command", set[:200_000], set[200_000:], "+OK\r\n"},
		{"in a long transaction", "MULTI\r\n" + set, "EXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n"},
		{"before a long reply", "GET k\r\n", "PING\r\n", bulkString(value) + "+PONG\r\n"},
		{"before the replies of a pipeline", pings, "GET k\r\n", strings.Repeat("+PONG\r\n", 50_000) + bulkString(value)},
		{"with commands behind a blocked command", "BLPOP q 0\r\n" + pings, "", popped + strings.Repeat("+PONG\r\n", 50_000)},
	} {
		t.Run(test.name, func(t *testing.T) {
			inVirtualTime(t, Config{}, func(t *testing.T, s *Server, _ *scriptedHub) {
				paused, other := pipeTo(s), pipeTo(s)
				expect(t, other, set, "+OK\r\n")
				if _, err := io.WriteString(paused, test.before); err != nil {
					t.Fatal(err)
				}
				time.Sleep(longPause)
				expect(t, other, "RPUSH q job\r\n", ":1\r\n")
				go io.WriteString(paused, test.after)
				expectNext(t, paused, test.want)
				mustHaveClosed(t, s, nil)
			})
		})
	}
}

func TestPausedListenersMissNothing(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, s *Server, hub *scriptedHub) {
		const count = 1000
		subscriber, monitor, other := subscriberOf(t, s), servertest.NewConn(t, pipeTo(s)), pipeTo(s)
		monitor.Expect("MONITOR", "+OK\r\n")
		for range count {
			hub.receiver(0).Message(message("news"))
			expect(t, other, "SET k v\r\n", "+OK\r\n")
		}
		time.Sleep(longPause)
		expectNext(t, subscriber, strings.Repeat(published("news"), count))
		for range count {
			if line := monitor.ReceiveLine(); !strings.Contains(line, `"SET" "k" "v"`) {
				t.Fatalf("the monitor reads %q", line)
			}
		}
	})
}

func TestConnectionThatHasToEndDoesNotWaitForItsClient(t *testing.T) {
	for _, test := range []struct {
		name, reason string
		config       Config
		stall        func(t *testing.T, s *Server, hub *scriptedHub)
	}{
		{"lost messages", "ending", Config{}, func(t *testing.T, s *Server, hub *scriptedHub) {
			subscriberOf(t, s)
			hub.receiver(0).Message(message("unread"))
			hub.receiver(0).Lost(io.EOF)
		}},
		{"drain", "ending", Config{}, func(t *testing.T, s *Server, _ *scriptedHub) {
			_, _ = io.WriteString(pipeTo(s), "PING\r\n")
			drainClients(t.Context(), s.allClients())
		}},
		{"no login", "ending", Config{Password: func([]byte) bool { return false }}, func(_ *testing.T, s *Server, _ *scriptedHub) {
			_, _ = io.WriteString(pipeTo(s), "PING\r\n")
		}},
		{"idle timeout", "idle", Config{IdleTimeout: time.Second}, func(_ *testing.T, s *Server, _ *scriptedHub) {
			_, _ = io.WriteString(pipeTo(s), "GET k\r\n")
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inVirtualTime(t, test.config, func(t *testing.T, s *Server, hub *scriptedHub) {
				test.stall(t, s, hub)
				time.Sleep(s.config.WriteTimeout + time.Second)
				if open := s.Stats().Connections; open != 0 {
					t.Errorf("%d connections are open", open)
				}
				mustHaveClosed(t, s, map[string]uint64{test.reason: 1})
			})
		})
	}
}

// A leavingSocket reports the end of the stream although input is unread.
type leavingSocket struct {
	net.Conn
	leavesAt time.Time
	hasInput bool
}

func (s leavingSocket) PeerClosed() bool { return time.Now().After(s.leavesAt) }
func (s leavingSocket) HasInput() bool   { return s.hasInput }

func TestBlockedClientWithoutMemoryForItsInput(t *testing.T) {
	for _, test := range []struct {
		name               string
		hasInput           bool
		leavesIn, closedIn time.Duration
		closes             map[string]uint64
	}{
		{"leaves soon", true, 5 * time.Second, 5 * time.Second, nil},
		{"has sent everything", false, longPause, longPause, nil},
		{"may have left behind its input", true, time.Hour, 30 * time.Second, map[string]uint64{"blocked_input": 1}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inVirtualTime(t, Config{MemoryBudget: tinyBudget}, func(t *testing.T, s *Server, _ *scriptedHub) {
				near, far := net.Pipe()
				s.accept(leavingSocket{far, time.Now().Add(test.leavesIn), test.hasInput}, redisPort)
				go io.WriteString(near, "BLPOP q 0\r\n"+strings.Repeat("PING\r\n", s.memory.Pool/6))
				time.Sleep(test.closedIn - time.Second)
				before := s.blocked.Load()
				time.Sleep(2 * time.Second)
				if after := s.blocked.Load(); before != 1 || after != 0 {
					t.Errorf("%d clients are blocked before, and %d afterwards", before, after)
				}
				mustHaveClosed(t, s, test.closes)
			})
		})
	}
}

// fillWithPausedSubscribers leaves only a tenth of the pool free, and returns the number of subscribers.
func fillWithPausedSubscribers(t *testing.T, s *Server, hub *scriptedHub) (count int) {
	for p := &s.memory.pool; p.free() > p.size/10; count++ {
		subscriberOf(t, s)
		hub.receiver(count).Message(message(strings.Repeat("m", int(p.size/40))))
	}
	time.Sleep(longPause)
	mustHaveClosed(t, s, nil)
	return count
}

// The PINGs make the reader wait, so another goroutine continues to encode.
func TestMessageInAStuckWriteKeepsItsMemory(t *testing.T) {
	inVirtualTime(t, Config{MaxInFlight: 2}, func(t *testing.T, s *Server, hub *scriptedHub) {
		const length = 8 << 20
		c := subscriberOf(t, s)
		synctest.Wait()
		hub.receiver(0).Message(message(strings.Repeat("m", length)))
		synctest.Wait()
		go io.WriteString(c, strings.Repeat("PING\r\n", 10))
		time.Sleep(longPause)
		if held := s.Stats().HeldBytes; held < length {
			t.Errorf("%d bytes are held for a message of %d", held, length)
		}
	})
}

// The fast client finds no memory to run ahead, although the paused client holds only a small part of the pending limit.
func TestPipelineThatFillsTheMemoryByItselfClosesNobody(t *testing.T) {
	inVirtualTime(t, Config{MemoryBudget: tinyBudget}, func(t *testing.T, s *Server, _ *scriptedHub) {
		paused, limit := pipeTo(s), s.memory.pool.pendingLimit()
		expect(t, paused, "MULTI\r\n"+servertest.Encode("SET", "k", strings.Repeat("v", int(limit/4))), "+OK\r\n+QUEUED\r\n")
		time.Sleep(longPause)
		fast := &newConn(s, nil).account
		if fast.tryAhead(limit) {
			t.Fatal("the pipeline has got its memory")
		}
		time.Sleep(time.Second)
		expect(t, paused, "EXEC\r\n", "*1\r\n+OK\r\n")
	})
}

func TestPausedClientsFreeMemoryForAPipeline(t *testing.T) {
	inVirtualTime(t, Config{MemoryBudget: tinyBudget}, func(t *testing.T, s *Server, hub *scriptedHub) {
		fillWithPausedSubscribers(t, s, hub)
		c, count := pipeTo(s), s.memory.Pool/4/len("PING\r\n")
		if _, err := io.WriteString(c, strings.Repeat("PING\r\n", count)); err != nil {
			t.Fatal(err)
		}
		expectNext(t, c, strings.Repeat("+PONG\r\n", count))
		want := fmt.Sprintf("evicted_clients:%d\r\n", s.Stats().ClosedStalled)
		if info := servertest.NewConn(t, c).DoInline("INFO stats"); s.Stats().ClosedStalled == 0 || !strings.Contains(info, want) {
			t.Errorf("INFO lacks %q", want)
		}
	})
}

// The pool has free memory, but the unread replies of both clients exceed their limit.
func TestPausedPipelineFreesMemoryForAnother(t *testing.T) {
	const limit = 1 << 20
	inVirtualTime(t, Config{MemoryBudget: tinyBudget, MaxTotalUnreadBytes: limit}, func(t *testing.T, s *Server, _ *scriptedHub) {
		m, echo := &model{T: t, server: s}, strings.Repeat("e", 1000)
		count := limit * 2 / 3 / len(echo)
		pipeline := []byte(strings.Repeat(servertest.Encode("ECHO", echo), count))
		paused, other := m.connect(), m.connect()
		if err := paused.send(pipeline); err != nil {
			t.Fatal(err)
		}
		time.Sleep(longPause)
		mustHaveClosed(t, s, nil)
		if err := other.send(pipeline); err != nil {
			t.Fatal(err)
		}
		expectNext(t, other, strings.Repeat(bulkString(echo), count))
		mustHaveClosed(t, s, map[string]uint64{"memory": 1})
	})
}

func TestPausedClientsFreeMemoryForABurstOfMessages(t *testing.T) {
	inVirtualTime(t, Config{MemoryBudget: tinyBudget}, func(t *testing.T, s *Server, hub *scriptedHub) {
		const burst = 8
		paused := fillWithPausedSubscribers(t, s, hub)
		c, length := subscriberOf(t, s), int(s.memory.pool.size/50)
		for range burst {
			hub.receiver(paused).Message(message(strings.Repeat("n", length)))
			time.Sleep(stuckTime)
		}
		expectNext(t, c, strings.Repeat(published(strings.Repeat("n", length)), burst))
	})
}

// The pool has free memory, but the messages of all clients exceed their limit.
func TestPausedClientsFreeMemoryForASubscriberThatKeepsUp(t *testing.T) {
	inVirtualTime(t, Config{MemoryBudget: 512 << 20, MaxTotalUnreadBytes: 16 << 20}, func(t *testing.T, s *Server, hub *scriptedHub) {
		const behind, length = 3, 1 << 20
		subscriberOf(t, s)
		hub.receiver(0).Message(message(strings.Repeat("m", 16<<20)))
		time.Sleep(longPause)
		c := subscriberOf(t, s)
		for i := range 50 {
			hub.receiver(1).Message(message(strings.Repeat("n", length)))
			if i >= behind {
				expectNext(t, c, published(strings.Repeat("n", length)))
			}
			time.Sleep(100 * time.Millisecond)
		}
		mustHaveClosed(t, s, map[string]uint64{"memory": 1})
	})
}

func TestPausedBackupYieldsToTheNext(t *testing.T) {
	backup := func(context.Context) (io.ReadCloser, int64, error) {
		return io.NopCloser(strings.NewReader("file")), 4, nil
	}
	inVirtualTime(t, Config{Backup: backup}, func(t *testing.T, s *Server, _ *scriptedHub) {
		begin := func() net.Conn {
			c := pipeTo(s)
			expect(t, c, "REPLCONF rdb-only 1\r\n", "+OK\r\n")
			expect(t, c, "SYNC\r\n", "$4\r\n")
			time.Sleep(longPause)
			return c
		}
		begin()
		mustHaveClosed(t, s, nil)
		expectNext(t, begin(), "file")
		mustHaveClosed(t, s, map[string]uint64{"backup": 1})
	})
}

func TestClosesAreCountedButLoggedRarely(t *testing.T) {
	log := make(lines, 10)
	inVirtualTime(t, Config{Log: slog.New(slog.NewTextHandler(log, nil))}, func(t *testing.T, s *Server, _ *scriptedHub) {
		for range 2 {
			for range 3 {
				pipeTo(s)
			}
			for _, c := range s.allClients() {
				c.disconnect(deadHost)
				c.disconnect(memoryNeeded)
			}
			time.Sleep(closeLogInterval)
		}
		mustHaveClosed(t, s, map[string]uint64{"dead_host": 6})
	})
	if len(log) != 2 || !strings.Contains(<-log, "reason=dead_host total=1") || !strings.Contains(<-log, "reason=dead_host total=4") {
		t.Error("the log does not have one line for each interval")
	}
}
