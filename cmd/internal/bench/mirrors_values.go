package bench

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// The prefixes of the keys of [Mirrors].
const (
	busyPrefix  = "key:"
	quietPrefix = "quiet:"
)

func keyNames(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, prefix+strconv.Itoa(i))
	}
	return names
}

// A versioned value is the padding, with its key's number and a version in the first headerBytes.
var padding = randomValue(256)

const headerBytes = 16

func versionedValue(key int, version uint64) []byte {
	value := slices.Clone(padding)
	binary.LittleEndian.PutUint64(value, uint64(key))
	binary.LittleEndian.PutUint64(value[8:], version)
	return value
}

// versions holds the highest version of each key that a caller has read or written.
type versions []uint64

// check accepts a value if it belongs to the key, and is no older than the last.
func (v versions) check(key int, value []byte) error {
	if len(value) != len(padding) || binary.LittleEndian.Uint64(value) != uint64(key) || !bytes.Equal(value[headerBytes:], padding[headerBytes:]) {
		return fmt.Errorf("key number %d has the value %.32q of %d bytes, which was not written to it", key, string(value), len(value))
	}
	version := binary.LittleEndian.Uint64(value[8:])
	if version < v[key] {
		return fmt.Errorf("key number %d has version %d instead of at least %d", key, version, v[key])
	}
	v[key] = version
	return nil
}

// awaitValues reads each key until it has at least the given version. With nil, it reads each key once.
func awaitValues(ctx context.Context, s Store, keys []string, want versions) error {
	seen, end := make(versions, len(keys)), time.Now().Add(processes.ReplyTimeout)
	for n := 0; n < len(keys); {
		value, err := s.Get(ctx, keys[n])
		if err == nil {
			err = seen.check(n, value)
		}
		switch {
		case err != nil:
			return err
		case want == nil || seen[n] >= want[n]:
			n++
		case time.Now().After(end):
			return fmt.Errorf("%s still has version %d instead of %d after %v", keys[n], seen[n], want[n], processes.ReplyTimeout)
		default:
			sleep(ctx, time.Millisecond)
		}
	}
	return nil
}

// fillVersioned writes version zero to the keys of both prefixes.
func fillVersioned(ctx context.Context, s side, keys int) error {
	ctx, disconnect := context.WithTimeout(ctx, longestPhase)
	defer disconnect()
	stores, err := s.connectLibrary(ctx, workload{Connections: min(keys, fillBatch), Keys: keys})
	if err != nil {
		return err
	}
	names := slices.Concat(keyNames(busyPrefix, keys), keyNames(quietPrefix, keys))
	_, err = closedLoop{callers: len(stores), exchange: func(caller int) (err error) {
		for n := caller; n < len(names) && err == nil; n += len(stores) {
			err = stores[caller].Put(ctx, names[n], versionedValue(n%keys, 0))
		}
		return err
	}}.runFor(0)
	return err
}

// pace returns a [closedLoop.prepare] that spreads the callers' exchanges evenly from now on, or nil if the rate is zero. A caller that
// is late catches up.
func pace(ctx context.Context, callers, perSecond int) func(caller int) error {
	if perSecond == 0 {
		return nil
	}
	began, done := time.Now(), make([]int, callers)
	return func(caller int) error {
		due := time.Duration(done[caller]*callers+caller) * time.Second / time.Duration(perSecond)
		done[caller]++
		sleep(ctx, due-time.Since(began))
		return nil
	}
}

// A versionWriter overwrites the keys of busyPrefix in turn. Each key belongs to one caller, so its versions only rise.
type versionWriter struct {
	store        Store
	keys         []string
	next         []int // each caller's next key
	rate         int
	first        uint64
	written      versions
	acknowledged func(key int, version uint64) // may be nil
}

// dialWriter returns a writer whose versions are above first. If the rate is not zero, it chooses the number of callers itself: a
// caller writes every 100 ms, so that a shorter stall delays every write that is due.
func dialWriter(ctx context.Context, cluster *processes.Cluster, keys, callers, rate int, first uint64) (*versionWriter, error) {
	stores, err := connectGoClient(ctx, InstanceConfig{Callers: 1, cluster: cluster})
	if err != nil {
		return nil, err
	}
	if rate > 0 {
		callers = max(rate/10, 1)
	}
	w := &versionWriter{store: stores[0], keys: keyNames(busyPrefix, keys), rate: rate, first: first, written: make(versions, keys)}
	for caller := range min(callers, keys) {
		w.next = append(w.next, caller)
	}
	return w, nil
}

// loop returns a loop that has to run at once.
func (w *versionWriter) loop(ctx context.Context) closedLoop {
	return closedLoop{callers: len(w.next), prepare: pace(ctx, len(w.next), w.rate), exchange: func(caller int) error {
		n := w.next[caller]
		w.next[caller] += len(w.next)
		if w.next[caller] >= len(w.keys) {
			w.next[caller] = caller
		}
		w.written[n] = max(w.written[n], w.first) + 1
		err := w.store.Put(ctx, w.keys[n], versionedValue(n, w.written[n]))
		if err == nil && w.acknowledged != nil {
			w.acknowledged(n, w.written[n])
		}
		return err
	}}
}
