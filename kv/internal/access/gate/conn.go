package gate

import (
	"errors"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
)

// A Conn is one connection of a user. Only one goroutine at a time may call Deliver.
type Conn struct {
	gate          *Gate
	account       *account
	name, address string

	router string // the name of the client's router, from its first message
	// user and view are current for the message that is being checked. The user is nil if it was deleted.
	user *user
	view *view
	// after holds the positions that the command of that message names.
	after []store.MessagePosition
	// ops holds the operations of that command. The next command reuses their memory.
	ops []store.Op
	// waitsAs holds, by the name of a replica, the user's version under which the waiters there were checked.
	waitsAs        map[string]*user
	reportedTopics map[reportedTopic]bool
}

// permittedMessages has a value of each type that users may send.
var permittedMessages = []actors.Message{message.Request{}, wire.MapRequest{}, wire.Follow{}}

var permittedTags = func() (tags [1 << 8]bool) {
	for _, m := range permittedMessages {
		encoded, _ := wire.Codec{}.Append(nil, m) // it fails only for unknown types
		tags[encoded[0]] = true
	}
	return tags
}()

var errMessage = errors.New("users may not send this type of message")

// Decode decodes a message. Users do not reach the decoders of other types than they may send.
func (*Conn) Decode(b []byte) (actors.Message, error) {
	if len(b) == 0 || !permittedTags[b[0]] {
		return nil, errMessage
	}
	return wire.Codec{}.Decode(b)
}

// Deliver passes on what the user may send of a message. It answers a request that is denied.
func (c *Conn) Deliver(from, to actors.Ref, m actors.Message) {
	if !c.isOwnActor(from) || !c.refresh() {
		return
	}
	switch m := m.(type) {
	case message.Request:
		c.deliverRequest(from, to, &m)
	case wire.Follow:
		c.deliverFollow(from, to, &m)
	case wire.MapRequest:
		if to.Name == wire.Name {
			c.gate.config.Deliver(from, to, wire.MapRequest{})
		}
	}
}

// isOwnActor reports whether an actor is the connection's router, or holds its subscriptions. Nodes keep state for each sender,
// and senders that look like earlier releases would keep the cluster from changing its layout.
func (c *Conn) isOwnActor(from actors.Ref) bool {
	router := strings.TrimSuffix(from.Name, "/"+pubsub.Name)
	if c.router == "" && strings.HasPrefix(router, wire.RouterName) {
		c.router = router
	}
	return from.Node.IsClient() && !wire.IsOldClient(from.Node) && router != "" && router == c.router
}

// refresh looks up the current user and map. It reports false while the node doubts its users.
func (c *Conn) refresh() bool {
	g := c.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	c.user, c.view = c.account.user, g.view
	return g.admission == directory.Admitted
}

// Revoked reports whether the user was deleted. The owner of the connection should then close it.
func (c *Conn) Revoked() bool {
	c.gate.mu.Lock()
	defer c.gate.mu.Unlock()
	return c.account.user == nil
}

// The contexts of a [Denial].
const atTopLevel, inScript = "toplevel", "lua"

func (c *Conn) report(reason, context, object string) {
	c.gate.config.OnDenial(Denial{Reason: reason, Context: context, Object: object, User: c.name, Address: c.address})
}

func (c *Conn) reportDenial(d acl.Denial) { c.report(d.Reason.String(), atTopLevel, d.Object) }
