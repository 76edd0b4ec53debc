package status

import (
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

// OldLockAge is the age from which a lock needs attention. Failovers and ordinary rounds take much less time.
const OldLockAge = 5 * time.Second

// Rounds describes the work across partitions. The counts are sums over the nodes that answered, each since it
// started.
type Rounds struct {
	// Coordinator is the leader of partition 0, or zero.
	Coordinator uint64 `json:"coordinator"`
	Rounds      uint64 `json:"rounds"`
	Calls       uint64 `json:"calls"`
	Attempts    uint64 `json:"attempts"`
	// Waiting calls wait for a round now. Blocked calls were returned to their clients, which send them again.
	Waiting uint64 `json:"waitingCalls"`
	Blocked uint64 `json:"blockedCalls"`
	// LockWaits counts the requests that have met a lock, and LockTimeouts those that were returned to their clients.
	LockWaits    uint64 `json:"lockWaits"`
	LockTimeouts uint64 `json:"lockTimeouts"`
	// RoundAge is the age of the running round, and LockAge the age of the oldest lock at any leader.
	RoundAge Seconds `json:"roundAgeSeconds"`
	LockAge  Seconds `json:"lockAgeSeconds"`
}

// roundsStatus returns nil if the feature level is too low for rounds.
func (v View) roundsStatus() *Rounds {
	if v.Level < store.KeyspaceLevel {
		return nil
	}
	s := &Rounds{Coordinator: v.Leader(0)}
	for _, answer := range v.Answers {
		c := answer.Coordinator
		s.Rounds, s.Calls, s.Attempts = s.Rounds+c.Rounds, s.Calls+c.Calls, s.Attempts+c.Attempts
		s.Waiting, s.Blocked = s.Waiting+c.Waiting, s.Blocked+c.Blocked
		for _, r := range answer.Replicas {
			s.LockWaits, s.LockTimeouts = s.LockWaits+r.Locks.Waits, s.LockTimeouts+r.Locks.Timeouts
		}
	}
	s.RoundAge = Seconds(v.Answers[s.Coordinator].Coordinator.RoundAge.Seconds())
	for p := range v.Span() {
		s.LockAge = max(s.LockAge, Seconds(v.lockAge(p).Seconds()))
	}
	return s
}

// Work across partitions is heavy if the coordinator has been busy for this share of the recent time.
const heavyPercent = 25

// growthCost describes heavy work across partitions in a cluster that has grown by itself, or returns "".
func (v View) growthCost() string {
	busy := v.Answers[v.Leader(0)].Coordinator.BusyPercent
	if !v.AutoGrow || v.Layout.Count <= 1 || v.Resizing() || busy < heavyPercent {
		return ""
	}
	advice := coordinatorAdvice(v.ruleStatistics(), v.Answers[v.Leader(0)].Coordinator.Report)
	return fmt.Sprintf("the cluster has grown by itself to %d partitions, and work across partitions keeps the coordinator busy %d%% of "+
		"the time. Such transactions, scripts and pipelines are several times slower than within one partition: %s, "+
		"or run 'understudy partitions 1' if the data fits on one node", v.Partitions(), busy, advice)
}

// lockAge returns the age of the locks at a partition's leader. A follower may just not have learned of the release.
func (v View) lockAge(p int) time.Duration {
	r, _ := v.Answers[v.Leader(p)].Replica(p)
	return r.Locks.Age
}

// lockFindings names the partitions with old locks, and the cause.
func (v View) lockFindings() []finding {
	var oldest time.Duration
	locked := v.GroupsWhere(func(p int) bool { return v.lockAge(p) >= OldLockAge && !v.LacksMajority(p) })
	for _, p := range locked {
		oldest = max(oldest, v.lockAge(p))
	}
	if len(locked) == 0 {
		return nil
	}
	f := finding{effect: "commands on these keys wait, and then time out"}
	switch coordinator := v.Leader(0); {
	case coordinator == 0 || v.Unavailable(0):
		f.cause, f.remedy, f.explainedBy = "partition 0 cannot decide their transaction", "start a majority of its nodes", v.Holders(0)
	case v.Answers[coordinator].Coordinator.RoundAge >= oldest/2:
		f.cause, f.remedy = "a large command or script is running across partitions", "wait for it, and give its keys one hash tag in future"
		f.outlook = "it ends with that command"
	default:
		f.cause = fmt.Sprintf("the coordinator on node %d has not released them", coordinator)
		f.remedy, f.explainedBy = "check that it can reach the other nodes, or restart it", MemberIDs(v.Map)
	}
	f.cause = fmt.Sprintf("%s: keys have been locked for %v, because %s", GroupNames(locked), oldest.Truncate(time.Second), f.cause)
	return []finding{f}
}
