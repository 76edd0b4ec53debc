package importer

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A link is the replication connection to a shard. It receives a snapshot and then the stream of commands, which it
// queues for a follower. Offsets count the bytes of that stream.
type link struct {
	shard   *shard
	applied atomic.Int64  // the offset up to which the cluster has the writes; negative while the snapshot loads
	ready   chan struct{} // signals that there is something to take
	taken   chan struct{} // signals that the queue was taken

	// detached keeps the link disconnected. See detach.go.
	detached atomic.Bool
	// ack is the only acknowledgement that the link ever sends.
	ack []byte

	// Only the receiving goroutine uses these fields. They are the offset and the selected database at the end of the
	// last complete unit.
	received int64
	db       int

	mu      sync.Mutex
	conn    *conn
	history string // the replication ID
	queue   []unit
	queued  int   // the weight of the queue
	err     error // why nothing more will arrive
}

// A unit is a command or a transaction of the stream. It may have no commands that change data.
type unit struct {
	commands []command
	end      int64 // the offset after it
}

// maxQueued limits the weight of a link's queue, and so of the commands that are applied together. A command weighs its
// bytes plus commandWeight.
const maxQueued, commandWeight = 4 << 20, 512

const ackInterval = 100 * time.Millisecond

// A lostPosition means that the source cannot continue its stream, and offers a new snapshot instead.
type lostPosition struct {
	// overrun says that the source has the same history but has written more than its backlog holds.
	overrun bool
}

func (e *lostPosition) Error() string {
	if e.overrun {
		return "the replication connection broke, and Redis has written more since then than its backlog holds; " +
			"raise its repl-backlog-size and its client-output-buffer-limit for replicas"
	}
	return "Redis cannot continue the replication, because it was restarted or replaced, has got a new master in a failover, " +
		"or has dropped its backlog; all later writes are missing"
}

// openLink asks a shard for a snapshot, given a recent offset of the shard. The error is a [*refusal] if the shard does
// not allow replication.
func openLink(ctx context.Context, s *shard, offset int64) (*link, error) {
	l := &link{shard: s, ack: emptyAck(offset), ready: make(chan struct{}, 1), taken: make(chan struct{}, 1)}
	l.applied.Store(-1)
	c, answer, err := l.psync(ctx, "?", -1)
	if err != nil {
		return nil, err
	}
	if len(answer) == 3 && answer[0] == "FULLRESYNC" {
		if l.received, err = strconv.ParseInt(answer[2], 10, 64); err == nil {
			l.conn, l.history = c, answer[1]
			return l, nil
		}
	}
	c.close()
	return nil, &refusal{"PSYNC", strings.Join(answer, " ")}
}

// emptyAck returns an acknowledgement that keeps a replica connected but confirms no write, so that WAIT does not count
// the import. FAILOVER promotes a replica that has acknowledged exactly the master's offset, so the acknowledged offset
// must be one that the master will never have. That is 0, or for an unused master, 1, which is inside its first command.
func emptyAck(masterOffset int64) []byte {
	if masterOffset == 0 {
		return appendCommand(nil, "REPLCONF", "ACK", "1")
	}
	return appendCommand(nil, "REPLCONF", "ACK", "0")
}

// noPort is the port that the import announces. Sentinel ignores a replica whose port is out of range, whereas it would
// remember the default of 0 as a dead replica for ever.
const noPort = "65536"

// psync connects as a replica and returns the words of the answer.
func (l *link) psync(ctx context.Context, history string, offset int64) (c *conn, answer []string, err error) {
	if c, err = l.shard.dial(ctx); err != nil {
		return nil, nil, err
	}
	_, err = c.do("REPLCONF", "capa", "eof", "capa", "psync2")
	// The source may refuse these options. Only Valkey knows the option version, without which Valkey 9 cannot send
	// hash fields that expire.
	for _, option := range [][2]string{{"listening-port", noPort}, {"version", "9.0.0"}} {
		if err != nil {
			break
		}
		if _, err = c.do("REPLCONF", option[0], option[1]); isRefused(err) {
			err = nil
		}
	}
	if err == nil {
		// Until its first acknowledgement, a replica has the offset 0, which is also the offset of an unused master.
		request := appendCommand(nil, "PSYNC", history, strconv.FormatInt(offset, 10))
		err = c.send(append(request, l.ack...))
	}
	var v reply.Value
	if err == nil {
		skipNewlines(c.in)
		v, err = c.receive("PSYNC")
	}
	if err != nil {
		c.close()
		return nil, nil, err
	}
	return c, strings.Fields(string(v.Text)), nil
}

// skipNewlines drops what a master sends to keep the connection alive while it prepares a snapshot.
func skipNewlines(in *bufio.Reader) {
	for b, err := in.Peek(1); err == nil && b[0] == '\n'; b, err = in.Peek(1) {
		_, _ = in.Discard(1) // it is buffered
	}
}

// markBytes is the length of the random text that ends a snapshot of unknown size.
const markBytes = 40

// snapshot waits for the snapshot and returns it, with its size or -1. It must be read to its end.
func (l *link) snapshot() (r io.Reader, size int64, err error) {
	in := l.conn.in
	skipNewlines(in)
	line, err := in.ReadSlice('\n')
	if err != nil {
		return nil, 0, fmt.Errorf("the connection ended before Redis sent its snapshot; its log names the cause: %w", err)
	}
	line = bytes.TrimSpace(line)
	if mark, diskless := bytes.CutPrefix(line, []byte("$EOF:")); diskless && len(mark) == markBytes {
		return &markedReader{in: in, mark: bytes.Clone(mark)}, -1, nil
	}
	if size, ok := redis.ParseInt(bytes.TrimPrefix(line, []byte("$"))); ok && size >= 0 {
		return io.LimitReader(in, size), size, nil
	}
	return nil, 0, fmt.Errorf("in place of its snapshot, Redis sent %.200q", line)
}

