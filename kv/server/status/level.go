package status

import (
	"fmt"
	"strings"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A Level is the feature level of a cluster, and the members that keep it from rising.
type Level struct {
	// Level is the lowest feature level of any partition, and Newest the highest that any node supports.
	Level  uint64 `json:"level"`
	Newest uint64 `json:"newest"`
	// Silent members do not answer, and Older members run an older release. Both are empty at the newest level.
	Silent []ring.NodeID `json:"blockedBySilent,omitempty"`
	Older  []ring.NodeID `json:"blockedByOlder,omitempty"`
	// Holding members leave it to the operator to raise the level. It is empty once that has been done.
	Holding []ring.NodeID `json:"heldBy,omitempty"`
}

func (v View) levelStatus() Level {
	s := Level{Level: max(v.Level, store.FirstLevel)}
	for p := range v.Owners {
		if level := v.partitionLevel(p); level > 0 {
			s.Level = min(s.Level, level)
		}
	}
	s.Newest = s.Level
	for _, answer := range v.Answers {
		s.Newest = max(s.Newest, answer.Level)
	}
	if s.Level < s.Newest {
		s.Older, s.Silent = v.Below(s.Newest)
		s.Holding = v.Holding(s.Newest)
	}
	return s
}

// partitionLevel returns the feature level of the partition's leader, or zero if it has none.
func (v View) partitionLevel(p int) uint64 {
	if replica, has := v.Answers[v.Leader(p)].Replica(p); has {
		return max(replica.Summary.Level, store.FirstLevel)
	}
	return 0
}

// String names the members that block the feature level. It is empty if there are none.
func (s Level) String() string {
	var blockers []string
	if len(s.Older) > 0 {
		blockers = append(blockers, directory.NodeNames(s.Older)+" (older release: upgrade it)")
	}
	if len(s.Silent) > 0 {
		blockers = append(blockers, directory.NodeNames(s.Silent)+" (no answer: start, replace or remove it)")
	}
	if len(blockers) == 0 {
		return ""
	}
	text := fmt.Sprintf("feature level %d is blocked by %s; the cluster stays at level %d", s.Newest, strings.Join(blockers, " and "), s.Level)
	if s.Level < store.TypesLevel {
		text += ", without collections, expiry and memory limits"
	}
	return text
}

// UpgradeNotes describes a rolling upgrade that is in progress.
func (s Cluster) UpgradeNotes() (notes []string) {
	if len(s.Level.Older) > 0 && len(s.Level.Silent) == 0 {
		notes = append(notes, s.Level.String())
	}
	if len(s.Level.Holding) > 0 {
		notes = append(notes, DescribeTrial(s.Level.Holding, s.Level.Level))
	}
	return notes
}

// DescribeTrial says that some members hold the feature level, and how to end that.
func DescribeTrial(holding []ring.NodeID, level uint64) string {
	return fmt.Sprintf("the upgrade is on trial: --hold-level on %s keeps feature level %d, so nodes can still be downgraded; "+
		"make it permanent with 'understudy upgrade --finish'", directory.NodeNames(holding), level)
}

// Holding returns the members that keep the cluster map from reaching a feature level. None can hold the first level.
func (v View) Holding(level uint64) (holding []ring.NodeID) {
	if v.Level <= store.FirstLevel || v.Level >= level {
		return nil
	}
	for _, m := range v.Members {
		if v.Answers[m.ID].HoldsLevel {
			holding = append(holding, m.ID)
		}
	}
	return holding
}

// levelFindings lists absent members that block the feature level, and memory limits that are not enforced. A
// member that is up and runs an older release needs no attention: that is a rolling upgrade. Neither does a limit that the
// operator has not set, until the data reaches it.
func (v View) levelFindings() (list []finding) {
	s := v.levelStatus()
	if len(ring.Without(s.Silent, v.unreachable())) > 0 {
		list = append(list, finding{cause: s.String(), action: "start, replace or remove these nodes", explainedBy: s.Silent})
	}
	var limited []ring.NodeID
	for _, m := range v.Members {
		if answer := v.Answers[m.ID]; answer.Full || (answer.MaxMemory > 0 && !answer.Process.AutomaticLimit) {
			limited = append(limited, m.ID)
		}
	}
	if s.Level < store.TypesLevel && len(limited) > 0 {
		list = append(list, finding{
			cause: fmt.Sprintf("--max-memory is not enforced on %s: it needs feature level %d, and the cluster is at level %d",
				directory.NodeNames(limited), store.TypesLevel, s.Level),
			action: "complete the upgrade: see 'understudy upgrade'",
		})
	}
	return list
}

// Below returns the members whose release does not support a feature level, and the members that do not answer.
func (v View) Below(level uint64) (old, silent []ring.NodeID) {
	for _, m := range v.Members {
		if s, answered := v.Answers[m.ID]; !answered {
			silent = append(silent, m.ID)
		} else if max(s.Level, store.FirstLevel) < level {
			old = append(old, m.ID)
		}
	}
	return old, silent
}
