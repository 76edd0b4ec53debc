package bench

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/store"
)

// A keyWriter writes numbered keys in order, and wraps around after the last key.
type keyWriter struct {
	addresses  []string
	keys       int
	valueBytes int
	tls        *tls.Config
	next       int
	password   []byte
	database   int
	numbers    []int                   // the numbers of the keys; nil for 0 to keys-1
	command    func(number int) []byte // unless nil, it replaces the SET
}

// A keyWriter uses fillConnections connections, which each pipeline up to fillBatch writes.
const (
	fillBatch       = 128
	fillConnections = 4
)

// keyNumber returns the name of key number n.
func keyNumber(n int) []byte { return appendKey(nil, n) }

func appendKey(b []byte, n int) []byte { return strconv.AppendInt(append(b, "key:"...), int64(n), 10) }

// write writes the next n keys.
func (f *keyWriter) write(ctx context.Context, n int, progress func(int)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wait sync.WaitGroup
	var taken atomic.Int64
	errs := make([]error, fillConnections)
	for i := range errs {
		wait.Go(func() { errs[i] = f.drive(ctx, f.addresses[i%len(f.addresses)], &taken, n, progress) })
	}
	wait.Wait()
	f.next = (f.next + n) % f.keys
	return cmp.Or(errs...)
}

// drive runs one connection. It claims batches of keys from the shared counter taken, and writes them until all n keys
// are claimed.
func (f *keyWriter) drive(ctx context.Context, address string, taken *atomic.Int64, n int, progress func(int)) error {
	c, err := processes.DialAs(ctx, address, f.tls, f.password)
	if err != nil {
		return err
	}
	if f.database != 0 {
		if err := c.Do(commandOf("SELECT", strconv.Itoa(f.database)), 1); err != nil {
			return err
		}
	}
	value := randomValue(f.valueBytes)
	batch := max(1, min(fillBatch, mib/f.valueBytes))
	var commands, key []byte
	for first := int(taken.Add(int64(batch))) - batch; first < n; first = int(taken.Add(int64(batch))) - batch {
		count := min(batch, n-first)
		commands = commands[:0]
		for k := range count {
			number := (f.next + first + k) % f.keys
			if f.numbers != nil {
				number = f.numbers[number]
			}
			if f.command != nil {
				commands = append(commands, f.command(number)...)
				continue
			}
			key = appendKey(key[:0], number)
			commands = processes.AppendCommand(commands, []byte("SET"), key, value)
		}
		_ = c.SetDeadline(time.Now().Add(processes.ReplyTimeout)) // after an error, the write fails too
		if err := c.Do(commands, count); err != nil {
			return err
		}
		progress(count)
	}
	return nil
}

// A bulkWriter writes a large amount of data to one partition.
type bulkWriter struct {
	client *client.Client
	tag    string // the hash tag of all keys
	value  int    // bytes of a value, or of one append
	long   int    // bytes of a value that is built by appends; 0: values are set whole
	rate   int    // the limit in bytes per second; 0 means no limit
}

// bulkConcurrency is the number of writes in flight.
const bulkConcurrency = 32

// fill writes size bytes under new keys.
func (b bulkWriter) fill(ctx context.Context, size int64, progress func(int)) error {
	return b.write(ctx, size/int64(b.value), func(n int64, value []byte) store.Op {
		if b.long > 0 {
			key := fmt.Appendf(nil, "%slong:%d", b.tag, n/int64(b.long/b.value))
			return store.Op{Kind: store.Append, Key: key, Value: value, Long: true}
		}
		return store.Op{Kind: store.Put, Key: fmt.Appendf(nil, "%s%d", b.tag, n), Value: value}
	}, progress)
}

