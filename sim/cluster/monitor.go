package cluster

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/internal/stacktrace"
)

// A replicaName identifies the replica of a group on a node.
type replicaName struct {
	node  actors.NodeID
	group raft.GroupID
}

// A monitor translates the events of a world into calls of the checks. It sees packets as they are sent, records as
// they become durable, and entries as they are applied.
type monitor struct {
	latestClocks map[actors.NodeID]raft.Stamp // the latest time that each wall clock has shown before a jump
	irregular    map[actors.NodeID]func()     // ends the exemption of each server whose clocks drift too much

	limitedDisks bool                            // volumes can fill up
	uploads      map[check.Group]*uploadSessions // only if volumes can fill up

	world       *sim.World
	consensus   *check.Consensus
	contract    *check.Contract
	protocol    *check.Protocol
	transfers   *check.Transfers
	rounds      *check.Rounds // nil if there can be only one partition
	report      func(check.Violation)
	polls       []func() // called twice per election timeout
	exemptions  *exempt.Tally
	diskFaults  map[actors.NodeID]int // how many faults in force give each node a reason to halt
	onOldCopy   actors.NodeID         // a node that may also halt, as long as it runs on an older copy of its disk
	hidden      actors.NodeID         // the node in [quarantine]
	leaders     map[check.Group]check.Node
	diskReports map[actors.NodeID]diskReport
	leaderLives map[check.Group]uint64            // the incarnation in which each of those leaders was last heard
	newest      map[check.Group]peer.StateMachine // the machine that was the first to apply the last entry
	copies      *diskCopies                       // is notified of each heartbeat
	copied      []byte                            // the current command, as the state machine gets it
	overload    *overloadWatch
	shortages   *shortageWatch // nil unless memory or volumes are limited
	background  backgroundWatch
	jobs        []*observedJob // the jobs that have not ended
	// atFollower holds the time at which each read with [message.Request.AtFollower] was first sent. toldCommitAt is when a
	// leader last answered each replica's question for its commit index.
	atFollower   map[check.ReadID]time.Duration
	toldCommitAt map[replicaID]time.Duration
	// relayed counts the answers that name no leader, and that a follower has received but not yet passed on.
	relayed map[check.ReadID]int
	// midEntry holds the machine from newest that last began a job for an entry, until that job ends.
	midEntry      map[check.Group]peer.StateMachine
	digests       map[comparisonID]uint64 // the first that a sound replica has sent
	answersBehind int                     // answers to session reads from a state that lacked a committed entry
	directReads   uint64                  // the number of direct reads answered
	// keptForArchive is true for the replicas that have asked their journal to keep entries that the archive lacks.
	keptForArchive map[replicaName]bool
	// gateReplies is set while a gate answers in the name of a replica or the coordinator.
	gateReplies bool
	// healed is set once faults have ended.
	healed      bool
	storeFaults storeFaults
	// releases holds the feature levels of the servers that run older binaries. The servers in refusedLevel have exited
	// because the cluster has a higher level.
	releases     map[actors.NodeID]uint64
	refusedLevel map[actors.NodeID]bool

	// The remaining fields are zero unless the cluster is elastic.
	directory *check.Directory
	detector  *check.Detector
	decisions *decisions
	waits     []wire.Wait // the reasons for waiting that a controller last reported
	paused    string      // why a coordinator has last paused a change of the partition count
	// forgotten is called for each node that ceases to be a member.
	forgotten func(actors.NodeID)
	// tooLate reports whether an initial member can no longer be admitted.
	tooLate func(actors.NodeID) bool
}

