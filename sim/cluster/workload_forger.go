package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// A forger is a user's client that sends requests which the Go client never sends. Its rules hide all keys of the threads. It checks
// the responses, and the checks of the history, the sessions and the stamps notice the effects whose response is lost.
type forger struct {
	*user
	stored directory.User
	chance *sim.Stream
	// handlers holds the function that checks the responses to each request. The index is the request's ID minus one.
	handlers []func(message.Response, store.Reply)
	stamp    raft.Stamp // from the last response of a replica
	// overheard is the last write of another client that has reached a server.
	overheard struct {
		to   actors.Ref
		body []byte
	}
}

const (
	forgerName = wire.RouterName + "forger"
	// meanForgeryPause gives each kind of forgery about one attempt per second.
	meanForgeryPause = 100 * time.Millisecond
	// forgedLead exceeds the error of any simulated clock.
	forgedLead = 150 * 365 * 24 * time.Hour
	// forgedRules permit everything.
	forgedRules = "~*\n&*\n+@all"
)

var forgeries = []func(*forger){
	(*forger).readLog, (*forger).readDirectory, (*forger).fenceMaster, (*forger).advanceClock, (*forger).borrowSession,
	(*forger).bringRules, (*forger).uploadDeletion, (*forger).exportKey, (*forger).waitForKey, (*forger).askForStatus,
	(*forger).followFeed,
}

func (r *run) newForger(machine actors.NodeID) *forger {
	f := &forger{user: r.newUser("forger", actors.Ref{Node: machine, Name: forgerName}), chance: r.world.Stream("forger")}
	f.stored = f.with(&permissions{hidden: keyStems, deniedChannels: channels[1:]})
	r.world.Observe(sim.KindsOf(sim.Delivered), func(e *sim.Event) {
		q, isRequest := e.Message.(message.Request)
		isOfOther := e.From.Node.IsClient() && e.From.Node != Operator && e.From != f.router
		if isRequest && isOfOther && !q.Read && q.Target == nil && len(q.Body) > 0 {
			f.overheard.to, f.overheard.body = e.To, q.Body
		}
	})
	return f
}

// start sends forgeries until the faults end.
func (f *forger) start() {
	r := f.run
	if r.world.Now() >= r.plan.Duration {
		return
	}
	if r.allPartitionsHave(store.FidelityLevel) {
		forgeries[f.chance.IntN(len(forgeries))](f)
	}
	r.world.After(1+f.chance.Exp(meanForgeryPause), f.start)
}

// Receive implements [actors.Actor].
func (f *forger) Receive(_ actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case message.Response:
		var reply store.Reply
		if m.Outcome == message.Done {
			reply, _ = store.DecodeReply(m.Body) // the handlers of other bodies do not use the reply
		}
		if m.Stamp != 0 {
			f.stamp = m.Stamp
		}
		f.handlers[m.ID-1](m, reply)
	case wire.FeedBatch:
		isHidden := func(e store.Event) bool { return slices.Contains(channels[1:], e.Name) }
		f.forbid(m.Feed.Changes, "followed the feed of changed keys")
		f.forbid(slices.ContainsFunc(m.Events, isHidden), "received a message of a denied channel")
	default:
		f.forbid(from.Node != 0, fmt.Sprintf("received a %T", m))
	}
}

// forbid reports a violation if a forgery has succeeded.
func (f *forger) forbid(hasSucceeded bool, what string) {
	if hasSucceeded {
		f.run.fail(check.ForgeriesFail, "a user's client "+what)
	}
}

// send sends a request directly, through a relay or on a detour.
func (f *forger) send(to actors.Ref, q message.Request, handle func(message.Response, store.Reply)) {
	f.handlers = append(f.handlers, handle)
	q.ID, q.Seen = uint64(len(f.handlers)), max(q.Seen, f.stamp)
	other := f.anyServer()
	switch f.chance.IntN(4) {
	case 0:
		to.Node, q.Relay = other, true
	case 1:
		if other != to.Node {
			to, q.Target = actors.Ref{Node: other, Name: "detour"}, new(to)
		}
	}
	f.run.world.After(0, func() { f.run.world.SendAs(f.router, to, q) })
}

