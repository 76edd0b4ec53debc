package cluster

import (
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

var sessionDrills = []step{
	{"the last replica", (*drill).readAtLastReplica},
}

const (
	// replicaSearch is how long a router may take to find the one replica that answers.
	replicaSearch = 5 * time.Second
	// drillStaleness is the MaxStaleness that the drill uses. It is shorter than replicaSearch.
	drillStaleness = time.Second
)

// checkSessionDrills runs the drills for read sessions.
func (r *run) checkSessionDrills() {
	if r.plan.Work.Sessions > 0 && r.runsDrills() {
		r.play(sessionDrills)
	}
}

// try makes the first client run a call in a session, and waits for the call to end.
func (d *drill) try(in *router.Session, linearizable bool, op store.Op) *request {
	q := d.newRequest(op)
	q.Session, q.Linearizable, q.Timeout = in, linearizable, replicaSearch
	d.submit(d.run.clients[0], q)
	d.run.waitFor(func() bool { return q.done }, 2*replicaSearch)
	return q
}

// readAtLastReplica stops all servers except one follower. That follower must answer every session whose position it
// has reached, and no read that needs a leader.
func (d *drill) readAtLastReplica() {
	followers := d.followers()
	if d.lacks(len(followers) == 0) {
		return
	}
	last := followers[d.run.plan.Seed.Stream("last replica").IntN(len(followers))]
	repaired := func() bool { return !d.run.monitor.consensus.Replica(d.group(), check.Node(last)).Damaged }
	d.run.waitFor(repaired, healLimit) // a damaged replica answers no reads, even if it has applied the whole log
	d.require(repaired(), check.Progress, "the replica of node %v is still damaged", last)
	get := store.Op{Kind: store.Get, Key: d.key("a")}
	writer, traveler := router.NewSession(router.SessionConfig{}), router.NewSession(router.SessionConfig{})
	bounded := router.NewSession(router.SessionConfig{MaxStaleness: drillStaleness})
	expiring := !d.run.excuses(exempt.DrillNeedsExactTimes, d.run.clockError() == 0 || d.run.clockError() >= replicaSearch/4)
	if expiring {
		d.putExpiring(1, replicaSearch)
	}
	for _, call := range []struct {
		in *router.Session
		op store.Op
	}{
		{writer, store.Op{Kind: store.Put, Key: get.Key, Value: []byte("written")}},
		// This session is ahead of the partition's log, so only a closed stamp lets a follower answer it.
		{traveler, store.Op{Kind: store.Put, Key: d.run.keyIn((d.partition + 1) % d.run.partitions())}},
		{traveler, get},
		{bounded, get},
	} {
		q := d.try(call.in, false, call.op)
		d.require(q.Err == nil, check.Progress, "%v failed: %v", &q.Call, q.Err)
	}
	d.sleep(promptly) // lets the followers catch up

	d.cleanup = append(d.cleanup, d.run.checkProgress)
	for _, n := range d.run.servers {
		if n != last {
			d.run.world.Crash(n)
			d.cleanup = append(d.cleanup, func() { d.run.boot(n) })
		}
	}
	d.sleep(drillStaleness)
	q := d.try(bounded, false, get)
	d.require(q.Err != nil, check.StalenessBounded, "a read with a MaxStaleness of %v succeeded although no leader has run for that long", drillStaleness)
	q = d.try(writer, true, get)
	d.require(q.Err != nil, check.SyncCatchesUp, "Sync succeeded without a leader")
	if expiring {
		q = d.try(writer, false, store.Op{Kind: store.Get, Key: d.key("0")})
		d.require(q.Err != nil, check.ExpiryOnTime, "a replica answered %v for a key that has expired by its clock, and not by its log", q.Results)
	}
	for _, reader := range []struct {
		name string
		*router.Session
		followsWrite bool
	}{
		{"a new session", router.NewSession(router.SessionConfig{}), false},
		{"the session that wrote the key", writer, true},
		{"a session with its token", router.NewSession(router.SessionConfig{After: writer.Token()}), true},
		{"a session that has written to another partition", traveler, false},
	} {
		q := d.try(reader.Session, false, get)
		isStale := reader.followsWrite && q.done && q.Err == nil && string(q.Results[0].Value) != "written"
		d.require(!isStale, check.ReadsOutliveLeaders, "only node %v runs, and %s has missed the write there", last, reader.name)
		d.require(q.done && q.Err == nil && string(q.Results[0].Value) == "written", check.ReadsOutliveLeaders,
			"only node %v runs, and %s cannot read there: results %v, error %v", last, reader.name, q.Results, q.Err)
	}
}
