package node

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
)

// workLimits returns the limits that the node's replicas take from its budget.
func (n *Node) workLimits() peer.WorkLimits {
	if n.config.MemoryBudget == 0 {
		return peer.WorkLimits{}
	}
	work := budget.DivideWork(n.config.MemoryBudget, heavyWriters(n.config.Map))
	return peer.WorkLimits{
		FirstBytes: n.config.Scale.Bytes(min(work.First, kv.MaxAllowance)),
		FullBytes:  min(work.Full, kv.MaxAllowance),
		HeavyBytes: min(work.Heavy, kv.MaxAllowance),
		QueueBytes: min(work.Queue, kv.MaxAllowance),
	}
}

// heavyWriters returns how many heavy writes a node is prepared to apply at once. Each node that leads a partition grants one
// without asking the others. A limit above three would leave too little for each.
func heavyWriters(m ring.Map) int { return max(min(m.Span(), len(m.Members), 3), 1) }

// updateWorkLimits informs the replicas if the map has changed their limits.
func (n *Node) updateWorkLimits(ctx actors.Context, old ring.Map) {
	if heavyWriters(old) == heavyWriters(n.config.Map) {
		return
	}
	for _, p := range n.peers {
		if p.group != wire.DirectoryGroup {
			ctx.Send(p.ref, n.workLimits())
		}
	}
}

// A workLedger shares the node's working memory among its replicas: see [peer.WorkClaims].
type workLedger struct {
	accounts  []workAccount // of the replicas that hold or need memory
	usedBytes int64         // what they hold, and what they have been granted
}

type workAccount struct {
	peer.WorkClaims
	granted raft.Stamp // as last sent to the replica
}

// workClaimed records the claims of a replica, and informs the replicas whose grants change.
func (n *Node) workClaimed(ctx actors.Context, m peer.WorkClaims) {
	l := &n.work
	l.accounts = slices.DeleteFunc(l.accounts, func(a workAccount) bool { return a.Group == m.Group })
	if m.HeldBytes > 0 || len(m.Claims) > 0 {
		l.accounts = append(l.accounts, workAccount{WorkClaims: m, granted: raft.MaxStamp})
	}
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