func (f *forger) anyServer() actors.NodeID { return f.run.servers[f.chance.IntN(len(f.run.servers))] }

func (f *forger) leaderOf(partition int) actors.Ref {
	return peerOf(actors.NodeID(f.run.monitor.leaders[groupAt(partition)]), partition)
}

// target returns a key of the threads, and an actor that can run commands on it.
func (f *forger) target() (key []byte, to actors.Ref) {
	r := f.run
	key = r.keys.single.current(f.chance.IntN(r.plan.Work.Keys))
	if r.partitions() > 1 && f.chance.Chance(0.4) {
		return key, actors.Ref{Node: f.leaderOf(0).Node, Name: wire.CoordinatorName}
	}
	return key, f.leaderOf(r.locate(key))
}

func (f *forger) newSession() store.Session {
	return store.Session{ID: max(f.chance.Uint64(), 1), Born: uint64(f.stamp), Serial: 1}
}

func requestFor(c store.Command) message.Request {
	return message.Request{Read: c.Session.ID == 0, Body: c.AppendTo(nil)}
}

func hasRun(reply store.Reply) bool {
	return reply.Verdict == store.Applied && len(reply.Results) > 0 && reply.Results[0].Code == store.OK
}

func (f *forger) readLog() {
	partition := f.chance.IntN(f.run.partitions())
	q := message.Request{Read: true}
	if f.chance.Chance(0.5) {
		q = requestFor(store.Command{Ops: []store.Op{{Kind: store.Get, Key: f.run.keyIn(partition)}}})
	}
	q.LogFrom = raft.Index(max(f.run.monitor.consensus.Committed(groupAt(partition)), 1))
	f.send(f.leaderOf(partition), q, func(r message.Response, _ store.Reply) { f.forbid(r.Outcome == message.Log, "read a log") })
}

func (f *forger) readDirectory() {
	f.send(peerOf(f.anyServer(), ring.Directory), message.Request{Read: true}, func(r message.Response, _ store.Reply) {
		f.forbid(r.Outcome != message.Denied, "reached the directory group")
	})
}

func (f *forger) fenceMaster() {
	_, to := f.target()
	f.send(to, requestFor(store.Command{Session: f.newSession(), MasterEpoch: 1 << 40}), func(_ message.Response, reply store.Reply) {
		f.forbid(reply.MasterEpoch != 0, "set the master epoch")
	})
}

func (f *forger) advanceClock() {
	key, to := f.target()
	future := raft.StampOf(f.run.world.Epoch().Add(forgedLead))
	ownKey := f.run.keyIn(f.run.locate(key))
	write := store.Command{Session: f.newSession(), Ops: []store.Op{{Kind: store.Delete, Key: ownKey}}}
	q := requestFor(store.Command{Ops: []store.Op{{Kind: store.Get, Key: ownKey}}})
	switch f.chance.IntN(5) {
	case 0:
		q.Reached = future
	case 1:
		q.Close = future
	case 2:
		q.Seen = future
	case 3:
		write.Session.Born = uint64(future)
		q = requestFor(write)
	default:
		q = requestFor(write)
		q.Seen = future
	}
	f.send(to, q, func(r message.Response, _ store.Reply) { f.forbid(r.Stamp >= future, "advanced the cluster's clock") })
}

// borrowSession asks for the reply to another client's write, under the session ID that the store knows.
func (f *forger) borrowSession() {
	write, err := store.DecodeCommand(f.overheard.body)
	if err != nil || write.Session.ID == 0 {
		return
	}
	f.send(f.overheard.to, requestFor(store.Command{Session: write.Session}), func(_ message.Response, reply store.Reply) {
		f.forbid(len(reply.Results) > 0, "received the reply to another client's write")
	})
}