func newMonitor(w *sim.World, snapshots snapshot.Config, report func(check.Violation)) *monitor {
	o := &monitor{
		keptForArchive: map[replicaName]bool{},
		uploads:        map[check.Group]*uploadSessions{},
		world:          w,
		consensus:      check.NewConsensus(w.Now, report),
		contract:       check.NewContract(w.Now, report),
		transfers:      check.NewTransfers(w.Now, report, snapshots.FetchTimeout, snapshots.IdleTimeout, snapshots.BytesPerSecond),
		report:         report,
		diskFaults:     map[actors.NodeID]int{},
		releases:       map[actors.NodeID]uint64{},
		refusedLevel:   map[actors.NodeID]bool{},
		newest:         map[check.Group]peer.StateMachine{},
		midEntry:       map[check.Group]peer.StateMachine{},
		atFollower:     map[check.ReadID]time.Duration{},
		toldCommitAt:   map[replicaID]time.Duration{},
		relayed:        map[check.ReadID]int{},
		leaders:        map[check.Group]check.Node{},
		diskReports:    map[actors.NodeID]diskReport{},
		latestClocks:   map[actors.NodeID]raft.Stamp{},
		irregular:      map[actors.NodeID]func(){},
		leaderLives:    map[check.Group]uint64{},
	}
	o.consensus.Epoch = raft.StampOf(w.Epoch())
	o.consensus.Clock = func(n check.Node) raft.Stamp {
		return max(raft.StampOf(w.Clock(actors.NodeID(n)).Wall()), o.latestClocks[actors.NodeID(n)])
	}
	o.digests = map[comparisonID]uint64{}
	o.protocol = check.NewProtocol(o.consensus, electionTimeout)
	w.Observe(sim.KindsOf(sim.Sent), o.sent)
	w.Observe(sim.KindsOf(sim.Delivered), o.delivered)
	w.Observe(sim.KindsOf(sim.Restarted, sim.Halted, sim.Panicked), o.observe)
	w.Observe(sim.KindsOf(sim.Crashed, sim.Halted, sim.Panicked, sim.Paused, sim.Restarted, sim.Resumed), o.nodeChanged)
	w.Observe(sim.KindsOf(sim.Marked), o.marked)
	w.Observe(sim.KindsOf(sim.DiskDone), o.diskDone)
	o.watchNewWaiters()
	o.pollChecks()
	return o
}

func (o *monitor) countExemptions(t *exempt.Tally) {
	o.exemptions, o.consensus.Exemptions, o.contract.Exemptions, o.transfers.Exemptions = t, t, t, t
}

// electionTimeout is the election timeout of every server.
var electionTimeout = node.Default(ring.Map{}).Raft.ElectionTimeout

// pollChecks periodically lets the checks detect missed deadlines.
func (o *monitor) pollChecks() {
	o.protocol.Tick()
	for _, poll := range o.polls {
		poll()
	}
	if o.detector != nil {
		o.detector.Tick()
		o.decisions.controller.Tick()
	}
	o.world.After(electionTimeout/2, o.pollChecks)
}

// marked reports to the checks that a replica is about to apply entries a second time.
func (o *monitor) marked(e *sim.Event) {
	if e.Text == peer.MarkStateRebuilt {
		o.consensus.Rebuilt(groupOf(e.From.Name), check.Node(e.Node))
	}
}

// nodeChanged reports to the checks whether a server is running.
func (o *monitor) nodeChanged(e *sim.Event) {
	n := check.Node(e.Node)
	switch {
	case e.Node.IsClient():
	case e.Kind == sim.Restarted || e.Kind == sim.Resumed:
		o.protocol.NodeUp(n, e.Kind == sim.Restarted)
	default:
		o.protocol.NodeDown(n)
		if e.Kind != sim.Paused {
			o.transfers.ProcessEnded(n)
		}
	}
}

// inexact exempts a server from the timing checks until recovered is called.
func (o *monitor) inexact(n check.Node) (recovered func()) {
	o.protocol.NodeSlow(n)
	o.transfers.NodeSlow(n)
	return func() {
		o.protocol.NodeRecovered(n)
		o.transfers.NodeRecovered(n)
	}
}

// mayHalt lets a server halt until repaired is called.
func (o *monitor) mayHalt(n actors.NodeID) (repaired func()) {
	o.diskFaults[n]++
	return func() { o.diskFaults[n]-- }
}

// liftAll returns a function that calls the given functions in order. Only its first call has an effect.
func liftAll(lifts ...func()) func() {
	return func() {
		pending := lifts
		lifts = nil
		for _, lift := range pending {
			lift()
		}
	}
}

