package space

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft/peer"
)

// A grant passes through these stages, and exactly one place accounts for it in each:
//
//  1. Requested: the replica has parked a write, and Planner.requests holds its request. The request ends here if it is
//     denied or postponed.
//  2. Granted: the answer is on its way. The bytes are in the ledger's copy of [peer.DiskUse.Pending]. A report that the
//     replica has sent meanwhile lacks them, so Planner.granted adds them to that report.
//  3. Admitted: the replica has logged the write, and reports the bytes as pending itself. The grant ends here if the write
//     never reaches the log.
//  4. Applied: the replica reports the entry as part of its log, and the new data as growth.
//  5. Reclaimed: a snapshot holds the data, and a compaction has removed the entry.
//
// Followers learn what a command adds only in stage 4, and report it later still. The leader therefore also counts each
// grant of new data against their reports, in cluster.unconfirmed. It counts growth without a grant in cluster.grown.

// A request is a [peer.SpaceRequest] that waits for its answer.
type request struct {
	peer.SpaceRequest
	at time.Duration // when it arrived
}

const (
	// maxWait is how long a request waits for space that is being freed. It is shorter than a client's timeout.
	maxWait = 2 * time.Second
	// starvedTime is how long a node counts as starved after it has had no space for entries.
	starvedTime = time.Second
)

// A verdict is the planner's decision about a request.
type verdict uint8

const (
	granted   verdict = iota
	denied            // there is no space
	postponed         // there may be space soon, but the request has waited too long for it
	waiting
)

// Request takes the request of a replica. This or a later plan answers it.
func (p *Planner) Request(now time.Duration, q peer.SpaceRequest) {
	delete(p.granted, q.Group)
	if p.replica(q.Group) != nil {
		p.requests = append(p.requests, request{q, now})
	}
}

// requested returns the total size of the waiting requests.
func (p *Planner) requested() (bytes int64) {
	for i := range p.requests {
		bytes += int64(p.requests[i].Bytes)
	}
	return bytes
}

// answerRequests answers the requests that need not wait any longer.
func (p *Planner) answerRequests() {
	if len(p.requests) == 0 {
		return
	}
	window, led := p.cluster.window(p.config.Self), int64(0)
	for i := range p.replicas {
		if u := &p.replicas[i]; u.Leads {
			led += int64(u.Pending)
		}
	}
	exhausted := slices.ContainsFunc(p.cluster.short, func(m member) bool { return m.isExhausted() && !p.cluster.ignores(m.id) })
	p.requests = slices.DeleteFunc(p.requests, func(q request) bool {
		late, bytes := p.now-q.at >= maxWait, int64(q.Bytes)
		v := p.judge(&q, led, late)
		overWindow := window > 0 && led > 0 && led+bytes > window && !late
		switch {
		case v == granted && q.For == peer.NewGrowth:
			if overWindow && led >= bytes {
				return false
			}
			led += bytes
			p.cluster.unconfirmed[0] += q.Bytes
		case v == granted && q.For == peer.NoGrowth && exhausted:
			if overWindow {
				return false
			}
			led += bytes
		}
		switch isEntries := q.For == peer.AcceptedGrowth || q.For == peer.Essential || q.For == peer.Backlog; {
		case v == waiting:
			return false
		case v == granted:
			p.ledger.admit(p.replica(q.Group), q.Bytes)
			p.granted[q.Group] = q.Bytes
		case v == denied && isEntries && !q.Divisible:
			p.starvedUntil = p.now + starvedTime
		}
		p.plan.Answers = append(p.plan.Answers, Answer{q.Group, peer.SpaceAnswer{Granted: v == granted, Busy: v == postponed}})
		return true
	})
}

