package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/archive"
	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/internal/plural"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A Report holds the verdict of a run and the reasons for it.
type Report struct {
	Plan       plan.Plan // the plan, with the node that each strike actually hit
	Verdict    check.Verdict
	Violations []check.Violation
	// Missing lists what the plan asked for but did not happen, which makes the run vacuous.
	Missing   []string
	Hash      uint64           // the hash of the trace
	Simulated time.Duration    // how much simulated time passed
	Done      []plan.Selection // the operations that the clients ran
	Answered  int              // operations that were answered
	Failed    int              // operations that certainly had no effect
	Unknown   int              // operations whose outcome is unknown
	Decided   int              // committed entries, summed over all groups
	Terms     int              // terms that had a leader, summed over all groups
	Pauses    Pauses
	Mirrors   MirrorCounts
	Faults    []Count
	Marks     []Count // rare branches that were reached, in the order of [Marks]
	Stats     sim.Stats
	Judgement check.HistoryResult
	Bands     []check.Annotation // when each fault was in force
	// Exemptions has the sorted names of the exemptions that applied. docs/reference/checks.md lists them.
	Exemptions []string
}

// A Count is how often something happened.
type Count struct {
	Name  string
	Count int
}

// String prints the report in one line.
func (r Report) String() string {
	s := fmt.Sprintf("seed %d: %v", r.Plan.Seed, r.Verdict)
	if len(r.Violations) > 0 {
		s += ": " + r.Violations[0].String()
	}
	if len(r.Missing) > 0 {
		s += fmt.Sprintf(": missing %v", r.Missing)
	}
	return s
}

// judge builds the report.
func (r *run) judge() Report {
	report := Report{
		Plan:      r.plan,
		Hash:      r.world.Hash(),
		Simulated: r.world.Now(),
		Done:      r.done(),
		Answered:  r.outcomes.answered,
		Failed:    r.outcomes.unavailable,
		Unknown:   r.outcomes.unknown,
		Pauses:    r.service.pauses,
		Mirrors:   r.mirrors.counts,
		Stats:     r.world.Stats(),
		Judgement: r.judgement(),
		Bands:     r.bands,
		Faults:    r.faults(),
		Marks:     r.marks(),
	}
	for p := range r.groups() {
		report.Decided += r.monitor.consensus.Committed(groupAt(p))
		report.Terms += r.monitor.consensus.Terms(groupAt(p))
	}
	if report.Judgement.Verdict == check.Violated {
		r.fail(report.Judgement.Check, fmt.Sprintf("the operations on %q are not linearizable: no order explains the results that clients saw", report.Judgement.Key))
	}
	if r.sessions.check != nil {
		r.sessions.check.Finish()
	}
	report.Violations = r.violations
	report.Missing = r.missing(report)
	report.Exemptions = r.exemptions.Names()
	report.Verdict = verdict(report)
	return report
}

// judgement runs Porcupine, unless its result no longer matters.
func (r *run) judgement() check.HistoryResult {
	if r.over() || (r.goal.check != "" && r.goal.check != check.Linearizability && r.goal.check != check.ExpiryOnTime) {
		return check.HistoryResult{}
	}
	if r.plan.Work.Expiring+r.plan.Work.Extended > 0 {
		r.history.ClockError, r.history.WallClocks = storeTick, r.wallClocks
	}
	return r.history.Check(judgeLimit)
}

// done lists the operations of each thread.
func (r *run) done() (list []plan.Selection) {
	for _, t := range r.threads {
		if t.turns > 0 {
			list = append(list, plan.Selection{
				Client: t.clientNumber(), Lane: t.number, Operations: []plan.Range{{Min: 1, Max: t.turns}},
			})
		}
	}
	return list
}

func verdict(r Report) check.Verdict {
	switch {
	case len(r.Violations) > 0:
		return check.Violated
	case r.Judgement.Verdict == check.Inconclusive:
		return check.Inconclusive
	case len(r.Missing) > 0:
		return check.Vacuous
	}
	return check.Pass
}

// faults counts the faults by name: strikes first, then the faults that the network and the disks produced by
// themselves.
func (r *run) faults() (list []Count) {
	for _, k := range plan.Kinds() {
		if n := r.strikes[k]; n > 0 {
			list = append(list, Count{string(k), n})
		}
	}
	for _, c := range r.ambientFaults() {
		if c.Count > 0 {
			list = append(list, c)
		}
	}
	return list
}

