package resp

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// untilRead writes the whole request before it reads any reply, as many programs do.
func untilRead(t *testing.T, address, request string) string {
	t.Helper()
	socket := servertest.Dial(t, address)
	socket.SendRaw(request)
	if err := socket.CloseWrite(); err != nil {
		t.Error(err)
	}
	return socket.ReceiveRest()
}

// Both the commands and the replies exceed the socket buffers.
func TestClientMayWriteAWholePipelineBeforeReading(t *testing.T) {
	f := newFake()
	f.late = shuffled
	s, address := start(t, Config{Store: f})
	value := strings.Repeat("v", 2000)
	const pairs = 5_000
	set := servertest.Encode("SET", "k", value)
	got := untilRead(t, address, strings.Repeat(set+"GET k\r\n", pairs)+"QUIT\r\n")
	want := strings.Repeat("+OK\r\n$2000\r\n"+value+"\r\n", pairs) + "+OK\r\n"
	if got != want {
		t.Errorf("%d bytes, want %d", len(got), len(want))
	}
	mustRestore(t, s)
}

func TestLongValuesAndBarriersWorkWithUnreadReplies(t *testing.T) {
	_, address := start(t, Config{})
	value := strings.Repeat("v", 8<<20)
	append8 := servertest.Encode("APPEND", "k", value)
	got := untilRead(t, address, append8+append8+"GET k\r\nDBSIZE\r\n"+append8+"DEL k\r\nDBSIZE\r\n"+append8)
	want := fmt.Sprintf(":%d\r\n:%d\r\n$%d\r\n%s\r\n:1\r\n:%d\r\n:1\r\n:0\r\n:%d\r\n",
		len(value), 2*len(value), 2*len(value), value+value, 3*len(value), len(value))
	if got != want {
		t.Errorf("%d bytes, want %d", len(got), len(want))
	}
}

// After a client has caught up with its unread replies, its connection works normally and may fall behind again.
func TestClientMayFallBehindRepeatedly(t *testing.T) {
	_, address := start(t, Config{})
	value := strings.Repeat("v", 100_000)
	socket := servertest.Dial(t, address)
	request := servertest.Encode("SET", "k", value) + "GET k\r\n"
	reply := []byte(fmt.Sprintf("+OK\r\n$%d\r\n%s\r\n", len(value), value))
	got := make([]byte, len(reply))
	for range 2 {
		for range 120 {
			socket.SendRaw(request)
		}
		for i := range 120 {
			if _, err := io.ReadFull(socket, got); err != nil || !bytes.Equal(got, reply) {
				t.Fatalf("reply %d is wrong; %v", i, err)
			}
		}
	}
}

// A client that does not read gets the replies that fit into the limit, and then an error that explains the disconnect.
func TestTooManyUnreadRepliesCloseTheConnectionWithAnError(t *testing.T) {
	for name, c := range map[string]Config{
		"of one": {MaxInFlightBytes: 4 << 20, MaxUnreadBytes: 8 << 20, MemoryTimeout: 100 * time.Millisecond},
		"of all": {MaxInFlightBytes: 4 << 20, MaxTotalUnreadBytes: 8 << 20, MemoryTimeout: 100 * time.Millisecond},
	} {
		f := newFake()
		c.Store = f
		s, address := start(t, c)
		value := strings.Repeat("v", 100_000)
		set := servertest.Encode("SET", "k", value)
		got := untilRead(t, address, strings.Repeat(set+"GET k\r\n", 300))
		_, last, _ := strings.Cut(got, "\r\n-ERR ")
		if !strings.HasPrefix(last, "closing the connection because too many replies are unread") || strings.Count(last, "\r\n") != 1 {
			t.Errorf("%s: %d bytes, and in the end %.100q", name, len(got), last)
		}
		if n := f.opsSoFar(); n == 600 {
			t.Errorf("%s: all commands were run", name)
		}
		mustRestore(t, s)
	}
}