// stuck reports to the checks that a server's disk completes no operation until freed is called.
func (o *monitor) stuck(n check.Node) (freed func()) {
	o.protocol.DiskStuck(n)
	o.transfers.NodeSlow(n)
	return func() {
		o.protocol.DiskResumed(n)
		o.transfers.NodeRecovered(n)
	}
}

// Servers that exceed these bounds are exempt from the timing checks. On such a server, the arrival time of a message
// says too little about when it was handled, and its clock says too little about how long it has waited.
const (
	maxExactCost  = 200 * time.Microsecond
	maxExactDrift = 40_000 // in parts per million; other servers may use the rest of the production bound
)

// noteCost reports to the checks how long a call of an actor takes on a server, until ended is called.
func (r *run) noteCost(n actors.NodeID, cost time.Duration) (ended func()) {
	if cost > maxExactCost {
		return r.monitor.inexact(check.Node(n))
	}
	return func() {}
}

// noteDrift reports to the checks at which rate the clocks of a server run from now on.
func (r *run) noteDrift(n actors.NodeID, drift int) {
	r.monitor.protocol.ClockDrifts(check.Node(n), drift)
	r.monitor.setIrregular(n, max(drift, -drift) > maxExactDrift)
}

// setIrregular records whether the clocks of a server drift so much that it is exempt from the timing checks.
func (o *monitor) setIrregular(n actors.NodeID, irregular bool) {
	if recovered := o.irregular[n]; recovered != nil {
		recovered()
		delete(o.irregular, n)
	}
	if irregular {
		o.irregular[n] = o.inexact(check.Node(n))
	}
}

func (o *monitor) observe(e *sim.Event) {
	switch e.Kind {
	case sim.Restarted:
		o.restarted(e.Node)
	case sim.Halted:
		o.halted(e)
	case sim.Panicked:
		o.fail(check.NoPanic, check.Node(e.Node), strings.TrimSpace(fmt.Sprintf("%v: %s\n%s", e.From, e.Text, e.Stack)))
	}
}

func (o *monitor) restarted(n actors.NodeID) {
	if n.IsClient() {
		o.contract.ClientRestarted(clientOf(n))
	} else {
		o.consensus.Restarted(check.Node(n))
	}
}

// halted reports a violation if a node has halted without a reason.
func (o *monitor) halted(e *sim.Event) {
	removed := errors.Is(e.Err, node.ErrRemoved) && o.directory != nil && o.directory.Map().WasRemoved(ring.NodeID(e.Node))
	tooLate := errors.Is(e.Err, node.ErrNoWitnesses) && o.tooLate(e.Node)
	hasFaultyDisk := o.diskFaults[e.Node] > 0 || e.Node == o.onOldCopy
	if o.directory != nil && o.lacks(e.Node, o.directory.Map().Level) {
		o.refusedLevel[e.Node] = true
	} else if !removed && !tooLate && !o.exemptions.Excuses(exempt.HaltOnFaultyDisk, hasFaultyDisk) {
		o.fail(check.Recovery, check.Node(e.Node), fmt.Sprintf("%v halted although its disk had no fault: %v", e.From, e.Err))
	}
}

