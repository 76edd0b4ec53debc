package router

import (
	"errors"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/store"
)

// A node may deny the request of a client that has logged in as a user. A denial speaks for one copy of the request only: an
// earlier copy may have run under the user's earlier rules.

// ErrLogin reports that the nodes refuse the user's name or password.
var ErrLogin = tcp.ErrLogin

// ErrPermission reports that the user may not run a command. The code is [Invalid], or [Unknown] if an earlier attempt may have run.
var ErrPermission = pubsub.ErrPermission

// A deniedError is a node's reason for denying a request, in the form of a Redis error.
type deniedError string

func (e deniedError) Error() string { return string(e) }

func (e deniedError) Is(target error) bool {
	return target == ErrPermission && strings.HasPrefix(string(e), "NOPERM ")
}

const errNeedsSecret = deniedError("NOPERM only a client with the cluster's secret may inspect or change the cluster")

// deny ends a call that must not be retried.
func (a *Actor) deny(c *Call, cause error) {
	switch {
	case c.failureCode() == Unknown:
		a.failWith(c, Unknown, cause)
	case c.isBatch():
		a.splitDenied(c.batch)
	default:
		a.reject(c, cause)
	}
}

// splitDenied sends each member of a batch by itself, because the denial does not name the members that lack a permission.
func (a *Actor) splitDenied(b *batch) {
	for _, m := range b.members {
		m.call.unbatched = true
	}
	a.disband(b)
}

var errBesideDenied = errors.New("it shared a request with a denied write whose outcome is unknown")

// causeFor returns why a member fails with a batch whose outcome is unknown. A read may be permitted, but it cannot be repeated,
// because it might then see the later writes of that batch.
func causeFor(member *Call, cause error) error {
	if !member.write && errors.Is(cause, ErrPermission) {
		return errBesideDenied
	}
	return cause
}

// handleDenied handles the verdict [store.Denied]. Of a batch, only the members with a denied operation fail.
func (p *partition) handleDenied(c *Call, results []store.Result) {
	c.refusals++
	if !c.isBatch() {
		p.actor.deny(c, denialAmong(results, 0, len(results)))
		return
	}
	c.batch.denials, c.batch.refusal = results, batchDenied
	if c.failureCode() == Unavailable {
		p.actor.disband(c.batch)
	} else if !c.voided { // the store knows whether another copy has run
		c.void()
		p.retry(c)
	}
}

// denialAmong returns the first denial of the operations in [from, to), or nil.
func denialAmong(results []store.Result, from, to int) error {
	for i := from; i < min(to, len(results)); i++ {
		if d := results[i].Denial(); d.Reason != 0 {
			return deniedError(d.Reply())
		}
	}
	return nil
}

// denialOf returns why a member of a batch that never ran was denied, or nil.
func (b *batch) denialOf(m batchMember) error {
	if len(b.Results) > 0 {
		return nil
	}
	return denialAmong(b.denials, m.from, m.to)
}

// LoginRefused reports to an [Actor] that a node has refused the user's name or password.
type LoginRefused struct{ Node actors.NodeID }

// noteRefusedLogin fails all calls once most nodes refuse the login. Fewer nodes only count as unreachable, because their users
// may be outdated. A node counts until it sends a message, so the client recovers if the user is restored.
func (a *Actor) noteRefusedLogin(ctx actors.Context, node actors.NodeID) {
	if !slices.Contains(a.refusing, node) {
		a.refusing = append(a.refusing, node)
		for _, member := range a.maps.current.Members {
			sendMapRequest(ctx, actors.NodeID(member.ID))
		}
	}
	if !a.isLockedOut() {
		return
	}
	for a.waiters.first != nil {
		a.waiters.first.value.cancel(ErrLogin)
	}
	for a.failQueued(ErrLogin) {
	}
	a.endSubscriptions(ctx)
}

func (a *Actor) endSubscriptions(ctx actors.Context) {
	if a.subscribers != (actors.Ref{}) {
		ctx.Send(a.subscribers, pubsub.LockedOut{Err: ErrLogin})
	}
}

func (a *Actor) isLockedOut() bool {
	if len(a.refusing) == 0 {
		return false
	}
	refusing := 0
	for _, node := range a.refusing {
		if a.isMember(node) {
			refusing++
		}
	}
	return 2*refusing > len(a.maps.current.Members)
}

// noteAdmitted is called for each message from a node.
func (a *Actor) noteAdmitted(node actors.NodeID) {
	if i := slices.Index(a.refusing, node); i >= 0 {
		a.refusing = slices.Delete(a.refusing, i, i+1)
	}
}

// forgetTime drops the wall-clock time that a node has reported, because no node confirms it any longer. The clocks may have been
// wrong then, and every later write would be refused.
func (a *Actor) forgetTime() {
	a.lastStamp, a.maps.timeFreshUntil = a.lastEntry, 0
	for _, p := range a.destinations() {
		if s := p.session; s != nil && s.born > a.lastStamp {
			s.retired, p.session = true, nil
		}
	}
}
