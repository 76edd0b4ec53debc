package journal

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// Entries that follow a lost record or a lost snapshot cannot be replayed, but they may be the only copy of acknowledged writes.
// The journal therefore keeps the logs that hold such entries until no group is damaged.

// Led tells a journal that reports [Size.KeepsLogs] that disk space is short, and which groups have a leader. If all damaged groups
// have one, their entries exist elsewhere, so the journal removes the kept logs to make room for the repair.
type Led []raft.GroupID

// retire removes logs that the current generation has replaced, after the next sync. If mayBeNeeded is set, it keeps them while
// a group is damaged.
func (j *Journal) retire(ctx actors.Context, logs []string, mayBeNeeded bool) {
	if len(logs) == 0 || !mayBeNeeded || !j.hasDamageBesides(nil) {
		j.obsolete = append(j.obsolete, logs...)
		return
	}
	ctx.Log().Warn("keeping old journal logs until the damaged replicas are repaired, because they may hold the only copy of some writes",
		"logs", logs)
	j.kept = append(j.kept, logs...)
}

// releaseKept gives up the kept logs, unless a group without a known leader is damaged.
func (j *Journal) releaseKept(led Led) {
	if len(j.kept) > 0 && !j.hasDamageBesides(led) {
		j.obsolete, j.kept = append(j.obsolete, j.kept...), nil
	}
}

func (j *Journal) hasDamageBesides(led Led) bool {
	for id, g := range j.replay.groups { // any order: one match is enough
		if g.state.Damaged && !slices.Contains(led, id) {
			return true
		}
	}
	return false
}