// sent reports to the checks a message that was sent to another node or to the harness.
func (o *monitor) sent(e *sim.Event) {
	if o.gateReplies || e.From.Name == forgerName {
		return
	}
	switch m := e.Message.(type) {
	case raft.Message:
		g := groupOf(e.To.Name)
		o.sentRaft(g, &m)
		o.protocol.MessageSent(g, m)
	case message.Request:
		if m.Target != nil { // a detour is only a slower network
			direct := *e
			direct.To = *m.Target
			e = &direct
		}
		if e.To.Name == wire.CoordinatorName {
			if m.Client == nil {
				o.contract.SentToCoordinator(clientOf(e.Node), m.Body)
			}
		} else if e.To.Name != wire.Name && m.LogFrom == 0 {
			o.asked(e, m)
		}
	case message.Response:
		if e.To == (actors.Ref{}) {
			o.protocol.AdminAnswered(m.ID)
		} else if e.From.Name != wire.Name && e.From.Name != wire.CoordinatorName && m.Target == nil {
			o.answered(e, m)
		} else if e.From.Name == wire.CoordinatorName && m.Outcome == message.Done && m.Download == 0 {
			o.rounds.CoordinatorAnswered(check.Node(e.Node), m.Body, m.Stamp)
		}
	case journal.Append:
		o.protocol.SaveRequested(check.Group(m.Group), check.Node(e.Node))
	case journal.Release:
		o.keptForArchive[replicaName{e.Node, m.Group}] = m.ArchiveFrom != 0
	case node.Heartbeat:
		o.copies.sentHeartbeat(e.Node, e.To.Node, &m)
	case peer.Panicked:
		if !o.storeFaults.fatal || m.Value != injectedPanic {
			o.fail(check.NoPanic, check.Node(e.Node), fmt.Sprintf("%v: %s\n%s", e.From, m.Value, stacktrace.Trim([]byte(m.Stack))))
		}
		o.protocol.ReplicaStopped(check.Group(m.Group), check.Node(e.Node))
	case peer.Digest:
		o.digestSent(e, m)
	case snapshot.Withhold:
		o.replicaQuarantined(replicaID{check.Group(m.Group), e.Node})
		o.protocol.ReplicaStopped(check.Group(m.Group), check.Node(e.Node))
	case peer.NodeEnded:
		if g, isPeer := message.GroupOf(e.To.Name); isPeer {
			o.protocol.HintReceived(check.Group(g), check.Node(e.Node), check.Node(m.Node))
		}
	case peer.SpaceRequest:
		o.protocol.AwaitsSpace(check.Group(m.Group), check.Node(e.Node), true)
	case peer.SpaceAnswer:
		o.protocol.AwaitsSpace(groupOf(e.To.Name), check.Node(e.Node), false)
	case snapshot.Keep:
		o.consensus.SnapshotKept(check.Group(m.Group), check.Node(e.Node), m.Index)
	case node.Left:
		kept := m.Kept
		if m.KeptDirectory {
			kept++
		}
		o.protocol.LeadershipHandedOver(check.Node(e.Node), kept)
	case snapshot.PieceRequest, snapshot.Piece:
		o.snapshotMessage(e)
	}
}

// admitted reports to the checks that a gate has rebuilt a request. The forger's requests count only in their rebuilt form.
func (o *monitor) admitted(from, to actors.Ref, rebuilt message.Request, originalBody []byte) {
	switch {
	case from.Name == forgerName:
		rebuilt.Seen = 0 // the forger may reuse a serial with a lower stamp
		o.sent(&sim.Event{Node: from.Node, To: to, Message: rebuilt})
	case !rebuilt.Read && len(rebuilt.Body) > 0:
		chosen, _ := store.DecodeCommand(originalBody) // the gate has decoded it
		stored, _ := store.DecodeCommand(rebuilt.Body)
		o.contract.SessionRenamed(chosen.Session.ID, stored.Session.ID)
	}
}

// sentRaft reports to the checks what a Raft message claims or guarantees.
func (o *monitor) sentRaft(g check.Group, m *raft.Message) {
	o.consensus.MessageSent(g, m.From)
	switch m.Kind {
	case raft.AppendEntries, raft.Heartbeat, raft.Quiesce:
		o.leaders[g], o.leaderLives[g] = m.From, o.world.Incarnation(actors.NodeID(m.From))
		o.consensus.Led(g, m.From, m.Term)
		if m.Kind != raft.Quiesce { // a Quiesce carries the end of the log instead
			o.consensus.CommitIndexSent(g, *m)
		}
		if m.Closed != 0 {
			o.consensus.ClosedSent(g, m.From, m.Commit, m.Closed)
		}
	case raft.RequestPreVote:
		o.consensus.LogPositionSent(g, m.From, m.Index, m.LogTerm)
	case raft.RejectEntries:
		o.consensus.LogPositionSent(g, m.From, m.Hint, m.LogTerm)
	case raft.RequestVote:
		o.consensus.LogPositionSent(g, m.From, m.Index, m.LogTerm)
		o.consensus.Voted(g, m.From, m.Term, m.From)
	case raft.GrantVote:
		o.consensus.Voted(g, m.From, m.Term, m.To)
	case raft.AskCommit:
		o.consensus.ReadRequested(g, check.QuestionOf(m))
	case raft.TellCommit:
		o.consensus.QuestionAnswered(g, m)
		o.protocol.ReadAnswered(g, check.QuestionOf(m))
		o.toldCommitAt[replicaID{g, actors.NodeID(m.To)}] = o.world.Now()
	case raft.AcceptEntries:
		o.consensus.Acknowledged(g, m.From, m.Term, m.Index)
	}
}

