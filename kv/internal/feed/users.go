package feed

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
)

// A follower with a [wire.Follow.User] is not trusted. Its selection is exact, and a topic that its user may not subscribe to
// stays out of the index. So permissions cost nothing for each message. Every batch lists the denied topics until the follower
// has removed them. They stay denied even if the permission returns, because the follower may have missed messages.

// Users gives the actor the node's users. The actor serves no user unless they are confirmed to be current.
type Users struct {
	directory.Users
	Confirmed bool
}

func (u Users) String() string { return fmt.Sprintf("Users version=%d", u.Version) }

// rulesOf returns the encoded rules of a user. The default user always exists, and is always the same user.
func (u Users) rulesOf(id wire.UserID) (rules string, exists bool) {
	stored, exists := u.Find(id.Name)
	if id.Name == acl.DefaultName {
		return cmp.Or(stored.Rules, acl.Default().Encode()), true
	}
	return stored.Rules, exists && stored.Created == id.Created
}

// An account is what the followers of one user share. It lasts until the user is deleted.
type account struct {
	id       wire.UserID
	rules    string
	channels *acl.ChannelIndex // nil once the user is deleted
	quota
}

func (u *account) setRules(rules string) {
	parsed, err := acl.Decode(rules)
	if err != nil { // no node writes such a user
		parsed = acl.New()
	}
	u.rules, u.channels = rules, parsed.Rules.IndexChannels()
}

// user returns the zero ID for a nil account, which is the account of all trusted followers.
func (u *account) user() wire.UserID {
	if u == nil {
		return wire.UserID{}
	}
	return u.id
}

func (u *account) permits(t wire.Topic) bool {
	if u != nil && t.Kind == wire.PatternTopic && len(t.Name) > store.MaxPatternBytes { // as at a Redis port, since matching is costly
		return false
	}
	return u == nil || u.channels.Allows(acl.SubscribeCommands[t.Kind], t.Name)
}

// admit returns the account of a request, and whether the request may proceed.
func (a *Actor) admit(ctx actors.Context, from actors.Ref, q wire.Follow) (u *account, ok bool) {
	if q.User == (wire.UserID{}) {
		return nil, true
	}
	if !a.users.Confirmed || q.User.Created > a.users.Version {
		return nil, false
	}
	if known := a.accounts[q.User]; known != nil {
		return known, true
	}
	rules, exists := a.users.rulesOf(q.User)
	if !exists {
		ctx.Send(from, refusal(q, wire.UserDeleted))
		return nil, false
	}
	u = &account{id: q.User, quota: newQuota(a.limit)}
	u.setRules(rules)
	a.accounts[q.User] = u
	return u, true
}

func refusal(q wire.Follow, why wire.FeedRefusal) wire.FeedBatch {
	return wire.FeedBatch{Feed: q.Feed, ID: q.ID, User: q.User, Refusal: why}
}

// setUsers applies changed permissions to all events that have not been sent yet.
func (a *Actor) setUsers(ctx actors.Context, users Users) {
	a.users = users
	changed := map[*account]bool{}
	for id, u := range a.accounts { // any order: the accounts are independent
		switch rules, exists := users.rulesOf(id); {
		case !exists:
			u.channels, changed[u] = nil, true
			delete(a.accounts, id)
		case rules != u.rules:
			u.setRules(rules)
			changed[u] = true
		}
	}
	for _, p := range a.partitions {
		p.messages.forget(func(r *follower) bool { return changed[r.account] && !r.recheck(ctx) })
		a.touch(&p.messages)
	}
}

// recheck denies the topics that a follower's user has lost. It reports whether the follower may stay.
func (r *follower) recheck(ctx actors.Context) bool {
	if r.account.channels == nil {
		r.refuse(ctx, wire.UserDeleted)
		return false
	}
	for _, t := range r.exact.sortedTopics() {
		if !r.account.permits(t.Topic) {
			r.deny(t.Topic)
			r.feed.index.remove(r, t.Topic)
		}
	}
	if why := r.excess(); why != 0 {
		r.refuse(ctx, why)
		return false
	}
	return true
}

func (r *follower) refuse(ctx actors.Context, why wire.FeedRefusal) {
	ctx.Send(r.ref, wire.FeedBatch{Feed: r.feed.id, ID: r.id, User: r.account.id, Refusal: why})
}

// maxDeniedBytes limits the denied topics of a follower, because all of them have to fit into each batch.
const maxDeniedBytes = wire.MaxDeniedTopics * selectedBytes

func deniedBytes(t wire.Topic) int { return selectedBytes + len(t.Name) }

func (r *follower) deny(t wire.Topic) {
	s := r.exact
	if s.denied == nil {
		s.denied = map[wire.Topic]bool{}
	}
	s.denied[t], r.renew = true, true
	s.deniedBytes += deniedBytes(t)
	r.account.bytes += deniedBytes(t)
}

func (r *follower) forgetDenial(t wire.Topic) {
	s := r.exact
	delete(s.denied, t)
	s.deniedBytes -= deniedBytes(t)
	r.account.bytes -= deniedBytes(t)
}

func (s *exactSelection) deniedTopics() (topics []wire.Topic) {
	for t := range s.denied { // any order: sorted below
		topics = append(topics, t)
	}
	slices.SortFunc(topics, func(a, b wire.Topic) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) })
	return topics
}

// maxUserReceivers limits the subscriptions for which a user's client may claim to have received one message.
const maxUserReceivers = 1 << 16

// countForUser adds the numbers of receivers that a user's follower reports. Each message counts at most once, and only if the
// follower selects it and was registered when it was published.
func (f *feed) countForUser(r *follower, q wire.Follow) {
	for i, at := range q.Positions[:min(len(q.Positions), len(q.Receivers))] {
		h := f.partition.heldAt(at)
		if h == nil || at.Before(r.countsFrom) {
			continue
		}
		r.countsFrom = wire.Cursor{Stamp: at.Stamp, Ordinal: at.Ordinal + 1}
		if f.selects(r, &h.events.Messages[at.Ordinal]) {
			h.receivers[at.Ordinal] += min(q.Receivers[i], maxUserReceivers)
		}
	}
}
