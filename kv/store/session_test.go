package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// count returns a command that increments a counter, which shows whether it has run twice.
func count(id, born, serial, acked uint64) Command {
	return Command{Session: Session{id, born, serial, acked}, Ops: []Op{add("n", 1)}}
}

func (c *client) verdict(want Verdict, command Command) {
	c.t.Helper()
	if reply := c.apply(command); reply.Verdict != want {
		c.t.Errorf("%v gave %v, want %v", command, reply, want)
	}
}

func (c *client) counted(want string) {
	c.t.Helper()
	if got := string(c.store.records.Get([]byte("n")).Value.Bytes()); got != want {
		c.t.Errorf("counted %s, want %s", got, want)
	}
}

func TestDuplicateCommand(t *testing.T) {
	c := newClient(t)
	first := c.store.Apply(5, count(1, 1, 1, 0).AppendTo(nil))
	c.store.Apply(6, count(1, 1, 2, 0).AppendTo(nil))
	again := c.store.Apply(7, count(1, 1, 1, 0).AppendTo(nil))
	if !bytes.Equal(first, again) {
		t.Errorf("first %v, then %v", c.decode(first), c.decode(again))
	}
	c.counted("2")
}

func TestReorderedCommands(t *testing.T) {
	c := newClient(t)
	for _, serial := range []uint64{3, 1, 2, 3, 2, 1} {
		c.verdict(Applied, count(1, 1, serial, 0))
	}
	c.counted("3")
}

func TestSessionsByID(t *testing.T) {
	c := newClient(t)
	c.verdict(Applied, count(1, 1, 1, 0))
	c.verdict(Applied, count(2, 1, 1, 0))
	c.verdict(Applied, count(1, 2, 1, 0)) // the same ID with another Born is a new session
	c.counted("3")
}

func TestAcknowledgedCommand(t *testing.T) {
	c := newClient(t)
	c.verdict(Applied, count(1, 1, 1, 0))
	c.verdict(Applied, count(1, 1, 2, 1))
	c.verdict(StaleSerial, count(1, 1, 1, 0))
	session := c.store.sessions.byKey[sessionKey{1, 1}]
	if len(session.replies) != 1 || c.store.sessions.bytes != len(session.replies[2]) {
		t.Errorf("remembers %d replies, %d bytes", len(session.replies), c.store.sessions.bytes)
	}
	c.counted("2")
}

func TestAckedNeverGoesBack(t *testing.T) {
	c := newClient(t)
	c.verdict(Applied, count(1, 1, 9, 8))
	c.verdict(Applied, count(1, 1, 10, 2))
	c.verdict(StaleSerial, count(1, 1, 5, 2))
	c.counted("2")
}

func TestSessionWindow(t *testing.T) {
	c := newClient(t)
	c.verdict(WindowFull, count(1, 1, MaxSessionWindow+1, 0))
	c.verdict(Applied, count(1, 1, MaxSessionWindow, 0))
	c.verdict(WindowFull, count(1, 1, MaxSessionWindow+1, 0))
	c.verdict(Applied, count(1, 1, MaxSessionWindow+1, 1))
	c.counted("2")
}

// A session that skips ahead must not leave replies behind.
func TestAckedFarAhead(t *testing.T) {
	c := newClient(t)
	for serial := uint64(1); serial <= MaxSessionWindow; serial++ {
		c.verdict(Applied, count(1, 1, serial, 0))
	}
	c.verdict(Applied, count(1, 1, maxSerial, maxSerial-1))
	session := c.store.sessions.byKey[sessionKey{1, 1}]
	if len(session.replies) != 1 || c.store.sessions.bytes != len(session.replies[maxSerial]) {
		t.Errorf("remembers %d replies, %d bytes", len(session.replies), c.store.sessions.bytes)
	}
}

func TestSessionExpires(t *testing.T) {
	c := newClient(t)
	c.verdict(Applied, count(1, 1000, 1, 0)) // at 1001
	c.stamp = 1000 + SessionTTL
	c.verdict(Applied, count(1, 1000, 1, 0)) // a duplicate, at the last stamp before the session expires
	c.counted("1")
	c.stamp += SessionTTL - 1
	c.verdict(Applied, count(1, 1000, 2, 0)) // the duplicate has renewed the session
	c.stamp += SessionTTL
	c.verdict(SessionExpired, count(1, 1000, 2, 0))
	c.verdict(SessionExpired, count(1, 1000, 3, 0))
	c.counted("2")
	if ss := &c.store.sessions; len(ss.byKey) != 0 || ss.lru.Len() != 0 || ss.bytes != 0 {
		t.Errorf("left over: %d sessions, %d in order, %d bytes", len(ss.byKey), ss.lru.Len(), ss.bytes)
	}
}

