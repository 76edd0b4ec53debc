package resp

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// Every acknowledged write is synced on a majority of its replicas, so WAIT and WAITAOF usually have nothing to wait for.
// If a client asks for more replicas, the node polls the others until their logs are long enough.

const (
	// maxReplicaWait ends a wait without a timeout, because the connection does not notice meanwhile that its client has left.
	maxReplicaWait = 30 * time.Second
	// The pause between two polls doubles from firstPollPause to maxPollPause.
	firstPollPause, maxPollPause = 500 * time.Microsecond, 100 * time.Millisecond
	// pollTimeout is how long one poll waits for a node.
	pollTimeout = time.Second
)

// WAIT numreplicas timeout
func wait(r *request) {
	replicas, okReplicas := redis.ParseInt(r.args[1])
	timeout, problem := parseWaitTimeout(r.args[2])
	switch {
	case !okReplicas:
		r.fail(redis.NotAnInteger)
	case problem != "":
		r.fail(problem)
	default:
		r.out.Count(r.awaitReplicas(replicas, timeout))
	}
}

// WAITAOF numlocal numreplicas timeout
//
// One member of the majority counts as the local copy.
func waitAOF(r *request) {
	local, okLocal := redis.ParseInt(r.args[1])
	replicas, okReplicas := redis.ParseInt(r.args[2])
	timeout, problem := parseWaitTimeout(r.args[3])
	switch {
	case !okLocal:
		r.fail(redis.NotAnInteger)
	case local != 0 && local != 1:
		r.fail("ERR value is out of range, value must between 0 and 1")
	case !okReplicas || replicas < 0:
		r.fail("ERR value is out of range, must be positive")
	case problem != "":
		r.fail(problem)
	default:
		synced := r.awaitReplicas(replicas, timeout)
		r.out.Array(2)
		r.out.Integer(1)
		r.out.Count(synced)
	}
}

func parseWaitTimeout(arg []byte) (timeout time.Duration, problem string) {
	switch milliseconds, ok := redis.ParseInt(arg); {
	case !ok:
		return 0, "ERR timeout is not an integer or out of range"
	case milliseconds < 0:
		return 0, "ERR timeout is negative"
	case milliseconds == 0 || milliseconds > maxReplicaWait.Milliseconds():
		return maxReplicaWait, ""
	default:
		return time.Duration(milliseconds) * time.Millisecond, ""
	}
}

// awaitReplicas returns how many replicas other than the leader have synced the connection's writes. It waits until that is
// the wanted number, or all replicas that are not down. As in Redis, a transaction does not wait.
func (r *request) awaitReplicas(wanted int64, timeout time.Duration) int {
	c, config := r.conn, &r.conn.server.config
	m := config.Store.Map().Map
	count := guaranteedReplicas(m)
	if wanted <= int64(count) || r.isQueued || config.Directory == nil {
		return count
	}
	c.drain()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	goals := logGoals{}
	for pause := firstPollPause; int64(count) < min(wanted, int64(runningReplicas(m))); pause = min(2*pause, maxPollPause) {
		if pause > firstPollPause && !c.sleep(ctx, pause) {
			break
		}
		count = max(count, goals.countReplicas(m, pollLogs(ctx, config.Directory, m)))
		m = config.Store.Map().Map
	}
	return count
}

// sleep reports false if the context or the connection ends first.
func (c *conn) sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return !c.replies.shuttingDown.Load()
	case <-ctx.Done():
	case <-c.queue.abandoned:
	}
	return false
}

// smallestGroup returns the fewest voters that a partition may have now. Its move may already be complete.
func smallestGroup(m ring.Map, p int) int {
	if move, moves := m.Move(p); moves {
		return min(len(m.Owners[p]), len(move.To))
	}
	return len(m.Owners[p])
}

// leastOfPartitions returns the lowest count of any partition, or zero if there are none.
func leastOfPartitions(m ring.Map, count func(p int) int) int {
	if len(m.Owners) == 0 {
		return 0
	}
	least := math.MaxInt
	for p := range m.Owners {
		least = min(least, count(p))
	}
	return least
}

// guaranteedReplicas returns how many replicas other than the leader hold every acknowledged write.
func guaranteedReplicas(m ring.Map) int {
	return leastOfPartitions(m, func(p int) int { return smallestGroup(m, p) / 2 })
}

// runningReplicas returns how many replicas other than the leader are worth waiting for.
func runningReplicas(m ring.Map) int {
	return leastOfPartitions(m, func(p int) int {
		running := 0
		for _, id := range m.Holders(p) {
			if member, _ := m.Member(id); !member.Failing() {
				running++
			}
		}
		return min(running, smallestGroup(m, p)) - 1
	})
}

// pollLogs returns the states of the replicas that answer, by group.
func pollLogs(ctx context.Context, d Directory, m ring.Map) map[raft.GroupID][]raft.Status {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	nodes := slices.Sorted(maps.Keys(m.Held()))
	answers := make([]wire.NodeStatus, len(nodes))
	var polls sync.WaitGroup
	for i, id := range nodes {
		if member, _ := m.Member(id); !member.Down {
			polls.Go(func() { answers[i], _ = d.Status(ctx, actors.NodeID(id)) }) // a silent node does not count
		}
	}
	polls.Wait()
	logs := map[raft.GroupID][]raft.Status{}
	for _, answer := range answers {
		for _, replica := range answer.Replicas {
			if replica.Stopped == "" && !replica.Raft.Damaged {
				logs[replica.Group] = append(logs[replica.Group], replica.Raft)
			}
		}
	}
	return logs
}

// A logGoal bounds the entries that were committed before it was chosen. None has a higher index or term.
type logGoal struct {
	index raft.Index
	term  raft.Term
}

// isReachedBy reports whether a replica has synced those entries. Its log must be long enough, and must not end with entries
// that an earlier leader has left behind. An older release does not report LastTerm.
func (g logGoal) isReachedBy(s raft.Status) bool {
	return s.Durable >= g.index && (s.LastTerm >= g.term || s.Commit >= g.index)
}

// logGoals holds the goals of the partitions.
type logGoals map[int]logGoal

// countReplicas takes the result of a poll, and returns how many replicas other than the leader have reached the goals.
func (goals logGoals) countReplicas(m ring.Map, logs map[raft.GroupID][]raft.Status) int {
	return leastOfPartitions(m, func(p int) int {
		replicas := logs[wire.Group(p)]
		if silent := len(m.Holders(p)) - len(replicas); silent <= smallestGroup(m, p)/2 {
			goals.choose(p, replicas)
		}
		goal, known := goals[p]
		reached := 0
		for _, s := range replicas {
			if known && goal.isReachedBy(s) {
				reached++
			}
		}
		return max(reached-1, 0)
	})
}

// choose takes a goal from replicas that include a member of every majority. It keeps an earlier goal unless that has a
// higher index, which may belong to entries that were never committed.
func (goals logGoals) choose(p int, replicas []raft.Status) {
	var goal logGoal
	for _, s := range replicas {
		goal = logGoal{max(goal.index, s.Durable), max(goal.term, s.Vote.Term)}
	}
	if earlier, known := goals[p]; !known || goal.index < earlier.index {
		goals[p] = goal
	}
}