// A client that reads slowly gets backpressure and is not disconnected.
func TestSlowReaderIsNotDisconnected(t *testing.T) {
	_, address := start(t, Config{MaxUnreadBytes: 4 << 20})
	value := strings.Repeat("v", 1_000_000)
	socket := servertest.Dial(t, address)
	set := servertest.Encode("SET", "k", value)
	go func() {
		_, _ = io.WriteString(socket, set+strings.Repeat("GET k\r\n", 60)+"QUIT\r\n")
	}()
	total, buf := 0, make([]byte, 1<<20)
	for {
		n, err := socket.Read(buf)
		total += n
		if err != nil {
			break
		}
		time.Sleep(2 * time.Millisecond)
	}
	if want := 5 + 60*(len(value)+len("$1000000\r\n\r\n")) + 5; total != want {
		t.Errorf("%d bytes, want %d", total, want)
	}
}

// Reading each reply takes much longer than the server's memory timeout.
func TestSlowReaderOfALongReplyIsNotDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake(), MaxInFlight: 1, MaxUnreadBytes: 1 << 20})
		defer s.Close()
		near, far := net.Pipe()
		s.accept(far, redisPort)
		const gets = 5
		value := strings.Repeat("v", 2<<20)
		set := servertest.Encode("SET", "k", value)
		go func() {
			_, _ = io.WriteString(near, set+strings.Repeat("GET k\r\n", gets)+"QUIT\r\n")
		}()
		var got bytes.Buffer
		for err := error(nil); err == nil; time.Sleep(time.Second) {
			_, err = io.CopyN(&got, near, 256<<10)
		}
		want := "+OK\r\n" + strings.Repeat(fmt.Sprintf("$%d\r\n%s\r\n", len(value), value), gets) + "+OK\r\n"
		if got.String() != want {
			t.Errorf("got %d bytes that end with %q, want %d bytes", got.Len(), got.Bytes()[got.Len()-200:], len(want))
		}
	})
}

// longValue returns bytes without a repeating pattern, so that a misplaced part is detected.
func longValue(size int) []byte {
	var block []byte // formatting every byte of the value would take seconds under the race detector
	for i := range 256 {
		block = fmt.Appendf(block, "%x ", i)
	}
	b := make([]byte, 0, size+2*len(block))
	for i := 0; len(b) < size; i++ {
		b = fmt.Appendf(b, "block %x: %s", i, block)
	}
	return b[:size]
}

// grow builds a value with appends.
func grow(ctx context.Context, t *testing.T, c redis.Cmdable, key string, value []byte) {
	t.Helper()
	for rest := value; len(rest) > 0; {
		n := min(len(rest), 5<<20)
		if err := c.Append(ctx, key, string(rest[:n])).Err(); err != nil {
			t.Fatal(err)
		}
		rest = rest[n:]
	}
}

