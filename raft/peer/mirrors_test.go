package peer_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A mirroredTape has one prefix for each letter. A command changes the prefix of its first letter. A query of two letters, the prefix
// and the user, is quiet.
type mirroredTape struct {
	slowTape
	quiet    []byte
	changed  []uint64
	hasLists bool
	sweeps   int
}

func (m *mirroredTape) Apply(e raft.Entry) []byte {
	if e.Kind == raft.Command && len(e.Data) > 0 {
		m.changed = append(m.changed, uint64(e.Data[0]))
	}
	return m.slowTape.Apply(e)
}

func (m *mirroredTape) ReadAt(query []byte, _ raft.Stamp) ([]byte, bool) {
	m.quiet, m.hasLists = query, true
	return nil, true
}

func (m *mirroredTape) QuietPrefix() (prefix, user uint64) {
	if len(m.quiet) != 2 {
		return 0, 0
	}
	return uint64(m.quiet[0]), uint64(m.quiet[1])
}

func (m *mirroredTape) TakeChangedPrefixes() (changed []uint64) {
	changed, m.changed = m.changed, nil
	return changed
}

func (m *mirroredTape) Mirrors() (status message.Mirrors) {
	if m.hasLists {
		status.Prefixes = 1
	}
	return status
}

func (m *mirroredTape) Effort() time.Duration        { return 0 }
func (m *mirroredTape) ExpectedPageBytes([]byte) int { return 0 }
func (m *mirroredTape) LimitMirrors(int)             {}
func (m *mirroredTape) SweepMirrors()                { m.sweeps++ }
func (m *mirroredTape) DropMirrors()                 { m.hasLists = false }

func leadMirrored(t *testing.T, voters ...raft.ID) (*stage, *mirroredTape) {
	m := &mirroredTape{}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = m }, voters...)
	s.elect()
	s.take()
	return s, m
}

func mirrorQuery(id, notify uint64, word string) message.Request {
	q := query(id, word)
	q.Notify = notify
	return q
}

func TestMirrorGetsOneNoticeAfterTheWritersReply(t *testing.T) {
	s, _ := leadMirrored(t, 1)
	s.exchange("1 Done 2 Done 3 Done 4 Done", mirrorQuery(1, 91, "au"), mirrorQuery(2, 91, "au"), mirrorQuery(3, 92, "bu"), query(4, "au"))
	s.exchange("5 Done a@2 6 Done c@3 91 Changed", command(5, "a"), command(6, "c"))
	s.exchange("7 Done a@4", command(7, "a"))
	s.exchange("8 Done", mirrorQuery(8, 92, "not quiet"))
	s.exchange("9 Done b@5", command(9, "b"))
}

func TestNoticeTakesTheRouteOfTheLastRead(t *testing.T) {
	s, _ := leadMirrored(t, 1)
	relayed := mirrorQuery(2, 91, "au")
	relayed.Client = &alice
	s.exchange("1 Done", mirrorQuery(1, 91, "au"), post{replica(2), relayed})
	s.turn(command(3, "a"))
	s.saved()
	var notices []actors.Ref
	for _, e := range s.take() {
		if r, is := e.Message.(message.Response); is && r.Outcome == message.Changed && r.ID == 91 && *r.Client == alice {
			notices = append(notices, e.To)
		}
	}
	if len(notices) != 1 || notices[0] != replica(2) {
		t.Errorf("the notices go to %v", notices)
	}
}

func TestIdleMirrorsAreForgotten(t *testing.T) {
	s, m := leadMirrored(t, 1)
	s.exchange("1 Done", mirrorQuery(1, 91, "au"))
	s.pass(25 * time.Second)
	if bytes := s.status().Mirrors.Bytes; bytes != 0 || m.sweeps != 2 {
		t.Errorf("registrations take %d bytes after %d sweeps", bytes, m.sweeps)
	}
}

func TestDeposedLeaderNotifiesItsMirrors(t *testing.T) {
	s, m := leadMirrored(t, 1, 2, 3)
	s.exchange("1 Done", mirrorQuery(1, 91, "au"))
	s.exchange("91 Changed", from(2, raft.Message{Kind: raft.Heartbeat, Term: 9, Round: 1}))
	if m.hasLists {
		t.Error("a follower keeps its lists")
	}
}

func TestUserLeavesRegistrationsForOthers(t *testing.T) {
	const limit = 64 << 10
	s, _ := leadMirrored(t, 1)
	s.turn(peer.LogLimits{Mirrors: limit})
	for id := range uint64(1000) {
		s.exchange("1 Done", mirrorQuery(1, 100+id, "au"))
	}
	s.exchange("2 Done", mirrorQuery(2, 91, "bv"))
	if bytes := s.status().Mirrors.Bytes; bytes > limit/2 || bytes < limit/4 {
		t.Errorf("registrations take %d bytes", bytes)
	}
	s.exchange("3 Done b@2 91 Changed", command(3, "b"))
	s.turn(command(4, "a"))
	s.saved()
	if notices, bytes := len(responses(s.take()))-1, s.status().Mirrors.Bytes; notices < 50 || bytes != 0 {
		t.Errorf("after %d notices, registrations take %d bytes", notices, bytes)
	}
}

func TestKeysExpireSoonerForMirrors(t *testing.T) {
	s, m := leadMirrored(t, 1)
	m.due = raft.StampOf(s.Wall().Add(time.Second))
	s.exchange("1 Done", mirrorQuery(1, 91, "au"))
	s.pass(1200 * time.Millisecond)
	s.saved()
	if m.due != 0 {
		t.Errorf("no tick is among %q", strings.Join(m.words, ","))
	}
}

// A pagingTape answers each query with itself, and expects a page of 2,000 bytes for a long one.
type pagingTape struct {
	mirroredTape
	pages int
}

func (m *pagingTape) ReadAt(query []byte, _ raft.Stamp) ([]byte, bool) {
	m.pages++
	return query, true
}

func (m *pagingTape) ExpectedPageBytes(query []byte) int { return min(len(query), 2000) }

func TestPagesOfALoadAreBuiltOnlyWhenTheirLinkHasCapacity(t *testing.T) {
	m, limits, long := &pagingTape{}, ample, strings.Repeat("x", 2000)
	limits.Replies = 1500
	s := &linkedStage{stage: startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.Logs = m, limits }, 1)}
	s.elect()
	got := s.run(50*time.Millisecond,
		mirrorQuery(1, 91, long), mirrorQuery(2, 92, long), mirrorQuery(3, 93, long), mirrorQuery(4, 94, long), mirrorQuery(5, 95, "short"))
	expect(t, "with a full lane", got, "1 Done", "5 Done")
	if m.pages != 3 {
		t.Errorf("%d pages were built, want two that were sent and one that has found the lane full", m.pages)
	}
	for _, want := range []string{"2 Done", "3 Done", "4 Done"} {
		s.lane.Pending, s.lane.Carried = 0, s.lane.Queued
		expect(t, "after a page has arrived", s.run(50*time.Millisecond), want)
	}
}
