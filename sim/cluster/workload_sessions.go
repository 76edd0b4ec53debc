package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// Each thread makes a share of its calls in a session. Its other calls stand for an unrelated user of the same router.

// A session pairs a router's session with the check's view of it.
type session struct {
	routed   *router.Session
	checked  *check.Session
	isPooled bool
}

// sessions is the session state that all threads share.
type sessions struct {
	check   *check.Sequential
	monitor *monitor
	threads []*thread
	begun   int
	// replicatedReads counts the answered reads in partitions that had several members and feature level 5.
	replicatedReads int
}

// The probabilities of a thread's choices about its session.
const (
	renewChance = 0.04 // the chance of beginning another session before a call
	syncChance  = 0.05 // the chance that a read is linearizable, as Sync is
)

// longestStaleness is longer than an election, so that some bounded reads outlast the loss of a leader.
const longestStaleness = 4 * time.Second

// watchSessions adds the check of sequential consistency, if the workload has sessions, mirrors or backups.
func (r *run) watchSessions() {
	if r.plan.Work.Sessions+r.plan.Work.Mirrors+r.plan.Work.Backups+r.plan.Work.Restores == 0 {
		return
	}
	q := check.NewSequential(r.world.Now, r.addViolation)
	q.LevelOf = func(g check.Group) uint64 { return r.monitor.newest[g].Summary().Level }
	q.Epoch, q.ClockError, q.Partitions = raft.StampOf(r.world.Epoch()), storeTick, r.plan.Cluster.Partitions
	q.KeysMove, q.Exemptions = r.plan.Resizes(), &r.exemptions
	if w := &r.plan.Work; w.Expiring+w.Extended+w.Databases > 0 {
		q.WallClocks = r.wallClocks
	}
	r.sessions, r.monitor.contract.Sequential = sessions{check: q, monitor: r.monitor, threads: r.threads}, q
}

// endSessions stops following the logs when the workload and the last backup are over. Later checks use commands
// that the model does not support.
func (r *run) endSessions() { r.monitor.contract.Sequential = nil }

// drawSession decides whether the operations that the thread is about to submit are calls of its session.
func (t *thread) drawSession() {
	if t.plan.Work.Sessions == 0 || len(t.running) == 0 {
		return
	}
	chance := t.world.Stream("session", uint64(t.client.Node), uint64(t.number), uint64(t.pipeline))
	if !chance.Chance(t.plan.Work.Sessions) {
		return
	}
	if chance.Chance(renewChance) || t.session == nil {
		t.renewSession(chance)
	}
	for _, e := range t.running {
		e.session = t.session
		e.syncs = e.onlyReads() && chance.Chance(syncChance)
	}
}

// renewSession gives the thread a new session, which may continue another thread's session from its token. Two threads of a
// client may also share one session.
func (t *thread) renewSession(chance *sim.Stream) {
	other := t.sessions.threads[chance.IntN(len(t.sessions.threads))]
	if other.client == t.client && other != t && other.session != nil {
		t.session = other.session
		return
	}
	var config router.SessionConfig
	if chance.Chance(0.3) {
		config.MaxStaleness = chance.Between(time.Millisecond, longestStaleness>>chance.IntN(9))
	}
	config.Pooled = chance.Chance(0.15)
	before := other.session
	if chance.Chance(0.3) {
		before = nil
	}
	t.session = t.sessions.begin(t.client.Node, config, before)
}

// begin returns a new session of a client, which continues the session before unless that is nil.
func (s *sessions) begin(client actors.NodeID, config router.SessionConfig, before *session) *session {
	s.begun++
	options := check.SessionOptions{MaxStaleness: config.MaxStaleness}
	if before != nil {
		config.After, options.After = before.routed.Token(), before.checked
	}
	if config.Pooled {
		options.Pool = clientOf(client)
	}
	name := fmt.Sprintf("session %d of client %d", s.begun, clientOf(client))
	return &session{router.NewSession(config), s.check.NewSession(name, options), config.Pooled}
}

// resumeSession replaces a session whose router has crashed. Its token has survived, as it would in a cookie.
func (t *thread) resumeSession() {
	if t.session != nil {
		t.session = t.sessions.begin(t.client.Node, router.SessionConfig{}, t.session)
	}
}

func (e *operation) onlyReads() bool { return !slices.ContainsFunc(e.ops, store.Op.IsWrite) }

// readsAnywhere reports whether e is a read that need not be linearizable.
func (e *operation) readsAnywhere() bool { return e.session != nil && !e.syncs && e.onlyReads() }

// joinSessions puts the calls that are about to be submitted into their session.
func (t *thread) joinSessions() {
	for i, e := range t.running {
		if e.session == nil {
			continue
		}
		e.call.Session, e.call.Linearizable = e.session.routed, e.syncs
		g := groupAt(e.partitions[0])
		e.inSession = e.session.checked.Begin(g, e.ops)
		for _, before := range t.running[:i] {
			if t.orders(before, e) || t.follows(before, e) {
				e.inSession.Follow(before.inSession)
			}
		}
	}
}

// sessionAnswered reports an operation's results to the session check.
func (e *operation) sessionAnswered(c *router.Call) {
	if e.session == nil {
		return
	}
	results := c.Results
	switch stamp, certain := e.contract.RanAt(results); {
	case e.syncs:
		e.inSession.Synced()
	case e.onlyReads() && stamp == 0 && e.contract.ReadInRound():
		e.inSession.Read(results, raft.Stamp(c.Stamp))
	case e.onlyReads():
		e.inSession.Read(results, e.contract.Candidates(results)...)
	case certain && stamp != 0:
		e.inSession.Wrote(stamp, results)
	}
}

// readsAtFollowers reports whether a partition has followers that may answer session reads.
func (o *monitor) readsAtFollowers(g check.Group) bool {
	return o.newest[g] != nil && o.newest[g].Summary().Level >= store.SessionLevel && len(o.consensus.Configuration(g).Members()) > 1
}

// countSessionAnswer records that a session read was answered from the state after an index.
func (o *monitor) countSessionAnswer(g check.Group, applied raft.Index) {
	if int(applied) < o.consensus.Committed(g) {
		o.answersBehind++
	}
}

// frequentSessionReads is how many session reads a run needs before their lack of variety makes it vacuous.
const frequentSessionReads = 300

// missingSessions lists what a run with sessions has failed to test. If each read saw the newest state, the check of
// sequential consistency has only seen linearizable reads.
func (r *run) missingSessions() []string {
	if r.sessions.replicatedReads >= frequentSessionReads && r.monitor.answersBehind == 0 {
		return []string{"a session read at a replica that was behind"}
	}
	return nil
}
