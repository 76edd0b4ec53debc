package removals

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

const mostPartitions = 5

// A model is a cluster that knows which watched keys have been written.
type model struct {
	t          *testing.T
	random     *rand.Rand
	limit      int
	layout     ring.Layout
	sets       [mostPartitions]Set
	stamps     [mostPartitions]uint64 // of each partition's last entry
	knownSince [mostPartitions]uint64
	now        uint64
	present    map[string]uint64 // the versions of the keys
	watches    map[string]uint64
	written    map[string]bool // since the key's watch
}

func newModel(t *testing.T, seed uint64, limit int) *model {
	return &model{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), limit: limit, layout: ring.Layout{Count: 3},
		present: map[string]uint64{}, watches: map[string]uint64{}, written: map[string]bool{},
	}
}

func (m *model) nextStamp(partition int) uint64 {
	m.now++
	m.stamps[partition] = m.now
	return m.now
}

func (m *model) drawKey() string { return fmt.Sprintf("%c%d", 'a'+m.random.IntN(4), m.random.IntN(50)) }

// drawAnyKey also draws some long keys.
func (m *model) drawAnyKey() string {
	key := m.drawKey()
	if key[1:] == "7" {
		key += strings.Repeat("k", ring.MaxBoundBytes)
	}
	return key
}

// write removes a key that is present. Otherwise it creates the key, and often removes it at once.
func (m *model) write(key string) {
	p := m.layout.Locate([]byte(key))
	s, stamp := &m.sets[p], m.nextStamp(p)
	if m.present[key] == 0 {
		m.present[key], m.written[key] = stamp, true
		if m.random.IntN(2) == 0 {
			return
		}
	}
	expired := m.random.IntN(2) == 0
	s.Add(0, []byte(key), s.PresentAt([]byte(key), m.present[key], expired, &m.layout), m.limit)
	delete(m.present, key)
}

func (m *model) watch(key string) {
	if m.present[key] != 0 {
		return
	}
	m.watches[key], m.written[key] = m.stamps[m.layout.Locate([]byte(key))], false
}

func (m *model) aborts(key string) bool {
	p, since := m.layout.Locate([]byte(key)), m.watches[key]
	return m.present[key] != 0 || m.knownSince[p] > since || m.sets[p].WrittenSince(0, []byte(key), since, m.layout, 0)
}

// drawMove begins, continues or reverses a change of the count and the rules.
func (m *model) drawMove() Move {
	l := m.layout
	following := map[string]string{"": "b", "b": "c", "c": "d"}
	reversal := l.Changing() && (l.From != "" || m.random.IntN(5) == 0)
	if !l.Changing() {
		l.Next = 1 + m.random.IntN(mostPartitions)
		l.NextRules, _ = ring.NewRules(ring.Rule{Prefix: m.drawKey()[:1], Slot: uint16(m.random.IntN(ring.Slots))})
	}
	if reversal {
		l.From = following[l.From]
	} else {
		l.Until = following[l.Until]
	}
	if l.Until == "" {
		l = ring.Layout{Count: l.Next, Rules: l.NextRules}
	} else if l.From == l.Until {
		l = ring.Layout{Count: l.Count, Rules: l.Rules}
	}
	return Move{Before: m.layout, After: l, Reversal: reversal}
}

func (m *model) move() {
	move := m.drawMove()
	leaves := func(p int) func(Key) bool {
		return func(key Key) bool { return key.Locate(&move.After) != p }
	}
	var exports []Transfer
	for p := range max(move.Before.Span(), move.After.Span()) {
		export := m.sets[p].Export(p, leaves(p), nil, m.limit)
		export.Stamp, export.KnownSince = m.nextStamp(p), m.knownSince[p]
		exports = append(exports, m.send(export))
	}
	for p, t := range Distribute(move, exports) {
		m.nextStamp(p)
		m.sets[p].Import(m.send(t), leaves(p), m.limit)
		m.knownSince[p] = t.KnownSince
		if s := &m.sets[p]; !s.LoadRecent(s.EncodeRecent()) || len(s.recent) > capacity(m.limit) {
			m.t.Fatalf("partition %d cannot be loaded, or has too many bytes: %d", p, len(s.recent))
		}
	}
	m.layout = move.After
}

