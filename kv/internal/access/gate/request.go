package gate

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/detour"
	"github.com/understudy-kv/understudy/kv/internal/waitable"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// maxPieceBytes limits [message.Request.PieceBytes] to what a client asks for by default.
	maxPieceBytes = 2 << 20
	// maxPositions limits [store.Command.After] to what a router sends. Subscribers check each position for each message.
	maxPositions = 64
	// shortBytes is the length up to which a command takes little memory when it is decoded.
	shortBytes = 4 << 10
	// keptOps is the number of operations whose memory a connection keeps between commands.
	keptOps = 128
)

// denied returns the answer to a request that the user may not send.
func denied(format string, args ...any) *message.Response {
	return &message.Response{Outcome: message.Denied, Body: fmt.Appendf(nil, format, args...)}
}

// deliverRequest passes on the permitted part of a request, or answers it in the name of its receiver.
func (c *Conn) deliverRequest(from, to actors.Ref, q *message.Request) {
	rebuilt := message.Request{ID: q.ID, Relay: q.Relay, ByUser: true, PieceBytes: min(cmp.Or(q.PieceBytes, maxPieceBytes), maxPieceBytes)}
	receiver := to
	if to.Name == detour.Name && q.Target != nil {
		receiver, rebuilt.Target = *q.Target, q.Target
		if _, isMember := c.view.Member(ring.NodeID(receiver.Node)); !isMember {
			return
		}
	}
	if !c.holdsKeys(receiver.Name) {
		return
	}
	c.after = nil
	if answer := c.rebuild(from, receiver.Name, q, &rebuilt); answer != nil {
		answer.ID, answer.Target = q.ID, rebuilt.Target
		c.gate.config.Reply(to, from, *answer)
		return
	}
	if after := c.gate.unverified(c.after); len(after) > 0 {
		c.gate.hold(&heldWrite{from: from, to: to, request: rebuilt, after: slices.Clone(after), account: c.account})
		return
	}
	c.gate.config.Deliver(from, to, rebuilt)
}

// holdsKeys reports whether an actor is the coordinator or a partition's replica. The directory group is neither.
func (c *Conn) holdsKeys(name string) bool {
	group, isReplica := message.GroupOf(name)
	if !isReplica {
		return name == wire.CoordinatorName
	}
	return group >= wire.Group(0) && group <= wire.Group(len(c.view.Owners)-1) && !strings.Contains(name, "/0") // one name per group
}

// rebuild copies the permitted fields of q. If the request must not pass, it returns the answer.
func (c *Conn) rebuild(from actors.Ref, receiver string, q, rebuilt *message.Request) (answer *message.Response) {
	isSearchOrProbe := q.Read && len(q.Body) == 0 && q.Wait == nil && q.Reached <= 1 && q.Close == 0
	isLeaving := q.Wait != nil && q.Wait.Step == message.Leave
	switch {
	case q.Download != 0: // the handle is random, and was sent only to the client whose command was permitted
		rebuilt.Download, rebuilt.Offset = q.Download, q.Offset
		return nil
	case isSearchOrProbe:
		rebuilt.Read, rebuilt.Reached = true, q.Reached
		return nil
	case q.Read && receiver != wire.CoordinatorName && slices.Equal(q.Body, fenceQuery):
		rebuilt.Read, rebuilt.Body = true, fenceQuery
		return nil
	case c.user == nil && !isLeaving:
		return denied("NOPERM this user was deleted")
	}
	if q.Wait != nil {
		rebuilt.Wait, answer = c.rebuildWait(receiver, q.Wait, q.Body)
		hasCommand := q.Wait.Step == message.Take || q.Wait.Step == message.Try
		if answer != nil || !hasCommand {
			return answer
		}
	}
	if q.Read {
		rebuilt.Read, rebuilt.ReplyBytes, rebuilt.Reached, rebuilt.Close = true, q.ReplyBytes, q.Reached, q.Close
		rebuilt.Notify, rebuilt.Hold = q.Notify, q.Hold
	}
	if !q.Read || receiver == wire.CoordinatorName { // replicas ignore it in reads, which then need not wait for its check
		rebuilt.Seen = q.Seen
	}
	return c.rebuildBody(from, receiver, q.Body, rebuilt)
}

