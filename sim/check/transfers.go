package check

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/sim/exempt"
)

// Transfers checks how nodes send snapshots to each other, and that files are not removed while they are being read.
type Transfers struct {
	// Exemptions, unless nil, records what the checks have excused.
	Exemptions *exempt.Tally

	now          func() time.Duration
	report       func(Violation)
	fetchTimeout time.Duration // how long a fetch continues without a response
	idleTimeout  time.Duration // how long the sender keeps a file after the last request
	rate         int           // bytes per second that a node may send, summed over all receivers

	slow       slowness
	sent       map[nodeFile][]sentPiece // pieces sent to nodes that may request more
	damaged    map[nodeFile]bool        // files that the harness has damaged
	waitsSince map[fetch]time.Duration  // since when each fetch has waited for a piece
	cancelled  map[fetch]bool           // the sender has received a cancellation, so further pieces do not count
	ended      map[fetch]bool           // the fetching node has cancelled, and has not asked again
	due        map[Node]time.Duration   // when each node's sent bytes are paid for at the permitted rate
}

// A nodeFile is a file on the disk of a node.
type nodeFile struct {
	node Node
	file string
}

// A sentPiece records the last piece of a file that was sent to a node.
type sentPiece struct {
	to Node
	at time.Duration
}

// A fetch is a file that one node wants from another.
type fetch struct {
	from nodeFile
	by   Node
}

// NewTransfers returns an empty Transfers. The function now returns the simulated time, and report receives every
// violation. The timeouts and the rate, in bytes per second, apply to all nodes.
func NewTransfers(now func() time.Duration, report func(Violation), fetchTimeout, idleTimeout time.Duration, rate int) *Transfers {
	return &Transfers{
		now: now, report: report, fetchTimeout: fetchTimeout, idleTimeout: idleTimeout, rate: rate,
		sent: map[nodeFile][]sentPiece{}, damaged: map[nodeFile]bool{},
		waitsSince: map[fetch]time.Duration{}, cancelled: map[fetch]bool{}, ended: map[fetch]bool{}, due: map[Node]time.Duration{},
	}
}

// NodeSlow records that n has a slow CPU, a slow disk or an irregular clock. Its delays may then be its own, so the timing
// checks excuse it until [Transfers.NodeRecovered].
func (t *Transfers) NodeSlow(n Node) { t.slow.begin(n) }

// NodeRecovered ends the cause of one call of [Transfers.NodeSlow].
func (t *Transfers) NodeRecovered(n Node) { t.slow.end(n, t.now()) }

func (t *Transfers) excusesSlow(n Node, within time.Duration) bool {
	return t.Exemptions.Excuses(exempt.SlowNode, t.slow.since(n, t.now()-within))
}

// FileDamaged records that the harness damaged a file of a running node. The node may remove the file at once in order
// to rewrite it.
func (t *Transfers) FileDamaged(n Node, file string) { t.damaged[nodeFile{n, file}] = true }

// PieceRequested records that a node asks a sender for a piece of a file. It must not keep asking a sender that does
// not respond, because a third node may have the file. The time limit allows for pieces that it has received but not
// yet written.
func (t *Transfers) PieceRequested(sender, by Node, file string) {
	f := fetch{nodeFile{sender, file}, by}
	delete(t.ended, f)
	since, waits := t.waitsSince[f]
	switch {
	case !waits:
		t.waitsSince[f] = t.now()
	case t.now()-since > 2*t.fetchTimeout && !t.excusesSlow(by, 2*t.fetchTimeout):
		t.violate(SilentSenders, "node %d is still asking node %d for %s, although nothing has arrived since %v and the fetch timeout is %v",
			by, sender, file, since, t.fetchTimeout)
		delete(t.waitsSince, f)
	}
}

// RequestReceived records that a request for a piece reached the sender. The request supersedes any earlier
// cancellation.
func (t *Transfers) RequestReceived(sender, by Node, file string) {
	delete(t.cancelled, fetch{nodeFile{sender, file}, by})
}

// AnswerReceived is called when any answer about a file reached the node that asked for it.
func (t *Transfers) AnswerReceived(sender, by Node, file string) {
	delete(t.waitsSince, fetch{nodeFile{sender, file}, by})
}

// CancelSent records that a node has cancelled its fetch of a file.
func (t *Transfers) CancelSent(sender, by Node, file string) {
	f := fetch{nodeFile{sender, file}, by}
	delete(t.waitsSince, f)
	t.ended[f] = true
}

// CancelReceived records that the cancellation reached the sender, which may now remove the file.
func (t *Transfers) CancelReceived(sender, by Node, file string) {
	f := fetch{nodeFile{sender, file}, by}
	t.cancelled[f] = true
	t.forgetSent(f)
}

// PieceSent records that a node sends a piece of a file to another node, which may then request more pieces.
func (t *Transfers) PieceSent(sender, to Node, file string) {
	f := fetch{nodeFile{sender, file}, to}
	t.forgetSent(f)
	if !t.cancelled[f] {
		t.sent[f.from] = append(t.sent[f.from], sentPiece{to, t.now()})
	}
}

// RefusalSent records that a node tells another node that it no longer has a file.
func (t *Transfers) RefusalSent(sender, to Node, file string) {
	t.forgetSent(fetch{nodeFile{sender, file}, to})
}

func (t *Transfers) forgetSent(f fetch) {
	t.sent[f.from] = slices.DeleteFunc(t.sent[f.from], func(p sentPiece) bool { return p.to == f.by })
}

// FileRemoved records that n removed a file while the given number of reads of that file were pending. A removal within
// half of the idle timeout after a piece was sent is too early under any clock drift.
func (t *Transfers) FileRemoved(n Node, file string, reads int) {
	f := nodeFile{n, file}
	for _, p := range t.sent[f] {
		if t.now()-p.at < t.idleTimeout/2 && !t.ended[fetch{f, p.to}] && !t.Exemptions.Excuses(exempt.DamagedFile, t.damaged[f]) {
			t.violate(SentIsKept, "node %d deleted %s while node %d was still fetching it; the last piece was sent at %v",
				n, file, p.to, p.at)
		}
	}
	if reads > 0 {
		t.violate(ReadIsKept, "node %d deleted %s while reading it", n, file)
	}
	delete(t.sent, f)
}

// maxCatchUp is how much unused sending time a node may make up for. It exceeds the lateness of the node's timers.
const maxCatchUp = 100 * time.Millisecond

// BytesSent records that n sends some bytes of a snapshot to another node. The rate is limited so that snapshots do not
// delay other messages.
func (t *Transfers) BytesSent(n Node, bytes int) {
	switch {
	case t.now() >= t.due[n]:
	case t.excusesSlow(n, t.due[n]-t.now()):
		t.due[n] = t.now()
	default:
		t.violate(SnapshotsPaced, "node %d exceeded the snapshot rate limit of %d bytes per second", n, t.rate)
	}
	t.due[n] = max(t.due[n], t.now()-maxCatchUp) + atLeast(time.Duration(bytes)*time.Second/time.Duration(t.rate))
}

// ProcessEnded records that the process of n has exited, and so has forgotten its transfers.
func (t *Transfers) ProcessEnded(n Node) {
	delete(t.due, n)
	maps.DeleteFunc(t.sent, func(f nodeFile, _ []sentPiece) bool { return f.node == n })
	maps.DeleteFunc(t.waitsSince, func(f fetch, _ time.Duration) bool { return f.by == n })
}

func (t *Transfers) violate(check, format string, args ...any) {
	t.report(Violation{Check: check, At: t.now(), Text: fmt.Sprintf(format, args...)})
}