// asked reports a client's request to the checks. A command that a follower relays is already known to them.
func (o *monitor) asked(e *sim.Event, q message.Request) {
	g := groupOf(e.To.Name)
	if q.Read {
		read := question(actors.Ref{Node: e.Node}, e.To.Node, q.ID, q.Client)
		o.consensus.ReadRequested(g, read)
		if _, isKnown := o.atFollower[read]; q.AtFollower && !isKnown {
			o.atFollower[read] = e.At
		}
		if q.Reached != 0 {
			o.consensus.SessionReadRequested(g, read, q.Reached)
		}
		if e.To.Node == e.Node { // no packet is delivered within a node
			o.protocol.ReadReceived(read)
		}
	} else if q.Client == nil && g != check.DirectoryGroup {
		sender := check.Client(0) // zero stands for a coordinator
		if e.Node.IsClient() {
			sender = clientOf(e.Node)
		}
		o.contract.CommandSentAfter(sender, g, q.Body, q.Seen)
	}
}

// isFollowerRead reports whether a node that names the given leader has answered a read as a follower. A follower that is slow
// to apply its log may be elected after its former leader has confirmed the read.
func (o *monitor) isFollowerRead(g check.Group, q check.ReadID, leader check.Node) bool {
	sentAt, atFollower := o.atFollower[q]
	wasConfirmed := o.toldCommitAt[replicaID{g, actors.NodeID(q.Node)}] > sentAt
	return atFollower && (leader != q.Node || o.exemptions.Excuses(exempt.ElectedDuringRead, wasConfirmed))
}

// answered reports a node's response to the checks, if it may answer a read or is a refusal.
func (o *monitor) answered(e *sim.Event, r message.Response) {
	g, n := groupOf(e.From.Name), check.Node(e.Node)
	q := question(e.To, e.Node, r.ID, r.Client)
	switch {
	case r.Observed != 0 && o.consensus.SessionReadAnswered(g, q, r.Position):
		o.countSessionAnswer(g, r.Position)
	case r.Outcome == message.Done && o.isFollowerRead(g, q, r.Leader):
		o.consensus.FollowerReadAnswered(g, q, r.Position)
	case r.Client == nil && r.Leader != raft.None && r.Leader != n && r.Outcome != message.NotLeader:
		// A follower relays its leader's answer.
	case r.Client == nil && r.Leader == raft.None && o.relayed[q] > 0:
		o.relayed[q]-- // also a relayed answer, from a leader that has stepped down during a long read
	case r.Outcome == message.Done:
		o.consensus.ReadAnswered(g, q)
		o.protocol.ReadAnswered(g, q)
	case r.Outcome != message.Overloaded:
	case string(r.Body) == message.Blocked, string(r.Body) == message.Premature, string(r.Body) == message.DiskFull && o.limitedDisks,
		string(r.Body) == message.Disputed && o.storeFaults.hasAltered(g):
		o.protocol.CommandHeldBack(g, n)
	default:
		o.protocol.CommandRefused(g, n)
	}
}

