package archive

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A source is a partition that writes one key with each entry.
type source struct {
	t       testing.TB
	store   *store.Store
	index   raft.Index
	tag     uint32 // of its next generations
	cluster uint64
}

func newSource(t testing.TB) *source {
	return &source{t: t, store: store.New(), tag: 0xabc, cluster: 7}
}

func (s *source) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// put applies an entry that writes the key "k" followed by its stamp, and returns its page.
func (s *source) put(stamp raft.Stamp) *message.LogPage {
	s.index++
	data := store.Command{
		Session: store.Session{ID: 1, Born: 1, Serial: uint64(s.index), Acked: uint64(s.index - 1)},
		Ops:     []store.Op{{Kind: store.Put, Key: fmt.Append(nil, "k", uint64(stamp)), Value: []byte("v")}},
	}.AppendTo(nil)
	s.store.Apply(uint64(stamp), data)
	return &message.LogPage{
		Entries: []raft.Entry{{Index: s.index, Term: 1, Stamp: stamp, Kind: raft.Command, Data: data}},
		Hash:    s.store.Hash(), Notes: store.Flushes{Complete: true}.AppendTo(nil),
	}
}

// base starts a generation with a snapshot, whose checkpoint is at a stamp.
func (s *source) base(dir Directory, number uint32, stamp raft.Stamp) *writer {
	w := &writer{
		files: dir, segmentBytes: 1 << 20, id: segmentID{generationID: generationID{number, s.tag}},
		header: header{cluster: s.cluster, name: "test", created: TimeOf(stamp)},
	}
	s.put(stamp)
	s.check(w.addMetadata(stamp, fmt.Append(nil, "users at ", uint64(stamp))))
	s.check(w.Begin(0, s.index))
	snapshot := s.store.Snapshot()
	defer snapshot.Close()
	for more := true; more; {
		var piece []byte
		piece, more = snapshot.Next(1 << 10)
		s.check(w.Piece(0, piece))
	}
	s.check(w.addCheckpoint(checkpoint{cut: stamp, confirmed: stamp, level: 1, oldest: 1}))
	s.check(w.completeSegment())
	return w
}

// follow adds an entry and a checkpoint for each stamp.
func (s *source) follow(w *writer, stamps ...raft.Stamp) {
	for _, stamp := range stamps {
		page := s.put(stamp)
		s.check(w.Page(0, page, page.AppendTo(nil)))
		s.check(w.addCheckpoint(checkpoint{cut: stamp, confirmed: stamp + 2, level: 1, oldest: 1}))
	}
}

// The files of the sample archive.
const (
	firstBase  = "000001-00000abc-000001.seg"
	firstLog   = "000001-00000abc-000002.seg"
	firstEnd   = "000001-00000abc-000003.seg"
	secondBase = "000002-00000abc-000001.seg"
	secondLog  = "000002-00000abc-000002.open"
)

// writeSample writes an archive with the ranges 10 to 42 and 60 to 82. There is an entry at every multiple of ten.
func writeSample(t testing.TB) Directory {
	dir, s := Directory(t.TempDir()), newSource(t)
	w := s.base(dir, 1, 10)
	s.follow(w, 20, 30)
	s.check(w.completeSegment())
	s.check(w.addMetadata(35, []byte("users at 35")))
	s.follow(w, 40)
	s.check(w.end(missed))
	s.put(50)
	w = s.base(dir, 2, 60)
	s.follow(w, 70, 80)
	w.close()
	return dir
}

func mustOpen(t testing.TB, files Files) *Archive {
	t.Helper()
	a, err := Open(files)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func emptyStore(int) *store.Store { return store.New() }

// keysAt returns the sorted keys of a moment, and its metadata.
func keysAt(a *Archive, at raft.Stamp) (keys, metadata string, err error) {
	m, err := a.At(at, nil)
	if err != nil {
		return "", "", err
	}
	defer m.Close()
	var all []string
	err = m.Cut.Replay(m, emptyStore, func(_ int, s *store.Store) error {
		for item := range s.Items() {
			all = append(all, item.Key)
		}
		return nil
	})
	slices.Sort(all)
	return strings.Join(all, " "), string(m.Metadata), err
}

func describeRanges(a *Archive) string {
	var parts []string
	for _, r := range a.Ranges() {
		parts = append(parts, fmt.Sprintf("%d-%d", r.From, r.To))
	}
	return strings.Join(parts, " ")
}

// edit replaces the content of a file, and returns the previous content.
func edit(t testing.TB, dir Directory, name string, change func([]byte) []byte) []byte {
	t.Helper()
	content, err := os.ReadFile(dir.path(name))
	if err == nil {
		err = os.WriteFile(dir.path(name), change(slices.Clone(content)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return content
}