// more overwrites a few keys until ctx ends, and then returns nil.
func (b bulkWriter) more(ctx context.Context, progress func(int)) error {
	const keys, endless = 64, 1 << 40
	err := b.write(ctx, endless, func(n int64, value []byte) store.Op {
		return store.Op{Kind: store.Put, Key: fmt.Appendf(nil, "%smore:%d", b.tag, n%keys), Value: value}
	}, progress)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// write runs n operations, which op builds from a number and a value.
func (b bulkWriter) write(ctx context.Context, n int64, op func(int64, []byte) store.Op, progress func(int)) error {
	var wait sync.WaitGroup
	var taken atomic.Int64
	errs := make([]error, bulkConcurrency)
	began := time.Now()
	for i := range errs {
		wait.Go(func() {
			for number := taken.Add(1) - 1; number < n && errs[i] == nil; number = taken.Add(1) - 1 {
				b.wait(ctx, began, number)
				value := make([]byte, b.value)
				binary.PutVarint(value, number) // all values differ
				_, errs[i] = b.client.Do(ctx, op(number, value))
				progress(b.value)
			}
		})
	}
	wait.Wait()
	return errors.Join(errs...)
}

// wait sleeps until the rate limit permits the write with the given number.
func (b bulkWriter) wait(ctx context.Context, began time.Time, number int64) {
	if b.rate > 0 {
		due := float64(number) * float64(b.value) / float64(b.rate)
		sleep(ctx, time.Until(began.Add(time.Duration(due*float64(time.Second)))))
	}
}

// An openLoop sends each command when it is due, and measures its latency from that time. A pause of a server
// therefore shows in every command that it delayed, and not only in the command that was in flight.
type openLoop struct {
	addresses []string
	keys      [][]byte
	value     []byte
	interval  time.Duration // the pause between a connection's commands; zero means right after each reply
	tls       *tls.Config
	command   func(write bool) []byte // unless nil, it replaces SET and GET of the keys

	cancel context.CancelFunc
	wait   sync.WaitGroup
	mu     sync.Mutex
	taken  []sample
}

// A sample is one command of a steady load.
type sample struct {
	due    time.Time
	took   time.Duration
	write  bool
	failed bool
}

// start starts the given number of reading connections, and as many writing connections. They run until stop is called.
func (s *openLoop) start(ctx context.Context, connections int) {
	ctx, s.cancel = context.WithCancel(ctx)
	for i := range connections {
		s.wait.Go(func() { s.drive(ctx, 2*i, false) })
		s.wait.Go(func() { s.drive(ctx, 2*i+1, true) })
	}
}

func (s *openLoop) stop() {
	s.cancel()
	s.wait.Wait()
}

// drive runs one connection, and reconnects after each failure.
func (s *openLoop) drive(ctx context.Context, number int, write bool) {
	random := rand.New(rand.NewPCG(uint64(number), 0))
	due := time.Now().Add(time.Duration(random.Int64N(int64(s.interval) + 1)))
	var c *processes.Conn
	for ; ctx.Err() == nil; due = due.Add(s.interval) {
		if s.interval == 0 {
			due = time.Now()
		} else {
			sleep(ctx, time.Until(due))
		}
		if ctx.Err() != nil {
			break
		}
		var err error
		if c == nil {
			c, err = processes.Dial(ctx, s.addresses[number/2%len(s.addresses)], s.tls)
		}
		if err == nil {
			err = c.Do(s.nextCommand(random, write), 1)
		}
		if err == nil || ctx.Err() == nil {
			s.note(sample{due: due, took: time.Since(due), write: write, failed: err != nil})
		}
		if err != nil && c != nil {
			c.Close()
			c = nil
		}
	}
	if c != nil {
		c.Close()
	}
}

func (s *openLoop) nextCommand(random *rand.Rand, write bool) []byte {
	if s.command != nil {
		return s.command(write)
	}
	return setOrGet(s.keys[random.IntN(len(s.keys))], s.value, write)
}

// setOrGet encodes a SET of the value if write is true, and otherwise a GET.
func setOrGet(key, value []byte, write bool) []byte {
	if write {
		return processes.AppendCommand(nil, []byte("SET"), key, value)
	}
	return processes.AppendCommand(nil, []byte("GET"), key)
}

func (s *openLoop) note(taken sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken = append(s.taken, taken)
}

// A latency summarizes the reads or the writes of one phase.
type latency struct {
	Count  int     `json:"count"`
	Failed int     `json:"failed"`
	P50    float64 `json:"p50ms"`
	P99    float64 `json:"p99ms"`
	Max    float64 `json:"maxMs"`
}

// between summarizes the reads, or the writes, that were due between begin and end.
func (s *openLoop) between(begin, end time.Time, write bool) latency {
	s.mu.Lock()
	defer s.mu.Unlock()
	var l latency
	var took []time.Duration
	for _, t := range s.taken {
		switch {
		case t.write != write || t.due.Before(begin) || !t.due.Before(end):
		case t.failed:
			l.Failed++
		default:
			took = append(took, t.took)
		}
	}
	slices.Sort(took)
	l.Count, l.P50, l.P99, l.Max = len(took), quantile(took, 0.50), quantile(took, 0.99), quantile(took, 1)
	return l
}

// settle writes every key once, because reads of missing keys would be unrealistically cheap.
func (s *openLoop) settle(ctx context.Context) error {
	c, err := processes.Dial(ctx, s.addresses[0], s.tls)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, key := range s.keys {
		err = errors.Join(err, c.Do(setOrGet(key, s.value, true), 1))
	}
	return err
}