func (m *model) send(t Transfer) Transfer {
	decoded, ok := DecodeTransfer(t.AppendTo(nil))
	if !ok {
		m.t.Fatal("a transfer cannot be decoded")
	}
	return decoded
}

// play takes random steps. An abort may be needless unless exact is set.
func (m *model) play(steps, writesPerStep int, exact bool) {
	for range 100 {
		m.watch(m.drawAnyKey())
	}
	for step := range steps {
		m.move()
		m.watch(m.drawAnyKey())
		for range writesPerStep {
			m.write(m.drawAnyKey())
		}
		for key := range m.watches {
			if got, want := m.aborts(key), m.written[key]; got != want && (want || exact) {
				m.t.Fatalf("step %d under %v: the watch of %s aborts: %t, want %t", step, m.layout, key, got, want)
			}
		}
	}
}

func TestNoWriteIsMissed(t *testing.T) {
	for seed := range uint64(40) {
		newModel(t, seed, int(seed)*10).play(30, 8, false)
	}
	newModel(t, 0, 50).play(6*maxChanges, 1, false)
}

func TestAKeyThatMovesBeforeItsRemovalIsNotMissed(t *testing.T) {
	key, after := []byte("a"), ring.Layout{Count: 2}
	for _, expired := range []bool{false, true} {
		const watched, written, moved = 1, 2, 3
		var s Set
		s.history.addMove(Move{Before: ring.Layout{Count: 1}}, moved)
		s.Add(0, key, s.PresentAt(key, written, expired, &after), 0)
		if !s.WrittenSince(0, key, watched, after, 0) {
			t.Errorf("the write is missed; the key has expired: %t", expired)
		}
	}
}

// One partition has forgotten many removals, and the others have been idle since before them.
func TestRecentRemovalsAreExactAcrossMoves(t *testing.T) {
	for seed := range uint64(20) {
		m := newModel(t, seed, 4000)
		for i := range Buckets {
			m.write(fmt.Sprint("{busy}", i))
		}
		m.play(30, 4, true)
	}
}

func TestRemovalsAreExactUpToTheLimit(t *testing.T) {
	const limit, keyBytes = 64 << 10, 13
	const kept = limit / (19 + keyBytes)
	var s Set
	for version := uint64(1); version < 5*kept; version++ {
		key := fmt.Appendf(nil, "%0*d", keyBytes, version)
		if version > kept && s.WrittenSince(0, key, version-1-kept, ring.Layout{}, 0) {
			t.Fatalf("key %s counts as written", key)
		}
		s.Add(0, key, version, limit)
		if s.count < min(int(version), kept) {
			t.Fatalf("%d removals are left, want %d", s.count, kept)
		}
	}
}

func TestMemoryOf64Partitions(t *testing.T) {
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	for _, keyBytes := range []int{0, 50, 16 << 10} {
		before, sets, key := heap(), make([]Set, 64), []byte(strings.Repeat("k", keyBytes))
		for p := range sets {
			for version := range 3 * Limit(64) / (keyBytes + headerBytes) {
				sets[p].Add(0, key, uint64(version), Limit(64))
			}
		}
		if used := heap() - before; used > 11<<20+128<<10 {
			t.Errorf("keys of %d bytes take %d bytes, want 11 MiB", keyBytes, used)
		}
		runtime.KeepAlive(sets)
	}
}

func FuzzDecode(f *testing.F) {
	var s Set
	s.Add(1, []byte("key"), 7, PartitionBytes)
	s.history.addMove(Move{Before: ring.Layout{Count: 2}}, 9)
	always := func(Key) bool { return true }
	f.Add(s.EncodeRecent())
	f.Add(s.Export(1, always, []uint64{3}, PartitionBytes).AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		var first, second Set
		if !first.LoadRecent(b) {
			return
		}
		if encoded := first.EncodeRecent(); !second.LoadRecent(encoded) || !bytes.Equal(second.EncodeRecent(), encoded) {
			t.Fatal("the set has changed in a snapshot")
		}
		first.Add(0, nil, 1, 30)
		if transfer, ok := DecodeTransfer(b); ok {
			transfer.trim(60)
			first.Import(transfer, always, 30)
		}
		first.WrittenSince(1, []byte("key"), 1, ring.Layout{Count: 3}, 0)
	})
}