func TestNewWithTTL(t *testing.T) {
	c := newClient(t)
	c.store = NewWithTTL(50)
	c.verdict(Applied, count(1, 1000, 1, 0)) // at 1001
	c.stamp = 1050
	c.verdict(Applied, count(1, 1000, 2, 0)) // at its last moment
	loader, snapshot := c.store.Loader(), c.store.Snapshot()
	for more := true; more; {
		var piece []byte
		if piece, more = snapshot.Next(100); loader.Add(piece) != nil {
			t.Fatal("a state is refused")
		}
	}
	loaded, err := loader.Store()
	if err != nil {
		t.Fatal(err)
	}
	for _, c.store = range []*Store{c.store, loaded} {
		c.stamp = 1101
		c.verdict(SessionExpired, count(1, 1000, 2, 0))
	}
}

func TestSessionsExpireInOrderOfUse(t *testing.T) {
	c := newClient(t)
	c.verdict(Applied, count(1, 1, 1, 0))
	c.verdict(Applied, count(2, 1, 1, 0))
	c.verdict(Applied, count(1, 1, 1, 0))
	c.stamp = 1002 + SessionTTL // 1 was used at 1003, 2 at 1002
	c.verdict(Applied, count(1, 1, 2, 0))
	if len(c.store.sessions.byKey) != 1 {
		t.Error("session 2 is remembered")
	}
	c.verdict(SessionExpired, count(2, 1, 1, 0))
	c.counted("3")
}

// A command that waited longer than a session lives may have run in the meantime.
func TestLateCommandOfUnknownSession(t *testing.T) {
	c := newClient(t)
	c.stamp = 1000 + SessionTTL - 1
	c.verdict(Applied, count(1, 1000, 1, 0)) // at the last moment
	c.verdict(SessionExpired, count(2, 1000, 1, 0))
	c.counted("1")
}

func TestSessionFromTheFuture(t *testing.T) {
	c := newClient(t)
	c.verdict(Early, count(1, 1002, 1, 0)) // at 1001
	c.verdict(Applied, count(1, 1002, 1, 0))
	c.counted("1")
}

func TestMaxSessions(t *testing.T) {
	c := newClient(t)
	read := func(id uint64) Command { return Command{Session: Session{id, 1, 1, 0}, Ops: []Op{op(Exists, "k", "")}} }
	for id := uint64(1); id <= MaxSessions; id++ {
		c.stamp++
		c.store.Apply(c.stamp, read(id).AppendTo(nil))
	}
	c.verdict(Crowded, read(MaxSessions+1))
	c.verdict(Applied, read(1))
}

// While stamps stand still, short-lived clients fill the store with sessions. The leader expires some by using a later
// stamp. The least recently used session then expires, and its client is told so.
func TestRoomAfter(t *testing.T) {
	c := newClient(t)
	used := map[uint64]uint64{}
	add := func(id uint64) Command { return count(id, c.stamp, 1, 0) }
	for id := uint64(1); id <= MaxSessions; id++ {
		if after := c.store.RoomAfter(); after != 0 {
			t.Fatalf("with %d sessions no session is accepted before %d", id-1, after)
		}
		used[id] = c.stamp + 1
		c.apply(add(id))
	}
	first, last := count(1, used[1]-1, 1, 0), count(MaxSessions, used[MaxSessions]-1, 1, 0)
	c.verdict(Crowded, add(MaxSessions+1))
	newcomer := add(MaxSessions + 1)
	c.stamp = c.store.RoomAfter()
	c.verdict(Applied, newcomer)
	c.verdict(SessionExpired, first)
	c.verdict(Applied, last) // it is remembered, and does not run again
	c.counted(fmt.Sprint(MaxSessions + 1))
	for id := range uint64(MaxSessions / 64) {
		if after := c.store.RoomAfter(); after != 0 {
			t.Fatalf("%d sessions later no session is accepted before %d", id, after)
		}
		c.verdict(Applied, add(MaxSessions+2+id))
	}
}

func TestLongReplyIsForgotten(t *testing.T) {
	c := newClient(t)
	long := strings.Repeat("x", MaxRememberedReply)
	swap := Command{Session: Session{1, 1, 2, 0}, Ops: []Op{op(Put, "n", "1").old()}}
	c.verdict(Applied, Command{Session: Session{1, 1, 1, 0}, Ops: []Op{op(Put, "n", long)}})
	if reply := c.apply(swap); string(reply.Results[0].Value) != long {
		t.Errorf("swap: %v", reply)
	}
	c.verdict(Applied, count(1, 1, 3, 0))
	c.verdict(Forgotten, swap)
	c.counted("2")
}

func TestMaxRememberedBytes(t *testing.T) {
	c := newClient(t)
	c.verdict(Applied, count(1, 1, 1, 0))
	c.store.sessions.bytes = MaxRememberedBytes
	c.verdict(Applied, count(1, 1, 2, 0))
	c.verdict(Forgotten, count(1, 1, 2, 0))
	c.counted("2")
}
