package resp

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// A leased is a fake store that also answers direct reads. It runs other calls in order but with a delay, so a direct
// read that failed to wait for them would overtake them.
type leased struct {
	*fake
	submitted chan []*router.Call
	asked     atomic.Int64
	answered  atomic.Uint64        // the number of operations that were read directly
	declines  func(nth int64) bool // may be nil
}

func newLeased(t *testing.T, declines func(nth int64) bool) *leased {
	l := &leased{fake: newFakeWithMasters(), submitted: make(chan []*router.Call, 1<<12), declines: declines}
	go func() {
		for calls := range l.submitted {
			time.Sleep(time.Millisecond)
			l.fake.Submit(calls)
		}
	}()
	t.Cleanup(func() { close(l.submitted) })
	return l
}

func startLeased(t *testing.T, c Config, declines func(nth int64) bool) (*Server, string) {
	l := newLeased(t, declines)
	c.Store, c.ReadDirect = l, l.readDirect
	return start(t, c)
}

func (l *leased) Submit(calls []*router.Call) { l.submitted <- slices.Clone(calls) }

func (l *leased) readDirect(partition int, r *router.DirectRead) bool {
	if n := l.asked.Add(1); l.declines != nil && l.declines(n) {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.stores[partition].ReadShort(&r.ShortRead, 0) {
		return false
	}
	l.answered.Add(uint64(len(r.Ops)))
	return true
}

// The key b is in partition 0, which node 1 leads, and a is in partition 3.
func TestWhichReadsAreDirect(t *testing.T) {
	long := strings.Repeat("v", store.MaxShortBytes+1)
	for _, test := range []struct {
		name, commands, want string
		direct               uint64
	}{
		{"strings", "GET a|MGET b {b}x|STRLEN a|EXISTS b", "$1|1|*2|$1|2|$-1|:1|:1", 4},
		{"collections", "HGET h f|HGETALL h|LLEN h", "$1|3|*2|$1|f|$1|3|-" + store.ErrorText(store.WrongType), 3},
		{"between other commands", "GET a|PING|GET b|ECHO x|GET a", "$1|1|+PONG|$1|2|$1|x|$1|1", 3},
		{"behind a write to the partition", "INCR a|GET a|GET {a}x", ":2|$1|2|$-1", 0},
		{"behind a write to another partition", "INCR a|GET b", ":2|$1|2", 0},
		{"the same, for a cluster library", "CLIENT CAPA redirect|ASKING|INCR a|GET b", "+OK|+OK|:2|$1|2", 1},
		{"before a write", "GET a|INCR a", "$1|1|:2", 1},
		{"behind a write to several partitions", "DEL a b|GET a|GET b", ":2|$-1|$-1", 0},
		{"behind a transaction", "MULTI|GET a|INCR a|EXEC|GET a", "+OK|+QUEUED|+QUEUED|*2|$1|1|:2|$1|2", 0},
		{"several partitions", "MGET a b", "*2|$1|1|$1|2", 0},
		{"long value", "GET long", fmt.Sprintf("$%d|%s", len(long), long), 0},
		{"invalid", "GET|GETRANGE a x 1", "-ERR wrong number of arguments for 'get' command|-ERR value is not an integer or out of range", 0},
		{"skipped reply", "CLIENT REPLY SKIP|GET a|GET b", "$1|2", 0},
		{"replies off", "CLIENT REPLY OFF|GET a|INCR b|CLIENT REPLY ON|GET b", "+OK|$1|3", 0},
		{"before QUIT", "GET a|QUIT|GET b", "$1|1|+OK", 1},
		{"before a protocol error", "GET a|*x", "$1|1|-ERR Protocol error: invalid multibulk length", 1},
		{"redirected", "CLIENT CAPA redirect|GET a|GET b|ASKING|GET a|GET a",
			"+OK|-MOVED 15495 10.0.0.3:7000|$1|2|+OK|$1|1|-MOVED 15495 10.0.0.3:7000", 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			s, address := startLeased(t, Config{}, nil)
			servertest.Exchange(t, address, "SET a 1\r\nSET b 2\r\nHSET h f 3\r\nSET long "+long+"\r\n")
			lines := func(text string) string { return strings.ReplaceAll(text, "|", "\r\n") + "\r\n" }
			if got := servertest.Exchange(t, address, lines(test.commands)); got != lines(test.want) {
				t.Errorf("got %.200q, want %.200q", got, lines(test.want))
			}
			if got := s.Stats().DirectReads; got != test.direct {
				t.Errorf("%d direct reads, want %d", got, test.direct)
			}
		})
	}
}

func TestReadsOfADatabaseAreDirectInOnePartition(t *testing.T) {
	replies := func(commands string, declines bool) (string, uint64) {
		l := newLeased(t, func(int64) bool { return declines })
		l.nodes.Owners, l.nodes.Leaders = l.nodes.Owners[:1], l.nodes.Leaders[:1]
		s, address := start(t, Config{Store: l, ReadDirect: l.readDirect})
		fill := "MSET"
		for i := range 2 * maxDirectKeys {
			fill += fmt.Sprintf(" k%d v", i)
		}
		servertest.Exchange(t, address, fill+"\r\nSELECT 1\r\nSET only v\r\n")
		return servertest.Exchange(t, address, strings.ReplaceAll(commands+"|", "|", "\r\n")), s.Stats().DirectReads
	}
	for commands, wantDirect := range map[string]uint64{
		"DBSIZE|KEYS k11*|SCAN 0|SCAN 0 MATCH *99|SCAN 0 TYPE hash": 5,
		"SELECT 1|RANDOMKEY|DBSIZE|SELECT 2|RANDOMKEY":              3,
		"KEYS *|SCAN 0 COUNT 1000|SCAN x|SCAN 0 COUNT 0":            0,
		"SET new v|DBSIZE":     0,
		"MULTI|DBSIZE|DISCARD": 0,
	} {
		got, direct := replies(commands, false)
		if want, _ := replies(commands, true); got != want || direct != wantDirect {
			t.Errorf("%s: got %.200q with %d direct reads, want %.200q with %d", commands, got, direct, want, wantDirect)
		}
	}
}