// rebuildBody gives a request the permitted form of a command. Encoding it again also drops the fields that only leaders add.
func (c *Conn) rebuildBody(from actors.Ref, receiver string, body []byte, rebuilt *message.Request) (answer *message.Response) {
	g := c.gate
	if len(body) > shortBytes {
		bytes, limit := store.DecodedBytes(body), c.view.commandBytes
		if len(body) > store.MaxCommandBytes || (limit > 0 && bytes > limit) {
			return denied("ERR the command is too large for the node's --memory-budget")
		}
		if bytes > maxPieceBytes {
			g.decoding.Lock()
			defer g.decoding.Unlock()
		}
	}
	defer c.releaseOps()
	command, answer := c.restrict(body, rebuilt.Read)
	if answer != nil {
		return answer
	}
	if rebuilt.Wait != nil && (len(body) > maxPieceBytes || slices.ContainsFunc(command.Ops, neverBlocks)) { // it skips the leader's queues
		return denied("ERR a waiter must send a short blocking command")
	}
	if len(command.After) > maxPositions {
		return denied("ERR a command may follow at most %d partitions", maxPositions)
	}
	command.After = store.MergePositions(command.After)
	c.after = command.After
	if !g.isPlausible(max(rebuilt.Seen, rebuilt.Reached, rebuilt.Close)) {
		return &message.Response{Outcome: message.Overloaded, Body: []byte(message.Ahead)}
	}
	if len(command.Ops) == 1 && command.Ops[0].Kind == store.Follow {
		command.Ops[0].SetFollower(c.hash(0))
	} else {
		rebuilt.Notify = 0
	}
	if !rebuilt.Read {
		command.Session.ID, command.Quota = c.sessionID(command.Session.ID), c.view.replyQuota()
		if !c.useSession(receiver, command.Session) {
			return &message.Response{Outcome: message.Overloaded}
		}
	}
	if store.HasScript(command.Ops) || (len(command.Ops) == 1 && command.Ops[0].Kind == store.Join) {
		g.watch.add(from.Node, rebuilt.ID, c)
	}
	rebuilt.Body = command.AppendTo(make([]byte, 0, len(body)+binary.MaxVarintLen64))
	if len(rebuilt.Body) < len(body)/2 { // queues count only the length
		rebuilt.Body = slices.Clone(rebuilt.Body)
	}
	return nil
}

// restrict decodes a command, and applies the user's rules to it.
func (c *Conn) restrict(body []byte, isRead bool) (command store.Command, answer *message.Response) {
	command, err := store.DecodeCommandInto(c.ops, body)
	c.ops = command.Ops
	if err == nil {
		err = command.Validate()
	}
	if err != nil {
		return command, denied("ERR %v", err)
	}
	// A valid write has a session. The coordinator ignores whether a request claims to be a read.
	if hasSession := command.Session.ID != 0; hasSession == isRead {
		return command, denied("ERR a write needs a session, and a read must have none")
	}
	command, refusal := command.Restricted(c.user.rules)
	if refusal != nil {
		c.reportResults(refusal)
		return command, &message.Response{Outcome: message.Done, Body: refusal.AppendTo(nil)}
	}
	if !isRead && !c.user.mayWrite { // acknowledgements, pieces and logged reads also take memory and disk space
		c.report("command", atTopLevel, "write")
		return command, denied("NOPERM this user has no permissions to run any command that writes")
	}
	if store.HasScript(command.Ops) && scriptBytes(command.Ops) > store.MaxCommandBytes-len(body) {
		return command, denied("ERR each script carries its user's rules, which makes the request too long: send fewer scripts at once")
	}
	return command, nil
}

// releaseOps drops the references to the last command, so that an idle connection holds little memory.
func (c *Conn) releaseOps() {
	if cap(c.ops) > keptOps {
		c.ops = nil
	}
	clear(c.ops)
}

func neverBlocks(o store.Op) bool { return !waitable.CanWait(&o) }

// scriptBytes returns by how much the user's rules lengthen a command.
func scriptBytes(ops []store.Op) (bytes int) {
	const overhead = 128
	for i := 0; i < len(ops) && bytes <= store.MaxCommandBytes; i++ {
		bytes += overhead + len(ops[i].Rules)
	}
	return bytes
}