// ambientFaults counts the random faults of the network and the disks that no strike caused.
func (r *run) ambientFaults() (list []Count) {
	for _, t := range r.network.Tallies() {
		switch t.Name {
		case "loss":
			list = append(list, Count{t.Name, int(t.Lost)})
		case "duplicate":
			list = append(list, Count{t.Name, int(t.Duplicated)})
		case "reorder":
			list = append(list, Count{t.Name, int(t.Delayed)})
		case farLink:
			list = append(list, Count{t.Name, int(t.Delayed)})
		case narrowLink:
			list = append(list, Count{t.Name, int(t.Lost)})
		}
	}
	if r.queues != nil && r.plan.Limits.Bandwidth > 0 {
		list = append(list, Count{narrowLink, int(r.queues.Dropped())})
	}
	list = append(list, Count{"full mailbox", int(r.world.Stats().Refused)}, Count{"absence", r.returned})
	torn, lost, recovered := 0, 0, 0
	for _, n := range slices.Concat(r.servers, r.fleet.retired) {
		c := r.disks[n].Counts()
		torn += int(c.Torn)
		lost += int(c.LostRecords)
		recovered += int(c.Recoveries)
	}
	return append(list, Count{"torn record", torn}, Count{"lost record", lost}, Count{"recovered log", recovered})
}

// Marks returns the marks of everything that runs in a cluster, by package.
func Marks() []actors.Mark {
	return slices.Concat(peer.Marks(), journal.Marks(), snapshot.Marks(), node.Marks(), router.Marks(), backup.Marks(), archive.Marks(),
		balanceMarks)
}

// marks counts the marks that were reached in this run, in the order of [Marks].
func (r *run) marks() (list []Count) {
	counts := map[string]int{markReplicaBalanced: r.balanced.replicas, markLeaderBalanced: r.balanced.leaders}
	maps.Copy(counts, r.world.Marks())
	for _, m := range Marks() {
		if n := counts[m.Name]; n > 0 {
			list = append(list, Count{m.Name, n})
		}
	}
	return list
}

// frequent is how often a plan must schedule a fault before a run in which it never happened counts as vacuous. A fault
// that is scheduled less often may find no target by chance, since in some runs the only server is down half of the
// time.
const frequent = 8

// missing lists what should have happened and did not.
func (r *run) missing(report Report) (list []string) {
	if report.Answered == 0 {
		list = append(list, "a reply to a client")
	}
	for p := range r.plan.Cluster.Partitions {
		if r.monitor.consensus.Committed(groupAt(p)) == 0 {
			list = append(list, fmt.Sprintf("a committed entry in partition %d", p))
		}
	}
	for _, k := range plan.Kinds() {
		if r.neverHappened(k) {
			list = append(list, string(k))
		}
	}
	return slices.Concat(list, r.missingTraits(report), r.missingSessions(), r.missingMirrors())
}

// neverHappened reports whether a kind of fault was scheduled but never seen. Either the run ended before it, or it was
// scheduled many times and found no target or affected no packet.
func (r *run) neverHappened(k plan.FaultKind) bool {
	ordered := 0
	for _, s := range r.plan.Strikes {
		if s.Kind == k {
			ordered++
		}
	}
	// Such a fault needs a leader, an unused server, or data that a disk may not hold or be asked for.
	mayLackTarget := k.OfPartition() || k.TriesAllServers() || failuresOf[k] != nil || k.Family() == plan.Growth
	switch {
	case ordered == 0:
		return false
	case r.strikes[k]+r.idle[k] == 0:
		return true
	case r.strikes[k] == 0:
		return !r.excuses(exempt.FaultWithoutTarget, ordered < frequent || mayLackTarget)
	}
	return r.hadNoEffect(k) && !r.excuses(exempt.FaultWithoutTarget, r.strikes[k] < frequent || r.fleet.hadOneServer || mayLackTarget)
}

// hadNoEffect reports whether a kind of network fault affected no packet.
func (r *run) hadNoEffect(k plan.FaultKind) bool {
	for _, t := range r.network.Tallies() {
		if t.Name == string(k) {
			return t.Lost+t.Delayed == 0
		}
	}
	return false
}

// missingTraits lists the network faults that the plan enables and that never happened.
func (r *run) missingTraits(report Report) (list []string) {
	for _, t := range []struct {
		name    string
		enabled bool
	}{
		{"loss", r.plan.Network.Loss > 0}, {"duplicate", r.plan.Network.Duplicate > 0}, {"reorder", r.plan.Network.Reorder > 0},
	} {
		if t.enabled && r.plan.Cluster.Nodes > 1 && !slices.ContainsFunc(report.Faults, func(c Count) bool { return c.Name == t.name }) {
			list = append(list, t.name)
		}
	}
	return list
}

// failf reports that something did not happen in time. The first line of the text says what was expected, the second
// lists the faults that are still in force, and the rest describe the map and each group that has not converged.
func (r *run) failf(rule, format string, args ...any) {
	lines := slices.Concat([]string{fmt.Sprintf(format, args...), r.faultsInForce()}, r.describeMap(), r.describeGroups())
	r.fail(rule, strings.Join(lines, "\n"))
}

