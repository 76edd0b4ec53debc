package store

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// An idleStore has a session 1 with the first of two pieces, a session 2 with a long reply, and a session 3 with a short reply.
type idleStore struct {
	*cappedStore
	t      *testing.T
	pieces [2][]byte
	pop    []byte
}

func newIdleStore(t *testing.T, level uint64) *idleStore {
	s, long := &idleStore{cappedStore: newCappedStore(level), t: t}, strings.Repeat("x", 4*MaxRememberedReply)
	s.sessions.ttl = uint64(SessionTTL)
	s.do(wordsOp("RPUSH list " + long + " " + long))
	whole := Command{Large: true, Ops: []Op{op(Put, "key", long)}}.AppendTo(nil)
	for i, part := range [][]byte{whole[:len(whole)/2], whole[len(whole)/2:]} {
		s.pieces[i] = Command{Session: Session{ID: 1, Serial: uint64(i + 1)}, Ops: []Op{PieceOp(part, level)}}.AppendTo(nil)
	}
	s.pop = Command{Large: true, Session: Session{ID: 2, Serial: 1}, Ops: []Op{wordsOp("LPOP list")}}.AppendTo(nil)
	s.expect(Applied, s.pieces[0])
	s.expect(Applied, s.pop)
	s.expect(Applied, Command{Session: Session{ID: 3, Serial: 1}, Ops: []Op{add("counter", 1)}}.AppendTo(nil))
	return s
}

func (s *idleStore) expect(want Verdict, command []byte) {
	s.t.Helper()
	if reply, err := DecodeReply(s.apply(command)); err != nil || reply.Verdict != want {
		s.t.Errorf("the verdict is %v (%v), want %v", reply.Verdict, err, want)
	}
}

// finishUpload sends the second piece and two copies of the Join.
func (s *idleStore) finishUpload(want Verdict) {
	s.t.Helper()
	s.expect(Applied, s.pieces[1])
	for range 2 {
		s.expect(want, Command{Large: true, Session: Session{ID: 1, Serial: 3, Acked: 2}, Ops: []Op{{Kind: Join}}}.AppendTo(nil))
	}
}

func (s *idleStore) choose(idle time.Duration, active uint64) []byte {
	return s.ChooseAbandoned(s.stamp+uint64(idle), func(id uint64) bool { return id == active })
}

func TestWhichSessionsAreAbandoned(t *testing.T) {
	for _, c := range []struct {
		level, active uint64
		idle          time.Duration
		want          []uint64
	}{
		{level: Level, idle: AbandonedPiecesTime - time.Second},
		{level: Level, idle: AbandonedRepliesTime - time.Second, want: []uint64{1}},
		{level: Level, idle: AbandonedRepliesTime, want: []uint64{1, 2}},
		{level: Level, idle: AbandonedRepliesTime, active: 1, want: []uint64{2}},
		{level: MemoryLevel - 1, idle: AbandonedRepliesTime},
	} {
		var got []uint64
		for a := range AbandonedIn(newIdleStore(t, c.level).choose(c.idle, c.active)) {
			got = append(got, a.ID)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: the sessions %v are chosen", c, got)
		}
	}
}

func TestAbandonedSessionsLoseTheirMemoryAndRunNothingTwice(t *testing.T) {
	s := newIdleStore(t, Level)
	contents := s.contents()
	s.expect(Applied, s.choose(AbandonedRepliesTime, 0))
	if bytes := s.RememberedBytes(); bytes > 100 {
		t.Errorf("the sessions still hold %d bytes", bytes)
	}
	s.expect(Forgotten, s.pop)
	s.finishUpload(PiecesLost)
	if s.contents() != contents {
		t.Error("the keys have changed")
	}
}

func TestSessionThatIsUsedAgainIsNotAbandoned(t *testing.T) {
	s := newIdleStore(t, Level)
	late := s.choose(AbandonedRepliesTime, 0)
	s.expect(Applied, s.pieces[0])
	s.expect(Applied, s.pop)
	s.expect(Applied, late)
	s.expect(Applied, s.pop)
	s.finishUpload(Applied)
}

func TestEarlierLevelsAbandonNothing(t *testing.T) {
	s := newIdleStore(t, MemoryLevel-1)
	s.expect(Applied, newIdleStore(t, Level).choose(AbandonedRepliesTime, 0))
	s.expect(Applied, s.pop)
	s.finishUpload(Applied)
}