// A markedReader reads up to a mark, and consumes the mark but nothing after it.
type markedReader struct {
	in   *bufio.Reader
	mark []byte // nil after the end
}

func (r *markedReader) Read(b []byte) (int, error) {
	if r.mark == nil {
		return 0, io.EOF
	}
	if _, err := r.in.Peek(markBytes); err == io.EOF {
		return 0, io.ErrUnexpectedEOF
	} else if err != nil {
		return 0, err
	}
	window, _ := r.in.Peek(min(r.in.Buffered(), len(b)+markBytes))
	before := bytes.Index(window, r.mark)
	switch {
	case before == 0:
		r.mark = nil
		_, _ = r.in.Discard(markBytes) // it is buffered
		return 0, io.EOF
	case before < 0:
		before = len(window) - markBytes + 1 // the rest may be the beginning of the mark
	}
	return r.in.Read(b[:min(before, len(b))])
}

// acknowledge keeps the connection alive until ctx ends. After a diskless transfer, the source also waits for an
// acknowledgement before it begins the stream.
func (l *link) acknowledge(ctx context.Context) {
	for sleep(ctx, ackInterval) {
		c, _ := l.current()
		_ = c.send(l.ack) // the receiver notices a broken connection
	}
}

// current returns the connection and the replication ID.
func (l *link) current() (*conn, string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn, l.history
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// receive queues the stream until ctx ends or the stream cannot be resumed within the timeout.
func (l *link) receive(ctx context.Context, timeout time.Duration, notify func(string, ...any)) {
	for {
		err := l.receiveUntilError(ctx)
		l.conn.close()
		if ctx.Err() == nil && !errors.Is(err, reply.ErrMalformed) {
			if !l.detached.Load() {
				notify("The replication connection to %v broke (%v). Reconnecting.", l.shard.source, err)
			}
			for l.detached.Load() && ctx.Err() == nil {
				sleep(ctx, pollInterval)
			}
			if err = persist(ctx, timeout, func() error { return l.resume(ctx) }); err == nil {
				notify("Replication from %v continues where it stopped.", l.conn.socket.RemoteAddr())
				continue
			}
		}
		l.mu.Lock()
		l.err = err
		l.mu.Unlock()
		signal(l.ready)
		return
	}
}

// persist repeats an attempt until it succeeds, fails for good, or has failed for as long as the timeout.
func persist(ctx context.Context, timeout time.Duration, attempt func() error) error {
	for end, pause := time.Now().Add(timeout), 20*time.Millisecond; ; pause = min(2*pause, time.Second) {
		if err := attempt(); err == nil || isFinal(err) || time.Now().After(end) || !sleep(ctx, pause) {
			return err
		}
	}
}

// resume asks for the stream from the end of the last whole unit.
func (l *link) resume(ctx context.Context) error {
	c, answer, err := l.psync(ctx, l.history, l.received+1)
	if err != nil {
		return err
	}
	if len(answer) == 0 || answer[0] != "CONTINUE" {
		c.close()
		return &lostPosition{overrun: len(answer) > 1 && answer[1] == l.history}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn = c
	if len(answer) > 1 {
		l.history = answer[1]
	}
	return nil
}

func (l *link) receiveUntilError(ctx context.Context) error {
	u, db, inTransaction := unit{end: l.received}, l.db, false
	for {
		args, size, err := readCommand(l.conn.in)
		if err != nil {
			return err
		}
		u.end += int64(size)
		switch string(args[0]) {
		case "multi":
			inTransaction = true
		case "exec":
			inTransaction = false
		case "select":
			n, ok := redis.ParseInt(args[len(args)-1])
			if db = int(n); !ok || db < 0 {
				return fmt.Errorf("%w: SELECT %.20q", reply.ErrMalformed, args[len(args)-1])
			}
		case "replconf": // a request for an acknowledgement
		default:
			u.commands = appendTranslated(u.commands, db, args)
		}
		if inTransaction {
			continue
		}
		if err := l.put(ctx, u, int(u.end-l.received)+len(u.commands)*commandWeight); err != nil {
			return err
		}
		l.received, l.db, u = u.end, db, unit{end: u.end}
	}
}

// readCommand returns the next command, with its name in lower case, and the length of its encoding.
func readCommand(in *bufio.Reader) (args [][]byte, size int, err error) {
	encoded, err := reply.ReadEncoded(in)
	if err != nil {
		return nil, 0, err
	}
	array, rest, _ := reply.First(encoded) // ReadEncoded has checked it
	if array.Kind != '*' || array.Len == 0 {
		return nil, 0, fmt.Errorf("%w: %.64q is not a command", reply.ErrMalformed, encoded)
	}
	args = make([][]byte, array.Len)
	for i := range args {
		var arg reply.Value
		if arg, rest, _ = reply.First(rest); arg.Kind != '$' || arg.Null {
			return nil, 0, fmt.Errorf("%w: %.64q is not a command", reply.ErrMalformed, encoded)
		}
		args[i] = arg.Text
	}
	args[0] = bytes.ToLower(args[0])
	return args, len(encoded), nil
}

// put queues a unit, and then waits while the queue is full.
func (l *link) put(ctx context.Context, u unit, weight int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue, l.queued = append(l.queue, u), l.queued+weight
	for signal(l.ready); l.queued >= maxQueued && ctx.Err() == nil; l.mu.Lock() {
		l.mu.Unlock()
		select {
		case <-l.taken:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// take empties the queue. An error means that these units are the last.
func (l *link) take() (units []unit, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	units, l.queue, l.queued = l.queue, nil, 0
	signal(l.taken)
	return units, l.err
}