// delivered reports to the checks that a packet has arrived.
func (o *monitor) delivered(e *sim.Event) {
	if q, ok := e.Message.(message.Request); ok && q.Read && q.LogFrom == 0 {
		o.protocol.ReadReceived(question(e.From, e.Node, q.ID, q.Client))
	}
	switch m := e.Message.(type) {
	case snapshot.PieceRequest, snapshot.Piece: // a client's backup uses these messages too
		o.snapshotMessage(e)
	case message.Response:
		if m.Client != nil && m.Leader == raft.None && m.Outcome == message.Done {
			o.relayed[question(e.From, e.Node, m.ID, m.Client)]++
		}
	}
	if e.Node.IsClient() || e.From.Node.IsClient() {
		return
	}
	o.protocol.PacketReceived(check.Node(e.Node), check.Node(e.From.Node))
	switch m := e.Message.(type) {
	case node.Heartbeat:
		o.copies.gotHeartbeat(e.Node, e.From.Node, &m)
	case raft.Message:
		o.protocol.MessageReceived(groupOf(e.To.Name), m)
		if m.Kind == raft.AskCommit {
			o.protocol.ReadReceived(check.QuestionOf(&m))
		}
		if (m.Kind == raft.TellTerm || m.Kind == raft.TellDamage) && m.Round > 0 {
			o.consensus.TermReceived(groupOf(e.To.Name), m.To, m.From)
		}
	}
}

// question identifies a read that a client has sent to a node, directly or through another node.
func question(from actors.Ref, node actors.NodeID, number uint64, relayed *actors.Ref) check.ReadID {
	if relayed != nil {
		from = *relayed
	}
	return check.ReadID{Client: uint64(from.Node), Number: number, Node: check.Node(node)}
}

// groupOf returns the group that a peer's name refers to.
func groupOf(name string) check.Group {
	g, isPeer := message.GroupOf(name)
	if !isPeer {
		panic(fmt.Sprintf("%q is not the name of a replica", name))
	}
	return check.Group(g)
}

// clientOf returns the client number of a client's node.
func clientOf(n actors.NodeID) check.Client { return check.Client(n &^ actors.ClientBit) }

// snapshotMessage reports to the checks that a request or a response for a snapshot piece was sent or delivered.
func (o *monitor) snapshotMessage(e *sim.Event) {
	from, to := check.Node(e.From.Node), check.Node(e.To.Node)
	switch m := e.Message.(type) {
	case snapshot.PieceRequest:
		o.pieceRequest(e.Kind, to, from, m)
	case snapshot.Piece:
		o.pieceResponse(e.Kind, from, to, m)
	}
}

// pieceRequest handles a request that the node by has sent to the snapshot's sender.
func (o *monitor) pieceRequest(kind sim.Kind, sender, by check.Node, m snapshot.PieceRequest) {
	file := fileOf(m.Group, m.Index, m.Term)
	switch {
	case kind == sim.Sent && m.Done:
		o.transfers.CancelSent(sender, by, file)
	case kind == sim.Sent:
		o.transfers.PieceRequested(sender, by, file)
	case m.Done:
		o.transfers.CancelReceived(sender, by, file)
	default:
		o.transfers.RequestReceived(sender, by, file)
	}
}

// pieceResponse handles the sender's response to the node by.
func (o *monitor) pieceResponse(kind sim.Kind, sender, by check.Node, m snapshot.Piece) {
	file := fileOf(m.Group, m.Index, m.Term)
	switch {
	case kind == sim.Delivered:
		o.transfers.AnswerReceived(sender, by, file)
		if m.Answer == snapshot.Sent && o.consensus.Configuration(check.Group(m.Group)).Has(by) {
			o.protocol.PieceDelivered(check.Group(m.Group), sender, m.Index, m.Number)
		}
	case m.Answer == snapshot.Sent:
		o.transfers.PieceSent(sender, by, file)
		o.transfers.BytesSent(sender, len(m.Data))
	case m.Answer == snapshot.Gone:
		o.transfers.RefusalSent(sender, by, file)
	}
}

// diskDone reports the progress of snapshots on volumes that can fill up.
func (o *monitor) diskDone(e *sim.Event) {
	m, isPiece := e.Message.(actors.FileWritten)
	if !isPiece || m.Err != nil || !o.limitedDisks {
		return
	}
	var group check.Group
	var index raft.Index
	if _, err := fmt.Sscanf(m.File, "snapshot-%d-%d-", &group, &index); err == nil {
		o.protocol.PieceWritten(group, check.Node(e.Node), index, m.Pieces)
	}
}

// fileOf returns the file name of a snapshot.
func fileOf(g raft.GroupID, i raft.Index, t raft.Term) string {
	return fmt.Sprintf("snapshot-%d-%d-%d", g, i, t)
}