// faultsInForce lists the cut and clogged links, paused nodes and faulty disks. After healing they should concern only
// servers that stay away. Any other fault means that the simulator itself is wrong.
func (r *run) faultsInForce() string {
	var faults []string
	for name, rule := range r.network.InForce() {
		if name != usualDelay && name != farLink {
			faults = append(faults, fmt.Sprintf("%s %+v", name, rule))
		}
	}
	for _, n := range append(slices.Clone(r.servers), r.clientNodes()...) {
		if r.world.Paused(n) {
			faults = append(faults, fmt.Sprintf("node %v is paused", n))
		}
	}
	for _, n := range r.servers {
		for _, f := range r.disks[n].InForce() {
			faults = append(faults, fmt.Sprintf("the disk of node %v is %s", n, f))
		}
	}
	if len(faults) == 0 {
		return "no link is cut or clogged, no node is paused, and no disk is stuck, slow or full"
	}
	return "faults still active: " + strings.Join(faults, "; ")
}

// describeGroups describes the groups that have not converged, or all groups if all have converged.
func (r *run) describeGroups() []string {
	var all, open []string
	for p := range r.groups() {
		report := r.describeGroup(p)
		all = append(all, report...)
		if r.monitor.consensus.Converged(groupAt(p)) != nil {
			open = append(open, report...)
		}
	}
	if len(open) > 0 {
		return open
	}
	return all
}

// describeGroup describes one group, with a line for the group and a line for each replica.
func (r *run) describeGroup(partition int) []string {
	g := groupAt(partition)
	members := r.monitor.consensus.Configuration(g)
	leader := "no known leader"
	if r.monitor.consensus.Terms(g) > 0 {
		leader = fmt.Sprintf("the last known leader is node %d", r.monitor.leaders[g])
	}
	lines := []string{fmt.Sprintf("%v with members %v: %s; %s", g, members, leader, plural.Count(r.monitor.consensus.Committed(g), "committed entry"))}
	for _, n := range r.servers {
		if f := r.monitor.consensus.Replica(g, check.Node(n)); members.Has(check.Node(n)) || f.Last > 0 {
			lines = append(lines, fmt.Sprintf("  node %v%s: %s", n, r.health(n, f), r.describeReplica(replicaID{g, n}, f)))
		}
	}
	return lines
}

// health describes what keeps a node from working.
func (r *run) health(n actors.NodeID, f check.ReplicaState) (text string) {
	if !r.world.Up(n) {
		text += ", down"
	}
	if r.world.Paused(n) {
		text += ", paused"
	}
	if f.Damaged {
		text += ", damaged"
	}
	if d := r.disks[n].Waiting(); d > 0 {
		text += ", " + plural.Count(d, "pending disk operation")
	}
	if waiting := r.world.MailboxLen(n); waiting > 0 {
		text += ", " + plural.Count(waiting, "queued message")
	}
	return text
}

func (r *run) describeReplica(s replicaID, f check.ReplicaState) string {
	text := fmt.Sprintf("term %d, log %d..%d, applied %d", f.Term, f.Snapshot+1, f.Last, f.Applied)
	if f.Commit > 0 {
		text += fmt.Sprintf(", reported commit index %d", f.Commit)
	}
	if sent, any := r.last.sent[s]; any {
		text += fmt.Sprintf("; sent %v to node %d at %v", sent.kind, sent.partner, sent.at)
	} else {
		text += "; sent nothing since healing"
	}
	if got, any := r.last.got[s]; any {
		text += fmt.Sprintf("; received %v from node %d at %v", got.kind, got.partner, got.at)
	} else {
		text += "; received nothing since healing"
	}
	return text
}

// lastMessages records the last messages that replicas exchanged, and when servers last wrote to a log, since
// everything was healed.
type lastMessages struct {
	sent  map[replicaID]lastMessage // by sender
	got   map[replicaID]lastMessage // by receiver
	wrote map[actors.NodeID]time.Duration
}

// A replicaID identifies a replica.
type replicaID struct {
	group check.Group
	node  actors.NodeID
}

// A lastMessage is a message that was sent, or arrived, at a time.
type lastMessage struct {
	at      time.Duration
	kind    raft.MessageKind
	partner raft.ID
}

// observe starts recording. Recording starts only after healing, because it costs time.
func (h *lastMessages) observe(w *sim.World) {
	h.sent, h.got, h.wrote = map[replicaID]lastMessage{}, map[replicaID]lastMessage{}, map[actors.NodeID]time.Duration{}
	w.Observe(sim.KindsOf(sim.Appended), func(e *sim.Event) { h.wrote[e.Node] = e.At })
	w.Observe(sim.KindsOf(sim.Sent, sim.Delivered), func(e *sim.Event) {
		m, ok := e.Message.(raft.Message)
		if !ok {
			return
		}
		at := replicaID{groupOf(e.To.Name), e.Node}
		if e.Kind == sim.Sent {
			h.sent[at] = lastMessage{e.At, m.Kind, m.To}
		} else {
			h.got[at] = lastMessage{e.At, m.Kind, m.From}
		}
	})
}
