package gate

import (
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// The gate names the user in each request for a feed. The leader's feed enforces that user's channels and quota, because it sends
// messages long after the request, and may run on another node.

const (
	// maxChangeBytes limits the topics of one request. A client sends the rest again.
	maxChangeBytes = 64 << 10
	// maxReportedTopics limits the denials that one request adds to ACL LOG.
	maxReportedTopics = 8
)

// fenceQuery is the read with which a subscriber finds a leader. Without further operations, a Try leaves a round's trial alone,
// and returns only the time, the round's number and the layout.
var fenceQuery = store.Command{Ops: []store.Op{store.StepHeader{}.Op(store.Try)}}.AppendTo(nil)

// deliverFollow passes on the permitted part of a request for messages.
func (c *Conn) deliverFollow(from, to actors.Ref, q *wire.Follow) {
	_, relaysToMember := c.view.Member(ring.NodeID(q.RelayTo))
	isReachable := to.Name == wire.FeedName && q.Feed.Partition < len(c.view.Owners) && (q.RelayTo == 0 || relaysToMember)
	if !isReachable || q.Feed.Changes || (q.Selection.Base == 0 && !q.Leave) {
		return
	}
	s := q.Selection
	rebuilt := wire.Follow{
		User: c.account.id, Feed: wire.FeedID{Partition: q.Feed.Partition}, ID: q.ID, RelayTo: q.RelayTo,
		Cursor: q.Cursor, Renew: q.Renew, Eager: q.Eager, Leave: q.Leave, Receivers: q.Receivers, Positions: q.Positions,
		Selection: wire.Selection{Version: s.Version, Base: s.Base, Required: s.Required, After: s.After},
	}
	if len(s.Patterns) > 0 { // with an exact selection, they only declare an interest in notifications
		rebuilt.Selection.Patterns = [][]byte{[]byte("*")}
	}
	for i, bytes := 0, 0; i < len(s.Changes) && bytes < maxChangeBytes; i++ {
		change := s.Changes[i]
		bytes += len(change.Name)
		topic := wire.Topic{Kind: change.Kind, Name: change.Name}
		rebuilt.Selection.Changes = append(rebuilt.Selection.Changes, wire.TopicChange{Topic: topic, Removed: change.Removed})
	}
	if c.user != nil {
		c.reportTopics(rebuilt.Selection)
	}
	c.gate.config.Deliver(from, to, rebuilt)
}

// A reportedTopic identifies a change of a selection, which a client sends for every partition.
type reportedTopic struct {
	version uint64
	prefix  string
}

// reportTopics reports the topics that the feed will deny.
func (c *Conn) reportTopics(s wire.Selection) {
	const remembered, prefixBytes = 8 * maxReportedTopics, 64
	last := map[wire.Topic]int{} // a new leader also gets the changes that have been undone
	for i, change := range s.Changes {
		last[change.Topic] = i
	}
	for i, count := 0, 0; i < len(s.Changes) && count < maxReportedTopics; i++ {
		change := s.Changes[i]
		command := acl.SubscribeCommands[change.Kind]
		if change.Removed || last[change.Topic] != i || c.user.channels.Allows(command, change.Name) {
			continue
		}
		count++
		key := reportedTopic{s.After + uint64(i), strings.Clone(change.Name[:min(len(change.Name), prefixBytes)])}
		if c.reportedTopics[key] {
			continue
		}
		if c.reportedTopics == nil || len(c.reportedTopics) >= remembered {
			c.reportedTopics = map[reportedTopic]bool{}
		}
		c.reportedTopics[key] = true
		c.reportDenial(c.user.Rules.Check(command, [][]byte{nil, []byte(change.Name)}))
	}
}