// judge decides about a request. The argument led is the sum of the pending bytes in the partitions that this node leads,
// and late says that the request has waited for maxWait.
func (p *Planner) judge(q *request, led int64, late bool) verdict {
	l := &p.ledger
	waitOrPostpone := waiting
	if late {
		waitOrPostpone = postponed
	}
	unconfirmed := 0
	if q.For == peer.NewGrowth {
		// Entries stay pending for as long as a follower that the group needs makes them wait for space.
		unconfirmed = max(p.cluster.unconfirmed[0]+p.cluster.unconfirmed[1], p.cluster.grown[0]+p.cluster.grown[1]+int(led))
	}
	switch {
	case p.exceedsFollower(q, 0, false), q.For == peer.NewGrowth && p.isFull():
		return denied
	case q.For == peer.Dispensable && p.isFull():
		return denied
	case p.exceedsFollower(q, unconfirmed, true):
		return waitOrPostpone
	case l.Capacity == 0:
		return granted
	case p.mustHold(int64(q.Bytes)):
		return waitOrPostpone
	case q.For == peer.NoGrowth && int64(q.Bytes) > l.journalSpace() && led > l.shortBytes():
		return waitOrPostpone // a compaction will help once the pending entries are applied
	case !late && p.awaitsApplying(q, led):
		return waiting
	}

	bytes, cost := l.pending+int64(q.Bytes), p.costOfGrowth(q)
	curable := l.curable()
	journalCanTake := bytes <= l.Available()-min(l.base(), l.Available())/2
	var fits bool
	switch {
	case cost <= min(l.credit(), l.usable()+l.slack()):
		fits = true
	case q.For == peer.Essential:
		fits = journalCanTake
	case q.For == peer.Backlog:
		breaksInvariant := l.canCompact() && int64(q.Bytes) > max(l.journalSpace(), l.shortBytes())
		fits = journalCanTake && !breaksInvariant && bytes <= l.available()-l.forDeletions()/2
	case q.For == peer.NoGrowth, q.For == peer.Deletion: // where compaction cannot help, only deletions can
		leavesDeletions := q.For == peer.Deletion || bytes <= l.available()-l.forDeletions()
		fits = journalCanTake && leavesDeletions && int64(q.Bytes) <= max(l.journalSpace(), l.shortBytes())
	case curable && p.reclaiming():
		return waitOrPostpone
	case q.For == peer.Upload:
		fits = 2*bytes <= l.allowance() && cost <= l.usable()+l.slack()
	case q.For == peer.AcceptedGrowth:
		fits = cost <= l.usable()+l.slack()
	case curable && !late: // a pass is about to reclaim space
		return waiting
	default: // the last new write may reach into the slack, and so makes the node full
		fits = 2*l.pending <= l.credit() && cost <= l.usable()+l.slack()
	}
	switch {
	case fits:
		return granted
	case !late && (l.pending+l.unclaimed > 0 || p.reclaiming()):
		return waiting
	}
	return denied
}

// awaitsApplying reports whether a request would take the space for a compaction that must first wait for entries to be
// applied. No snapshot can replace such entries yet.
//
// These entries may in turn need the request. The entries of this node's leaders wait for followers that may have the same
// trouble, and a recovered log gets its commit index with its replica's next entries, so neither counts. For all other cases,
// requests wait only once for maxWait until the entries are applied.
func (p *Planner) awaitsApplying(q *request, led int64) bool {
	l := &p.ledger
	unapplied := l.pending - led + l.recovered - int64(p.replica(q.Group).Recovered)
	if unapplied <= l.shortBytes() || int64(q.Bytes) <= l.journalSpace() || l.largest+l.debt > l.available()-l.forLogs() {
		return false
	}
	p.applyDeadline = cmp.Or(p.applyDeadline, p.now+maxWait)
	return p.now < p.applyDeadline
}

// costOfGrowth returns how much usable space is gone if a request adds as much data as it is long, together with everything
// that is under way.
func (p *Planner) costOfGrowth(q *request) int64 {
	after, u := p.ledger, *p.replica(q.Group)
	after.admit(&u, q.Bytes)
	return after.pendingCost() + after.overlap()
}

// mustHold reports whether a write of the given length must wait for a snapshot transfer, or for a compaction that is
// running or can begin. Even deletions grow the journal, and a node whose journal has taken the space for its largest
// snapshot could never recover.
func (p *Planner) mustHold(bytes int64) bool {
	l := &p.ledger
	if l.Capacity == 0 || bytes <= l.journalSpace() {
		return false
	}
	var replaceable int64
	for i := range p.replicas {
		if u := &p.replicas[i]; int64(u.Next) <= l.available()-l.forLogs() {
			replaceable += int64(u.Log)
		}
	}
	compactionHelps := !p.reclaimer.failed && replaceable > l.shortBytes()
	return p.reclaiming() || p.transfers.UseSpace || compactionHelps
}
