package cluster

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// A leader sends messages long after a user's request, so each batch is compared with the rules that its sender has at that time.

// A feedWatch follows the feed actor of one process.
type feedWatch struct {
	reported    []directory.Users // all versions that the node has reported
	feedKnows   int               // the index of the oldest of them that the feed may still use
	isRelaying  bool              // the feed is handling another node's batch
	lastBatches map[feedFollower]sentBatch
}

type feedFollower struct {
	feed wire.FeedID
	id   uint64
}

type sentBatch struct {
	denied   []wire.Topic
	feedKnew int
}

// watchChannels checks what the feeds send for users.
func (r *run) watchChannels() {
	r.world.Observe(sim.KindsOf(sim.Sent, sim.Received, sim.Flushed), func(e *sim.Event) {
		if e.Node.IsClient() || (e.From.Name != wire.FeedName && e.To.Name != wire.FeedName) {
			return
		}
		g := r.logins.gates[e.Node]
		batch, isBatch := e.Message.(wire.FeedBatch)
		switch {
		case e.Kind != sim.Sent && e.To.Name == wire.FeedName:
			g.isRelaying = isBatch
		case e.Kind == sim.Sent && isBatch && !g.isRelaying:
			for _, u := range append(slices.Clip(r.logins.users), r.logins.forger.user) {
				if batch.User.Name == u.name || e.To == u.subscriptions() {
					u.checkBatch(e.Node, batch)
				}
			}
		}
	})
}

// checkBatch checks the messages and the denials in a leader's batch.
func (u *user) checkBatch(leader actors.NodeID, batch wire.FeedBatch) {
	g := u.run.logins.gates[leader]
	if u.run.world.MailboxLen(leader) == 0 { // the feed has heard of every change
		g.feedKnows = len(g.reported) - 1
	}
	anyVersion := func(reported []directory.Users, holds func(*permissions) bool) bool {
		return slices.ContainsFunc(reported, func(users directory.Users) bool {
			version, _ := u.versionIn(users)
			return holds(version)
		})
	}
	for _, event := range batch.Events {
		allows := func(p *permissions) bool { return p.allowsChannel(event.Name) }
		if event.Kind != store.Omitted && event.Name != "" && !anyVersion(g.reported[g.feedKnows:], allows) {
			u.run.failf(check.UsersConfined, "%s was sent a message that its rules denied\nchannel: %s", u.name, event.Name)
		}
	}
	// A topic stays denied until the follower removes it, so a denial is checked against all versions since its previous batch.
	follower := feedFollower{batch.Feed, batch.ID}
	previous := g.lastBatches[follower]
	for _, topic := range batch.Denied {
		denies := func(p *permissions) bool { return !p.allowsChannel(topic.Name) }
		if !slices.Contains(previous.denied, topic) && !anyVersion(g.reported[previous.feedKnew:], denies) {
			u.run.failf(check.UsersServed, "%s was denied a subscription that its rules allowed\nchannel: %s", u.name, topic.Name)
		}
	}
	g.lastBatches[follower] = sentBatch{batch.Denied, g.feedKnows}
}

// isDenied reports whether a connection belongs to a user, and has failed for lack of a permission.
func (c *connection) isDenied(err error) bool { return c.run.userOn(c.server) != nil && isDenial(err) }

// publish submits messages as the user. The calls must have no scripts, which may be denied halfway.
func (u *user) publish(calls []*router.Call) {
	for _, c := range calls {
		nameTransaction(c.Ops)
		e, done := &operation{ops: c.Ops, began: u.run.world.Now()}, c.Done
		c.Done = func(c *router.Call) {
			u.checkOutcome(e, c)
			done(c)
		}
	}
	u.run.world.Send(u.router, router.Submit{Calls: calls})
}