// useLong builds a long value and reads it with every command that returns a string.
func useLong(ctx context.Context, t *testing.T, c redis.Cmdable) {
	t.Helper()
	want := longValue(20 << 20)
	grow(ctx, t, c, "long", want)
	if n, err := c.StrLen(ctx, "long").Result(); n != int64(len(want)) || err != nil {
		t.Errorf("StrLen: %d, %v", n, err)
	}
	if got, err := c.Get(ctx, "long").Bytes(); !bytes.Equal(got, want) || err != nil {
		t.Errorf("Get: %d bytes, %v", len(got), err)
	}
	for _, r := range [][2]int64{{0, -1}, {1, 9 << 20}, {-10 << 20, -2}, {19 << 20, 1 << 40}, {9 << 20, 9 << 20}} {
		got, err := c.GetRange(ctx, "long", r[0], r[1]).Result()
		from, to := r[0], min(r[1], int64(len(want))-1)
		if from < 0 {
			from += int64(len(want))
		}
		if to < 0 {
			to += int64(len(want))
		}
		if got != string(want[from:to+1]) || err != nil {
			t.Errorf("GetRange %d: %d bytes, %v", r, len(got), err)
		}
	}
	if n, err := c.SetRange(ctx, "long", 10<<20, "HERE").Result(); n != int64(len(want)) || err != nil {
		t.Errorf("SetRange: %d, %v", n, err)
	}
	if got, err := c.GetRange(ctx, "long", 10<<20-1, 10<<20+4).Result(); err != nil ||
		got != string(want[10<<20-1])+"HERE"+string(want[10<<20+4]) {
		t.Errorf("GetRange: %q, %v", got, err)
	}
	for at := int64(len(want)); at <= store.MaxLargeValueBytes+store.MaxPaddingBytes; at += store.MaxPaddingBytes {
		if err := c.SetRange(ctx, "long", at, "x").Err(); err != nil {
			t.Errorf("SetRange: %v", err)
		}
	}
	for name, err := range map[string]error{
		"MGet": c.MGet(ctx, "long", "{long}").Err(), "GetDel": c.GetDel(ctx, "long").Err(),
		"GetSet": c.GetSet(ctx, "long", "x").Err(),
	} {
		if err == nil || !strings.Contains(err.Error(), "the value exceeds the limit of 64 MiB") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if n, err := c.Del(ctx, "long").Result(); n != 1 || err != nil {
		t.Errorf("Del: %d, %v", n, err)
	}
}

func TestLongValuesAreReadWhole(t *testing.T) {
	if testing.Short() {
		t.Skip("short: reads very long values")
	}
	for protocol, level := range map[int]uint64{2: store.Level, 3: store.FirstLevel} {
		backend := newFakeAt(level)
		_, address := start(t, Config{Store: backend})
		useLong(t.Context(), t, goRedis(t, address, protocol))
	}
}

// At this feature level the server reads a long value in parts. It must not return parts of two different versions.
func TestReadOfALongValueFailsIfTheValueChanges(t *testing.T) {
	backend := newFakeAt(store.TypesLevel)
	_, address := start(t, Config{Store: backend})
	c := goRedis(t, address, 2)
	grow(t.Context(), t, c, "long", longValue(9<<20))
	ranges := 0
	backend.mu.Lock()
	backend.verdict = func(call *router.Call) error {
		if call.Ops[0].Kind != store.Range {
			return nil
		}
		if ranges++; ranges == 2 {
			backend.verdict = nil
			backend.run(&router.Call{Ops: []store.Op{{Kind: store.Overwrite, Key: []byte("long"), Value: []byte("x"), Long: true}}})
		}
		return nil
	}
	backend.mu.Unlock()
	got := servertest.Exchange(t, address, "GET long\r\nPING\r\n")
	want := "-ERR GET \"long\": the value is read in parts because it is large, and it changed during the read; nothing happened, so it may be tried again\r\n+PONG\r\n"
	if got != want {
		t.Errorf("%.200q", got)
	}
}

func TestFailureInTheMiddleOfALongValueReturnsAnError(t *testing.T) {
	backend := newFakeAt(store.TypesLevel)
	_, address := start(t, Config{Store: backend})
	grow(t.Context(), t, goRedis(t, address, 2), "long", longValue(9<<20))
	backend.mu.Lock()
	backend.verdict = failing(store.Range, router.Unavailable)
	backend.mu.Unlock()
	if got := servertest.Exchange(t, address, "GET long\r\n"); !strings.HasPrefix(got, "-CLUSTERDOWN ") {
		t.Errorf("%.200q", got)
	}
}

// Replies stay in order, and the replies after a long value are not lost.
func TestLongValuesInAPipeline(t *testing.T) {
	_, address := start(t, Config{})
	value := longValue(9 << 20)
	grow(t.Context(), t, goRedis(t, address, 2), "long", value)
	got := servertest.Exchange(t, address, "SET a 1\r\nGET long\r\nGET a\r\nCLIENT REPLY SKIP\r\nGET long\r\nGETRANGE long 0 0\r\n")
	want := fmt.Sprintf("+OK\r\n$%d\r\n%s\r\n$1\r\n1\r\n$1\r\n%s\r\n", len(value), value, value[:1])
	if got != want {
		t.Errorf("%d bytes, want %d", len(got), len(want))
	}
}

func TestUnreadLongValueReleasesItsMemory(t *testing.T) {
	f := newFake()
	_, other := start(t, Config{Store: f})
	grow(t.Context(), t, goRedis(t, other, 2), "long", longValue(20<<20))
	s, address := start(t, Config{Store: f})
	socket := servertest.Dial(t, address)
	socket.SendRaw("GET long\r\n")
	socket.ReceiveLine()
	socket.Close()
	if !untilClosed(s) {
		t.Fatal("the connection stays")
	}
	mustRestore(t, s)
}

func TestLongRepliesArriveComplete(t *testing.T) {
	f := newFake()
	f.late = shuffled
	_, address := start(t, Config{Store: f})
	value := strings.Repeat("v", 3<<20)
	request := servertest.Encode("SET", "k", value) + strings.Repeat("GET k\r\n", 5)
	want := "+OK\r\n" + strings.Repeat(fmt.Sprintf("$%d\r\n%s\r\n", len(value), value), 5)
	if got := servertest.Exchange(t, address, request); got != want {
		t.Errorf("%d bytes, want %d", len(got), len(want))
	}
}

func TestClientThatReadsNoRepliesIsHeldBack(t *testing.T) {
	f := newFake()
	s, address := start(t, Config{Store: f, MaxInFlight: 64, MemoryBudget: 512 << 20})
	servertest.Exchange(t, address, servertest.Encode("SET", "k", strings.Repeat("v", 1000000)))
	socket := servertest.Dial(t, address)
	for range 1000 {
		if _, err := io.WriteString(socket, "GET k\r\n"); err != nil {
			break
		}
	}
	if !eventually(func() bool {
		return slices.ContainsFunc(s.allClients(), func(c *conn) bool { return c.replies.backlog.full.Load() })
	}) {
		t.Error("the server still takes replies")
	}
	if calls := f.opsSoFar(); calls > 500 {
		t.Errorf("%d commands were run for a client that takes no replies", calls)
	}
}

func TestValueBeyondTheBudgetIsSentInParts(t *testing.T) {
	backend := newFakeAt(store.TypesLevel)
	_, unlimited := start(t, Config{Store: backend})
	value := longValue(9 << 20)
	grow(t.Context(), t, goRedis(t, unlimited, 2), "long", value)
	s, address := start(t, Config{Store: backend, MemoryBudget: tinyBudget})
	var most int64
	ranges, changesAt := 0, 0
	backend.mu.Lock()
	backend.verdict = func(call *router.Call) error {
		if call.Ops[0].Kind != store.Range {
			return nil
		}
		most = max(most, s.memory.pool.heldBytes())
		if ranges++; ranges == changesAt {
			backend.run(&router.Call{Ops: []store.Op{{Kind: store.Overwrite, Key: []byte("long"), Value: []byte("x"), Long: true}}})
		}
		return nil
	}
	backend.mu.Unlock()
	const request = "PING\r\nGET long\r\nPING\r\n"
	want := fmt.Sprintf("+PONG\r\n$%d\r\n%s\r\n+PONG\r\n", len(value), value)
	got := servertest.Exchange(t, address, request)
	backend.mu.Lock()
	if got != want || most > int64(s.memory.Command) {
		t.Errorf("%d of %d bytes have arrived, and %d were held", len(got), len(want), most)
	}
	changesAt = ranges + 3
	backend.mu.Unlock()
	if got := servertest.Exchange(t, address, request); len(got) >= len(value) || !strings.HasPrefix(want, got) {
		t.Errorf("%d bytes have arrived of a value that has changed, and they end with %q", len(got), got[max(len(got)-100, 0):])
	}
	mustRestore(t, s)
}