// watchDirectory adds the checks of an elastic cluster.
func (o *monitor) watchDirectory(first ring.Map) {
	o.directory = check.NewDirectory(o.consensus, first)
	unmet := o.protocol.MayNotSend
	o.protocol.MayNotSend = func(n, other check.Node) bool {
		return unmet(n, other) || o.directory.Map().WasRemoved(ring.NodeID(other))
	}
	o.detector = check.NewDetector(o.directory, o.protocol)
	o.decisions = o.watchDecisions()
	o.world.Observe(sim.KindsOf(sim.Sent, sim.Delivered, sim.DiskDone), o.observeElastic)
}

func (o *monitor) observeElastic(e *sim.Event) {
	n := check.Node(e.Node)
	switch m := e.Message.(type) {
	case node.Heartbeat:
		if e.Kind == sim.Delivered {
			o.detector.HeartbeatReceived(n, check.Node(e.From.Node))
		}
	case actors.FileSealed:
		if m.Err == nil && e.Node != o.onOldCopy {
			o.directory.MapSealed(n, epochOfFile(m.File))
		}
	case message.Status:
		o.directory.StatusReported(check.Group(m.Group), m.Raft)
	case wire.NodeStatus:
		if !m.Recovered || m.Stuck {
			o.detector.Unfit(check.Node(e.From.Node))
		}
		if m.Directory.Raft.Role == raft.Leader {
			o.waits = m.Waits
		}
		if m.Coordinator.Paused != "" {
			o.paused = m.Coordinator.Paused
		}
	case message.Request:
		if e.Packet == 0 && e.To == peerOf(e.Node, ring.Directory) {
			c, _ := directory.DecodeCommand(m.Body) // an invalid command has no steps
			o.detector.StepsProposed(c.Steps)
		}
	}
}

// A MapChange is the event that observers of [sim.Shown] receive for each map that the directory group commits.
type MapChange struct{ Before, After ring.Map }

// String names the epoch.
func (c MapChange) String() string { return fmt.Sprintf("the map of epoch %d", c.After.Epoch) }

// mapCommitted is called when the replica on n is the first to apply an entry of the directory group. The argument
// answer is that replica's reply to a read.
func (o *monitor) mapCommitted(n check.Node, answer []byte) {
	reply, err := directory.DecodeReply(answer)
	if err != nil {
		o.fail(check.OneMap, n, fmt.Sprintf("the directory replica on node %d has no valid cluster map: %v", n, err))
		return
	}
	if reply.Refusal != nil {
		return // the directory group has no map yet
	}
	c := MapChange{o.directory.Map(), reply.Map}
	o.directory.MapCommitted(c.After)
	if c.After.Epoch <= c.Before.Epoch {
		return
	}
	o.rounds.AddGroups(len(c.After.Owners))
	for p := len(c.Before.Owners); p < len(c.After.Owners); p++ {
		o.leaders[groupAt(p)] = check.Node(c.After.Owners[p][0]) // until a leader is seen
	}
	o.world.Show(actors.NodeID(n), c)
	for _, member := range c.Before.Members {
		if c.After.WasRemoved(member.ID) {
			o.forgotten(actors.NodeID(member.ID))
		}
	}
}

// epochOfFile returns the epoch of the map in a file, or zero if it holds something else.
func epochOfFile(file string) uint64 {
	epoch, _ := strconv.ParseUint(strings.TrimPrefix(file, "map-"), 10, 64)
	return epoch
}

// groupNamed matches the name of a group in messages from code that knows nothing of partitions.
var groupNamed = regexp.MustCompile(`\bgroup ([0-9]+)`)

// fail reports a violation by a node. If the text names a group, it adds the partition that the group stands for.
func (o *monitor) fail(rule string, n check.Node, text string) {
	about := check.About{Node: n}
	if at := groupNamed.FindStringSubmatchIndex(text); at != nil {
		g, _ := strconv.ParseUint(text[at[2]:at[3]], 10, 64)
		about.Group = check.Group(g)
		text = fmt.Sprintf("%s (%v)%s", text[:at[1]], about.Group, text[at[1]:])
	}
	o.report(check.Violation{Check: rule, At: o.world.Now(), Text: text, About: about})
}
