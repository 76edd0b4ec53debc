package store

import "testing"

// countAs returns the command with which a session increments a counter under a master epoch.
func countAs(masterEpoch, session, serial uint64) Command {
	c := count(session, 1, serial, 0)
	c.MasterEpoch = masterEpoch
	return c
}

func TestFormerMasterIsFenced(t *testing.T) {
	c := newClient(t)
	c.raise(FencingLevel)
	c.verdict(Applied, countAs(5, 11, 1))
	c.verdict(Applied, countAs(7, 12, 1))
	c.store = loaded(t, c.store, all(c.store.Snapshot(), 100))
	c.verdict(Fenced, countAs(5, 11, 2))
	c.verdict(Applied, countAs(5, 11, 1)) // a copy of a command that ran before the fence
	c.verdict(Applied, countAs(0, 11, 3)) // another client of the same node
	c.verdict(Applied, countAs(7, 12, 2))
	c.counted("4")
}

func TestMasterEpochIsIgnoredBelowItsLevel(t *testing.T) {
	c := newClient(t)
	c.raise(FencingLevel - 1)
	c.verdict(Applied, countAs(7, 12, 1))
	c.verdict(Applied, countAs(5, 11, 1))
	read := ShortRead{Ops: []Op{op(Get, "k", "")}, MasterEpoch: 9}
	if c.store.MasterEpoch() != 0 || !c.store.ReadShort(&read, 0) {
		t.Errorf("the store has the master epoch %d, or has declined a read", c.store.MasterEpoch())
	}
}

func TestShortReadWaitsForItsMasterEpoch(t *testing.T) {
	c := newClient(t)
	c.raise(FencingLevel)
	read := ShortRead{Ops: []Op{op(Get, "k", "")}, MasterEpoch: 7}
	if c.store.ReadShort(&read, 0) {
		t.Error("the store has answered the new master before it fenced the former master")
	}
	reply := c.apply(Command{Session: Session{ID: 12, Born: 1, Serial: 1}, MasterEpoch: 7})
	if reply.MasterEpoch != 7 || !c.store.ReadShort(&read, 0) {
		t.Errorf("the store reports the master epoch %d, or still declines the read", reply.MasterEpoch)
	}
}
