package main

import (
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/server/admin"
)

// A roundsStatus describes the work across partitions. The counts are sums over the nodes that answered, each since it
// started.
type roundsStatus struct {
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
	RoundAge seconds `json:"roundAgeSeconds"`
	LockAge  seconds `json:"lockAgeSeconds"`
}

// roundsStatus returns nil for a cluster that has no rounds.
func (v clusterView) roundsStatus() *roundsStatus {
	if v.Level < kv.KeyspaceLevel || v.Partitions() == 1 {
		return nil
	}
	s := &roundsStatus{Coordinator: v.leader(0)}
	for _, answer := range v.answers {
		c := answer.Coordinator
		s.Rounds, s.Calls, s.Attempts = s.Rounds+c.Rounds, s.Calls+c.Calls, s.Attempts+c.Attempts
		s.Waiting, s.Blocked = s.Waiting+c.Waiting, s.Blocked+c.Blocked
		for _, r := range answer.Replicas {
			s.LockWaits, s.LockTimeouts = s.LockWaits+r.Locks.Waits, s.LockTimeouts+r.Locks.Timeouts
		}
	}
	s.RoundAge = seconds(v.answers[s.Coordinator].Coordinator.RoundAge.Seconds())
	for p := range v.Partitions() {
		s.LockAge = max(s.LockAge, seconds(v.lockAge(p).Seconds()))
	}
	return s
}

// lockAge returns the age of the locks at a partition's leader. A follower may just not have learned of the release.
func (v clusterView) lockAge(p int) time.Duration {
	r, _ := v.answers[v.leader(p)].Replica(p)
	return r.Locks.Age
}

// lockWarnings names the partitions with old locks, and the cause.
func (v clusterView) lockWarnings() []string {
	var oldest time.Duration
	locked := v.groupsWhere(func(p int) bool { return v.lockAge(p) >= admin.OldLockAge && !v.lacksMajority(p) })
	for _, p := range locked {
		oldest = max(oldest, v.lockAge(p))
	}
	if len(locked) == 0 {
		return nil
	}
	var cause string
	switch coordinator := v.leader(0); {
	case coordinator == 0 || v.lacksMajority(0):
		cause = "partition 0 cannot decide their transaction: start a majority of its nodes"
	case v.answers[coordinator].Coordinator.RoundAge >= oldest/2:
		cause = "a large command or script is running across partitions: wait for it, and give its keys one hash tag in future"
	default:
		cause = fmt.Sprintf("the coordinator on node %d has not released them: check that it can reach the other nodes, or restart it", coordinator)
	}
	return []string{fmt.Sprintf("%s: keys have been locked for %v, because %s", groupNames(locked), oldest.Truncate(time.Second), cause)}
}

func (s *roundsStatus) print(w *tabwriter.Writer) {
	if s == nil {
		return
	}
	coordinator, age := "none", "-"
	if s.Coordinator != 0 {
		coordinator = fmt.Sprint(s.Coordinator)
	}
	if s.LockAge > 0 {
		age = max(s.LockAge, 0.001).String()
	}
	fmt.Fprintf(w, "\nCOORDINATOR\tROUNDS\tCALLS\tWAITING\tLOCK WAITS\tOLDEST LOCK\n%s\t%d\t%d\t%d\t%d\t%s\n",
		coordinator, s.Rounds, s.Calls, s.Waiting, s.LockWaits, age)
}
