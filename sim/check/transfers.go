package check

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// Transfers holds the checks of snapshots that one node sends to another, and of files that are
// read.
type Transfers struct {
	now          func() time.Duration
	report       func(Violation)
	fetchTimeout time.Duration // how long a fetch goes on while nothing comes
	idleTimeout  time.Duration // how long the sender keeps a file for a node that asks for nothing
	rate         int           // bytes per second that a node may send to all others together

	exempt     map[Node]bool            // from what is measured in time
	sent       map[nodeFile][]sentPiece // to nodes that may come back for more
	damaged    map[nodeFile]bool        // by the harness
	waitsSince map[fetch]time.Duration  // for a piece
	cancelled  map[fetch]bool           // a piece that is sent all the same is of no use
	ended      map[fetch]bool           // the fetching node has cancelled, and has not asked again
	due        map[Node]time.Duration   // when what a node has sent has taken its time
}

// A nodeFile is a file on the disk of a node.
type nodeFile struct {
	node Node
	file string
}

// A sentPiece is the last piece of a file that a node was sent.
type sentPiece struct {
	to Node
	at time.Duration
}

// A fetch is a file that one node wants from another.
type fetch struct {
	from nodeFile
	by   Node
}

// NewTransfers returns checks that know nothing yet. Now is simulated time; report receives every
// violation. The timeouts and the rate, in bytes per second, are those of all nodes.
func NewTransfers(now func() time.Duration, report func(Violation), fetchTimeout, idleTimeout time.Duration, rate int) *Transfers {
	return &Transfers{
		now: now, report: report, fetchTimeout: fetchTimeout, idleTimeout: idleTimeout, rate: rate,
		exempt: map[Node]bool{}, sent: map[nodeFile][]sentPiece{}, damaged: map[nodeFile]bool{},
		waitsSince: map[fetch]time.Duration{}, cancelled: map[fetch]bool{}, ended: map[fetch]bool{}, due: map[Node]time.Duration{},
	}
}

// NodeSlow is told when n computes or writes slowly, or its clocks run oddly, or begin to: it may be
// waiting for itself.
func (t *Transfers) NodeSlow(n Node) { t.exempt[n] = true }

// FileDamaged is told when the harness damaged a file of a node that runs, which may remove it at
// once to write it anew.
func (t *Transfers) FileDamaged(n Node, file string) { t.damaged[nodeFile{n, file}] = true }

// PieceRequested is told when a node asks another one for a piece of a file. It must not go on with
// that while nothing comes, because a third node may have the file. The bound leaves room for pieces
// that it has got and not written yet.
func (t *Transfers) PieceRequested(sender, by Node, file string) {
	f := fetch{nodeFile{sender, file}, by}
	delete(t.ended, f)
	since, waits := t.waitsSince[f]
	switch {
	case !waits:
		t.waitsSince[f] = t.now()
	case t.now()-since > 2*t.fetchTimeout && !t.exempt[by]:
		t.violate(SilentSenders, "node %d is still asking node %d for %s, although nothing has arrived since %v and the fetch timeout is %v",
			by, sender, file, since, t.fetchTimeout)
		delete(t.waitsSince, f)
	}
}

// RequestReceived is told when such a request reached the sender. It outdates a cancellation that came before.
func (t *Transfers) RequestReceived(sender, by Node, file string) {
	delete(t.cancelled, fetch{nodeFile{sender, file}, by})
}

// AnswerReceived is told when any answer about a file reached the node that asked for it.
func (t *Transfers) AnswerReceived(sender, by Node, file string) {
	delete(t.waitsSince, fetch{nodeFile{sender, file}, by})
}

// CancelSent is told when a node tells another one that it wants no more of a file.
func (t *Transfers) CancelSent(sender, by Node, file string) {
	f := fetch{nodeFile{sender, file}, by}
	delete(t.waitsSince, f)
	t.ended[f] = true
}

// CancelReceived is told when that reached the sender: it may remove the file now.
func (t *Transfers) CancelReceived(sender, by Node, file string) {
	f := fetch{nodeFile{sender, file}, by}
	t.cancelled[f] = true
	t.forgetSent(f)
}

// PieceSent is told when a node sends a piece of a file to another one, which may come back for the
// others.
func (t *Transfers) PieceSent(sender, to Node, file string) {
	f := fetch{nodeFile{sender, file}, to}
	t.forgetSent(f)
	if !t.cancelled[f] {
		t.sent[f.from] = append(t.sent[f.from], sentPiece{to, t.now()})
	}
}

// RefusalSent is told when a node tells another one that it does not have a file any more.
func (t *Transfers) RefusalSent(sender, to Node, file string) {
	t.forgetSent(fetch{nodeFile{sender, file}, to})
}

func (t *Transfers) forgetSent(f fetch) {
	t.sent[f.from] = slices.DeleteFunc(t.sent[f.from], func(p sentPiece) bool { return p.to == f.by })
}

// FileRemoved is told when n removed a file from its disk while it waited for so many pieces of it
// from the disk. Half of the idle timeout is certainly too early, however the clocks run.
func (t *Transfers) FileRemoved(n Node, file string, reads int) {
	f := nodeFile{n, file}
	for _, p := range t.sent[f] {
		if t.now()-p.at < t.idleTimeout/2 && !t.damaged[f] && !t.ended[fetch{f, p.to}] {
			t.violate(SentIsKept, "node %d deleted %s while node %d was still fetching it; the last piece was sent at %v",
				n, file, p.to, p.at)
		}
	}
	if reads > 0 {
		t.violate(ReadIsKept, "node %d deleted %s while reading it", n, file)
	}
	delete(t.sent, f)
}

// maxCatchUp is how much unused time a node may make up for. Its timers are late by less.
const maxCatchUp = 100 * time.Millisecond

// BytesSent is told when n sends so many bytes of a snapshot to another node. Other messages must
// not wait for snapshots.
func (t *Transfers) BytesSent(n Node, bytes int) {
	if t.now() < t.due[n] && !t.exempt[n] {
		t.violate(SnapshotsPaced, "node %d exceeded the snapshot rate limit of %d bytes per second", n, t.rate)
	}
	t.due[n] = max(t.due[n], t.now()-maxCatchUp) + atLeast(time.Duration(bytes)*time.Second/time.Duration(t.rate))
}

// ProcessEnded is told when the process of n ended, which has forgotten what it sent and what it
// waits for.
func (t *Transfers) ProcessEnded(n Node) {
	delete(t.due, n)
	maps.DeleteFunc(t.sent, func(f nodeFile, _ []sentPiece) bool { return f.node == n })
	maps.DeleteFunc(t.waitsSince, func(f fetch, _ time.Duration) bool { return f.by == n })
}

func (t *Transfers) violate(check, format string, args ...any) {
	t.report(Violation{Check: check, At: t.now(), Text: fmt.Sprintf(format, args...)})
}
