package node

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// workLimits returns the limits that the node's replicas take from its budget.
func (n *Node) workLimits() peer.WorkLimits {
	if n.config.MemoryBudget == 0 {
		return peer.WorkLimits{}
	}
	work := budget.DivideWork(n.config.MemoryBudget)
	return peer.WorkLimits{
		FirstBytes: n.config.Scale.Bytes(min(work.First, store.MaxAllowance)),
		FullBytes:  min(work.Full, store.MaxAllowance),
		QueueBytes: min(work.Queue, store.MaxAllowance),
	}
}

// A workLedger shares the node's working memory among its replicas: see [peer.WorkClaims].
type workLedger struct {
	accounts  []workAccount        // of the replicas that hold or need memory
	heavyJobs []peer.PermitRequest // in the order of their arrival; the first has the permit
	usedBytes int64                // what they hold, and what they have been granted
}

type workAccount struct {
	peer.WorkClaims
	granted raft.Stamp // as last sent to the replica
}

// workClaimed records the claims of a replica.
func (n *Node) workClaimed(ctx actors.Context, m peer.WorkClaims) {
	l := &n.work
	l.accounts = slices.DeleteFunc(l.accounts, func(a workAccount) bool { return a.Group == m.Group })
	if m.HeldBytes > 0 || len(m.Claims) > 0 {
		l.accounts = append(l.accounts, workAccount{WorkClaims: m, granted: raft.MaxStamp})
	}
	n.sendGrants(ctx)
}

// permitRequested records the start or the end of a replica's heavy job, and passes the permit on if it is free.
func (n *Node) permitRequested(ctx actors.Context, m peer.PermitRequest) {
	if next, changed := n.work.queueJob(m); changed {
		ctx.Send(n.local(message.PeerName(next.Group)), peer.Permit{Stamp: next.Stamp})
	}
	n.sendGrants(ctx)
}

// queueJob records a request. It reports whether another job gets the permit, and returns that job.
func (l *workLedger) queueJob(m peer.PermitRequest) (next peer.PermitRequest, changed bool) {
	wasFree := len(l.heavyJobs) == 0 || l.heavyJobs[0].Group == m.Group
	l.heavyJobs = slices.DeleteFunc(l.heavyJobs, func(job peer.PermitRequest) bool { return job.Group == m.Group })
	if m.Stamp != 0 {
		l.heavyJobs = append(l.heavyJobs, m)
	}
	if !wasFree || len(l.heavyJobs) == 0 {
		return next, false
	}
	return l.heavyJobs[0], true
}

// sendGrants informs the replicas whose grants have changed.
func (n *Node) sendGrants(ctx actors.Context) {
	l := &n.work
	until := l.grant(budget.Divide(n.config.MemoryBudget))
	for i := range l.accounts {
		if a := &l.accounts[i]; len(a.Claims) > 0 && a.granted != until {
			a.granted = until
			ctx.Send(n.local(message.PeerName(a.Group)), peer.WorkGrant{Until: until})
		}
	}
}

// grant returns the stamp of the newest claim that fits beside all older claims. The oldest claim may take the whole share,
// so it waits only while downloads exceed their limit.
func (l *workLedger) grant(shares budget.Shares) (until raft.Stamp) {
	var claims []peer.WorkClaim
	l.usedBytes = 0
	for _, a := range l.accounts {
		claims = append(claims, a.Claims...)
		l.usedBytes += int64(a.HeldBytes)
	}
	for _, job := range l.heavyJobs { // a leader should keep its command waiting, rather than its whole partition
		claims = append(claims, peer.WorkClaim{Since: job.Stamp, Bytes: int(min(shares.Work, store.MaxAllowance))})
	}
	slices.SortStableFunc(claims, func(a, b peer.WorkClaim) int { return cmp.Compare(a.Since, b.Since) })
	for i, c := range claims {
		fits := l.usedBytes+int64(c.Bytes) <= shares.Work
		if !fits && (i > 0 || l.usedBytes >= shares.QueueBytes()) {
			break
		}
		until, l.usedBytes = c.Since, l.usedBytes+int64(c.Bytes)
	}
	return until
}
