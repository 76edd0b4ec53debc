package peer_test

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
)

// An unevictableTape has rules for eviction, and nothing to evict. It takes as much memory as its last command.
type unevictableTape struct {
	slowTape
	size int
}

func (m *unevictableTape) MemoryBytes() int             { return m.size }
func (*unevictableTape) Evictable() (int, uint64, bool) { return 0, 1, true }
func (*unevictableTape) ChooseVictims(int) []byte       { return nil }
func (*unevictableTape) TakeReads() []byte              { return nil }
func (*unevictableTape) AddReads([]byte)                {}
func (*unevictableTape) AddsData([]byte) bool           { return true }

func (m *unevictableTape) Apply(e raft.Entry) []byte {
	m.size = len(e.Data)
	return m.tape.Apply(e)
}

// The node lets writers wait until it knows how a replica's memory is divided, so that report must not be left out.
func TestEachReportOfMemoryIsDivided(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.MemoryStep = &unevictableTape{}, 10 }, 1)
	s.elect()
	s.work(50 * time.Millisecond)
	s.turn(command(1, "twelve bytes"), command(2, "seven b"))
	s.saved()
	var reports []any
	for _, sent := range s.take() {
		switch sent.Message.(type) {
		case peer.MemoryUse, peer.EvictableMemory:
			reports = append(reports, sent.Message)
		}
	}
	want := []any{peer.MemoryUse{Group: group, Bytes: 12}, peer.EvictableMemory{Group: group, Rules: 1, Fixed: 7}}
	if !slices.Equal(reports, want) {
		t.Errorf("the reports are %+v, want %+v", reports, want)
	}
}
