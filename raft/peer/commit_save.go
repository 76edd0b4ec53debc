package peer

import (
	"time"

	"github.com/understudy-kv/understudy/raft"
)

// A replica can defend only the entries that it knows to be committed: see [raft.Output.Conflict]. Each save records that
// knowledge, but the last entry is committed after the last save. A replica that has become idle therefore saves once more.

// commitSave is the state of that save.
type commitSave struct {
	lastSave time.Duration // when the replica last saved anything
	due      time.Duration // zero unless the save is planned
}

// planCommitSave follows each step, and returns when the peer needs a turn. The time is a multiple of the interval, so that all
// replicas of a node share one sync.
func (p *Peer) planCommitSave(out *raft.Output) (deadline time.Duration) {
	s, interval := &p.commitSave, p.config.CommitSaveInterval
	if out.Save.Number > 0 {
		*s = commitSave{lastSave: p.input.Now}
	}
	if interval == 0 || !p.replica.HasUnsavedCommit() {
		return raft.Never
	}
	if s.due == 0 {
		idleFrom := max(s.lastSave+p.config.Raft.HeartbeatInterval, p.input.Now)
		s.due = idleFrom.Truncate(interval) + interval
	}
	return s.due
}

func (s commitSave) isDue(now time.Duration) bool { return s.due != 0 && now >= s.due }
