package cluster

import (
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/sim/check"
)

var sessionScripts = []step{
	{"the last replica", (*script).readAtLastReplica},
}

const (
	// replicaSearch is how long a router may take to find the one replica that answers.
	replicaSearch = 5 * time.Second
	// scriptStaleness is the MaxStaleness of a script. It is over by the time that replicaSearch is.
	scriptStaleness = time.Second
)

// checkSessionScripts plays the scripts of sessions.
func (r *run) checkSessionScripts() {
	if r.plan.Work.Sessions > 0 && r.runsScripts() {
		r.play(sessionScripts)
	}
}

// try has the first client make a call in a session, and waits for its end.
func (s *script) try(in *router.Session, linearizable bool, op kv.Op) *request {
	q := s.newRequest(op)
	q.Session, q.Linearizable, q.Timeout = in, linearizable, replicaSearch
	s.submit(s.clients[0], q)
	s.waitFor(func() bool { return q.done }, 2*replicaSearch)
	return q
}

// readAtLastReplica stops all servers but one follower. It must answer each session that it has caught up with, and no
// read that needs a leader.
func (s *script) readAtLastReplica() {
	followers := s.followers()
	if len(followers) == 0 {
		return
	}
	last := followers[s.plan.Seed.Stream("last replica").IntN(len(followers))]
	repaired := func() bool { return !s.monitor.consensus.Replica(s.group(), check.Node(last)).Damaged }
	s.waitFor(repaired, healLimit) // a damaged replica answers no reads, even if it has applied the whole log
	s.expect(repaired(), check.Progress, "the replica of node %v is still damaged", last)
	get := kv.Op{Kind: kv.Get, Key: s.key("a")}
	writer, traveler := router.NewSession(router.SessionConfig{}), router.NewSession(router.SessionConfig{})
	bounded := router.NewSession(router.SessionConfig{MaxStaleness: scriptStaleness})
	expiring := s.clockError() > 0 && s.clockError() < replicaSearch/4
	if expiring {
		s.putExpiring(1, replicaSearch)
	}
	for _, call := range []struct {
		in *router.Session
		op kv.Op
	}{
		{writer, kv.Op{Kind: kv.Put, Key: get.Key, Value: []byte("written")}},
		// This session is ahead of the partition's log, so only a closed stamp lets a follower answer it.
		{traveler, kv.Op{Kind: kv.Put, Key: s.keyIn((s.partition + 1) % s.plan.Cluster.Partitions)}},
		{traveler, get},
		{bounded, get},
	} {
		q := s.try(call.in, false, call.op)
		s.expect(q.Err == nil, check.Progress, "%v failed: %v", &q.Call, q.Err)
	}
	s.sleep(promptly) // the followers learn of all that

	s.cleanup = append(s.cleanup, s.checkProgress)
	for _, n := range s.servers {
		if n != last {
			s.world.Crash(n)
			s.cleanup = append(s.cleanup, func() { s.boot(n) })
		}
	}
	s.sleep(scriptStaleness)
	q := s.try(bounded, false, get)
	s.expect(q.Err != nil, check.StalenessBounded, "a read with a MaxStaleness of %v succeeded although no leader has run for that long", scriptStaleness)
	q = s.try(writer, true, get)
	s.expect(q.Err != nil, check.SyncCatchesUp, "Sync succeeded without a leader")
	if expiring {
		q = s.try(writer, false, kv.Op{Kind: kv.Get, Key: s.key("0")})
		s.expect(q.Err != nil, check.ExpiryOnTime, "a replica answered %v for a key that has expired by its clock, and not by its log", q.Results)
	}
	for _, reader := range []struct {
		name string
		*router.Session
	}{
		{"a new session", router.NewSession(router.SessionConfig{})},
		{"the session that wrote the key", writer},
		{"a session with its token", router.NewSession(router.SessionConfig{After: writer.Token()})},
		{"a session that has written to another partition", traveler},
	} {
		q := s.try(reader.Session, false, get)
		s.expect(q.done && q.Err == nil && string(q.Results[0].Value) == "written", check.ReadsOutliveLeaders,
			"only node %v runs, and %s cannot read there: results %v, error %v", last, reader.name, q.Results, q.Err)
	}
}