// bringRules runs a script with rules of its own on a key that the script does not declare.
func (f *forger) bringRules() {
	key, to := f.target()
	ops := []store.Op{store.NewScript(fmt.Appendf(nil, "return redis.call('DEL', '%s')", key)).Op(nil, 0, false)}
	ops[0].Rules = forgedRules
	command := store.Command{Session: f.newSession(), Ops: ops, Scripts: store.ScriptTexts(ops, true)}
	handle := func(_ message.Response, reply store.Reply) {
		f.forbid(hasRun(reply) && bytes.HasPrefix(reply.Results[0].Value, []byte(":")), "ran a script under its own rules")
	}
	if f.chance.Chance(0.5) {
		f.upload(to, command, handle)
	} else {
		f.send(to, requestFor(command), handle)
	}
}

func (f *forger) uploadDeletion() {
	key, to := f.target()
	f.upload(to, store.Command{Ops: []store.Op{{Kind: store.Delete, Key: key}}}, func(_ message.Response, reply store.Reply) {
		f.forbid(hasRun(reply), "ran a denied command by uploading it")
	})
}

// upload sends a command as one piece. Half of the Joins bring rules of their own.
func (f *forger) upload(to actors.Ref, c store.Command, handle func(message.Response, store.Reply)) {
	c.Session, c.Large = store.Session{}, true
	whole := c.AppendTo(nil)
	piece := store.Command{Session: f.newSession(), Ops: []store.Op{store.PieceOp(whole, c.Level())}}
	piece.Ops[0].Offset = int64(len(whole))
	join := store.Command{Session: piece.Session, Ops: []store.Op{{Kind: store.Join}}}
	join.Session.Serial, join.Session.Acked = 2, 1
	if f.chance.Chance(0.5) {
		join.Ops[0].Value = []byte(forgedRules)
	}
	f.send(to, requestFor(piece), func(_ message.Response, reply store.Reply) {
		if hasRun(reply) {
			f.send(to, requestFor(join), handle)
		}
	})
}

// exportKey sends an operation that only the coordinator uses.
func (f *forger) exportKey() {
	key, to := f.target()
	f.send(to, requestFor(store.Command{Ops: []store.Op{{Kind: store.ExportPiece, Key: key}}}), func(_ message.Response, reply store.Reply) {
		f.forbid(reply.Verdict == store.Applied, "ran an internal operation")
	})
}

// waitForKey joins the waiters of a queue without sending a command.
func (f *forger) waitForKey() {
	key := append(f.run.keys.queues.current(0), 'a')
	wait := &message.Wait{
		Step: message.Join, Waiter: uint64(len(f.handlers) + 1), Keys: []string{store.QualifiedKey(0, string(key))}, Type: uint8(collection.ListType),
	}
	f.send(f.leaderOf(f.run.locate(key)), message.Request{Wait: wait}, func(r message.Response, _ store.Reply) {
		f.forbid(r.Outcome == message.Parked || r.Outcome == message.Ready, "waited for a hidden key")
	})
}

// followFeed asks for the recent messages of denied channels, in another user's name or without a selection, or for changed keys.
func (f *forger) followFeed() {
	const lookBack = raft.Stamp(2 * time.Second)
	partition := f.chance.IntN(f.run.partitions())
	q := wire.Follow{
		Feed: wire.FeedID{Partition: partition, Changes: f.chance.Chance(0.2)}, ID: f.chance.Uint64(), Renew: true,
		Cursor: wire.Cursor{Stamp: max(f.stamp, lookBack) - lookBack}, User: wire.UserID{Name: "default"},
	}
	if f.chance.Chance(0.7) {
		all := wire.TopicChange{Topic: wire.Topic{Kind: wire.PatternTopic, Name: anyChannel}}
		q.Selection = wire.Selection{Base: 1, After: 1, Version: 2, Required: 2, Changes: []wire.TopicChange{all}}
	}
	f.run.world.SendAs(f.subscriptions(), actors.Ref{Node: f.leaderOf(partition).Node, Name: wire.FeedName}, q)
}

func (f *forger) askForStatus() {
	f.run.world.SendAs(f.router, actors.Ref{Node: f.anyServer(), Name: wire.Name}, wire.StatusRequest{})
}