func TestDirectReadsNeedALogin(t *testing.T) {
	_, address := startLeased(t, Config{Password: func([]byte) bool { return false }}, nil)
	if got := servertest.Exchange(t, address, "GET a\r\n"); got != "-"+noLogin+"\r\n" {
		t.Errorf("got %q", got)
	}
}

// The store declines direct reads at every position of a pipeline, as it does when it is busy or has no lease.
func TestPipelineKeepsItsOrderWhenDirectReadsAreDeclined(t *testing.T) {
	s, address := startLeased(t, Config{MaxInFlight: 8}, func(nth int64) bool { return nth%23 < 2 })
	client := servertest.Dial(t, address)
	var counts [8]int
	sent := 0
	for round := range 100 {
		var commands, want []string
		for i := range 20 {
			key := (round + i*i/3) % len(counts)
			if (round+i)%17 == 0 || counts[key] == 0 {
				counts[key]++
				commands, want = append(commands, fmt.Sprint("INCR k", key)), append(want, fmt.Sprintf(":%d\r\n", counts[key]))
			}
			value := fmt.Sprint(counts[key])
			commands, want = append(commands, fmt.Sprint("GET k", key)), append(want, fmt.Sprintf("$%d\r\n%s\r\n", len(value), value))
		}
		got := []string{client.DoInline(strings.Join(commands, "\r\n"))}
		for len(got) < len(want) {
			got = append(got, client.ReceiveRaw())
		}
		sent += len(commands)
		if !slices.Equal(got, want) {
			t.Fatalf("%q\nare answered %q\nwant         %q", commands, got, want)
		}
	}
	if stats := s.Stats(); stats.DirectReads < 100 || stats.Commands != uint64(sent) {
		t.Errorf("the statistics are %+v after %d commands", stats, sent)
	}
}

func TestDirectReadsAreCounted(t *testing.T) {
	var timed atomic.Int64
	_, address := startLeased(t, Config{OnDirectRead: func(time.Duration) { timed.Add(1) }}, nil)
	servertest.Exchange(t, address, "SET a 1\r\n")
	client := servertest.Dial(t, address)
	client.Expect("CONFIG RESETSTAT", "+OK\r\n")
	client.Expect("GET a\r\nMGET a {a}x {a}y", "$1\r\n1\r\n")
	client.ReceiveRaw()
	if list := servertest.Exchange(t, address, "CLIENT LIST\r\n"); !strings.Contains(list, "cmd=mget") {
		t.Errorf("CLIENT LIST lacks the last command: %q", list)
	}
	info := client.DoInline("INFO stats")
	for _, want := range []string{"total_direct_reads:2\r", "keyspace_hits:2\r", "keyspace_misses:2\r"} {
		if !strings.Contains(info, want) {
			t.Errorf("INFO lacks %q: %q", want, info)
		}
	}
	if timed.Load() != 1 {
		t.Errorf("%d reads of one batch were timed", timed.Load())
	}
}

// The replies do not fit into the socket buffer, so the rest goes through the connection's writer and its backlog.
func TestDirectReadsOfAClientThatReadsLate(t *testing.T) {
	const reads = 3000
	value := strings.Repeat("v", 8<<10)
	var commands, want strings.Builder
	for i := range reads {
		fmt.Fprintf(&commands, "GETRANGE a %d -1\r\n", i)
		fmt.Fprintf(&want, "$%d\r\n%s\r\n", len(value)-i, value[i:])
	}
	s, address := startLeased(t, Config{}, nil)
	servertest.Exchange(t, address, "SET a "+value+"\r\n")
	socket := servertest.Dial(t, address)
	socket.SendRaw(commands.String())
	for deadline := time.Now().Add(time.Minute); s.Stats().DirectReads < reads; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("only %d reads were answered", s.Stats().DirectReads)
		}
	}
	got := make([]byte, want.Len())
	if _, err := io.ReadFull(socket, got); err != nil || string(got) != want.String() {
		t.Errorf("the replies are wrong or out of order: %v", err)
	}
}

func TestUnreadDirectRepliesAreLimited(t *testing.T) {
	s, address := startLeased(t, Config{MaxUnreadBytes: 1 << 20, MemoryTimeout: 10 * time.Millisecond}, nil)
	servertest.Exchange(t, address, "SET a "+strings.Repeat("v", 8<<10)+"\r\n")
	// These 28 MiB of commands exceed the socket buffers, so the write ends only if the server discards them.
	const reads = 4 << 20
	servertest.Dial(t, address).SendRaw(strings.Repeat("GET a\r\n", reads))
	if n := s.Stats().DirectReads; n == 0 || n > 10_000 {
		t.Errorf("%d reads were answered for a client that takes no replies", n)
	}
}
