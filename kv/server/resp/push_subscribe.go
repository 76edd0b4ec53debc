package resp

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"

	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
)

// subscriptionCommands lists the commands of subscribers. Every node can serve every shard channel, so none has keys.
func subscriptionCommands() []*command {
	const changes, asks = loading | stale | redis.NoScript | nomulti | barrier, loading | stale | barrier
	var noKeys redis.KeySpec
	of := func(run func(*request, pubsub.Kind), kind pubsub.Kind) func(*request) {
		return func(r *request) { run(r, kind) }
	}
	return inGroup("pubsub",
		define("subscribe channel [channel ...]", -2, changes, noKeys, of(subscribe, pubsub.Channel),
			"Listens for messages published to channels."),
		define("psubscribe pattern [pattern ...]", -2, changes, noKeys, of(subscribe, pubsub.Pattern),
			"Listens for messages published to channels that match patterns."),
		define("ssubscribe shardchannel [shardchannel ...]", -2, changes, noKeys, of(subscribe, pubsub.Shard),
			"Listens for messages published to shard channels."),
		define("unsubscribe [channel [channel ...]]", -1, changes, noKeys, of(unsubscribe, pubsub.Channel),
			"Stops listening to channels."),
		define("punsubscribe [pattern [pattern ...]]", -1, changes, noKeys, of(unsubscribe, pubsub.Pattern),
			"Stops listening to patterns."),
		define("sunsubscribe [shardchannel [shardchannel ...]]", -1, changes, noKeys, of(unsubscribe, pubsub.Shard),
			"Stops listening to shard channels."),
		define("pubsub|channels [pattern]", -2, asks, noKeys, of(listChannels, pubsub.Channel),
			"Lists the channels that have subscribers."),
		define("pubsub|numpat", 2, asks, noKeys, countPatterns,
			"Returns the number of distinct patterns that have subscribers."),
		define("pubsub|numsub [channel [channel ...]]", -2, asks, noKeys, of(countSubscribers, pubsub.Channel),
			"Returns the number of subscribers of each channel."),
		define("pubsub|shardchannels [pattern]", -2, asks, noKeys, of(listChannels, pubsub.Shard),
			"Lists the shard channels that have subscribers."),
		define("pubsub|shardnumsub [shardchannel [shardchannel ...]]", -2, asks, noKeys, of(countSubscribers, pubsub.Shard),
			"Returns the number of subscribers of each shard channel."),
	)
}

// subscriberCommands are allowed in subscriber mode.
var subscriberCommands = []string{
	"subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe", "ping", "quit", "reset",
}

// The limits of one connection's subscriptions.
const (
	maxSubscriptions     = 1 << 20
	maxSubscriptionBytes = 64 << 20
)

// subscriptions are the names that a connection subscribes to. A name is recorded before the hub is asked.
type subscriptions struct {
	active bool // there is at least one name; only for the connection's reader

	mu    sync.Mutex             // the reader needs it only for changes
	names [3]map[string]struct{} // by [pubsub.Kind]
	bytes int
}

// counts returns the number of names of each kind. Any goroutine may call it.
func (s *subscriptions) counts() (counts [3]int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for kind, names := range s.names {
		counts[kind] = len(names)
	}
	return counts
}

// set adds or removes a name, and reports whether that is a change.
func (s *subscriptions) set(kind pubsub.Kind, name string, subscribed bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch _, was := s.names[kind][name]; {
	case was == subscribed:
		return false
	case was:
		delete(s.names[kind], name)
		s.bytes -= len(name)
	default:
		if s.names[kind] == nil {
			s.names[kind] = map[string]struct{}{}
		}
		s.names[kind][name] = struct{}{}
		s.bytes += len(name)
	}
	return true
}

func (s *subscriptions) total() int { return len(s.names[0]) + len(s.names[1]) + len(s.names[2]) }

// keptBytes returns the memory of the names, here and in the hub.
func (s *subscriptions) keptBytes() int { return s.bytes + s.total()*nameBytes }

// confirm writes the confirmation for one name, or for none if it is nil. Shard channels are counted separately.
func (s *subscriptions) confirm(w *reply.Writer, spec *command, kind pubsub.Kind, name *string) {
	beginPush(w, spec.Name, 2)
	if name == nil {
		w.Null()
	} else {
		w.Text(*name)
	}
	shards := len(s.names[pubsub.Shard])
	if kind == pubsub.Shard {
		w.Count(shards)
	} else {
		w.Count(s.total() - shards)
	}
}

// inSubscriberMode reports whether the client cannot distinguish replies from messages, which restricts its commands.
func (c *conn) inSubscriberMode() bool { return c.subscriptions.active && !c.options.resp3 }

func (c *conn) setSubscribed(active bool) {
	if active && !c.subscriptions.active {
		c.server.subscribers.Add(1)
	} else if !active && c.subscriptions.active {
		c.server.subscribers.Add(-1)
	}
	c.subscriptions.active = active
}

// SUBSCRIBE channel [channel ...], and the forms for patterns and shard channels
//
// The confirmations are a push, which the hub's actor adds before the first message.
func subscribe(r *request, kind pubsub.Kind) {
	c, s := r.conn, &r.conn.subscriptions
	if problem := checkNames(kind, r.args[1:]); problem != "" {
		r.fail(problem)
		return
	}
	if kind == pubsub.Shard && c.isStrict() {
		if problem := r.locateShardChannels(); problem != "" {
			r.refuse(problem)
			return
		}
	}
	if problem := c.openHub("pub/sub"); problem != "" {
		r.refuse(problem)
		// Otherwise a library that ignores the error would still not be subscribed after the upgrade.
		r.closeAfter = c.server.config.PubSub != nil
		return
	}
	needed, before := 0, s.keptBytes()
	for _, name := range r.args[1:] {
		needed += nameBytes + len(name)
	}
	if !c.account.keep(needed) {
		r.refuse(noMemory)
		return
	}
	defer func() { c.account.forget(before + needed - s.keptBytes()) }()
	var added []string
	confirmations := reply.Writer{RESP3: c.options.resp3}
	for _, name := range copyTexts(r.args[1:]) {
		if s.set(kind, name, true) {
			added = append(added, name)
		}
		s.confirm(&confirmations, r.spec, kind, &name)
	}
	problem := tooManySubscriptions
	if s.total() <= maxSubscriptions && s.bytes <= maxSubscriptionBytes {
		problem = c.join(kind, added, confirmations.Buf)
	}
	if problem != "" {
		for _, name := range added {
			s.set(kind, name, false)
		}
		r.refuse(problem)
	}
	c.setSubscribed(s.total() > 0)
}

// join subscribes to some names at the hub and pushes the confirmations, or returns the problem.
func (c *conn) join(kind pubsub.Kind, names []string, confirmations []byte) (problem string) {
	err := c.awaitHub(func(done func(error)) {
		c.hub.Subscribe(kind, names, func(err error) {
			if err == nil && !c.push(push{kind: subscribedPush, encoded: confirmations}) {
				err = net.ErrClosed
			}
			done(err)
		})
	})
	if err != nil {
		return c.hubProblem(err)
	}
	return ""
}

// checkNames returns the error if a channel name or a pattern is too long. Matching takes time in proportion to the
// product of their lengths, and all subscribers of the node wait for it.
func checkNames(kind pubsub.Kind, names [][]byte) (problem string) {
	if kind == pubsub.Pattern {
		return checkLengths("pattern", names, store.MaxPatternBytes)
	}
	return checkLengths("channel name", names, redis.MaxChannelBytes)
}

func checkLengths(what string, args [][]byte, limit int) (problem string) {
	for _, arg := range args {
		if len(arg) > limit {
			return fmt.Sprintf("ERR %s of %d bytes exceeds the limit of %d", what, len(arg), limit)
		}
	}
	return ""
}

var tooManySubscriptions = fmt.Sprintf("ERR the connection's subscriptions exceed a limit: %d names or %d MiB; use more connections",
	maxSubscriptions, maxSubscriptionBytes>>20)

// UNSUBSCRIBE [channel ...], and the forms for patterns and shard channels
func unsubscribe(r *request, kind pubsub.Kind) {
	c, s := r.conn, &r.conn.subscriptions
	names := copyTexts(r.args[1:])
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(s.names[kind]))
	}
	confirmations := reply.Writer{RESP3: c.options.resp3}
	var removed []string
	for _, name := range names {
		if s.set(kind, name, false) {
			removed = append(removed, name)
		}
		s.confirm(&confirmations, r.spec, kind, &name)
	}
	if len(names) == 0 {
		s.confirm(&confirmations, r.spec, kind, nil)
	}
	c.leave(kind, removed)
	if !c.confirmLeaving(confirmations.Buf) {
		r.refuse(hangUp) // the client would take the next reply for the confirmation
	}
}

// unsubscribeSilently ends all subscriptions without a confirmation.
func (c *conn) unsubscribeSilently() {
	s := &c.subscriptions
	if !s.active {
		return
	}
	for kind := range pubsub.Kind(len(s.names)) {
		names := slices.Collect(maps.Keys(s.names[kind]))
		for _, name := range names {
			s.set(kind, name, false)
		}
		c.leave(kind, names)
	}
	c.confirmLeaving(nil)
}

// leave returns when the hub has delivered the last message for some names. If the hub fails, it delivers none at all.
func (c *conn) leave(kind pubsub.Kind, names []string) {
	c.account.forget(namesBytes(names))
	if len(names) > 0 {
		_ = c.awaitHub(func(done func(error)) { c.hub.Unsubscribe(kind, names, done) })
	}
}

// namesBytes returns the memory of subscriptions or tracked prefixes.
func namesBytes(names []string) (bytes int) {
	for _, name := range names {
		bytes += nameBytes + len(name)
	}
	return bytes
}

// confirmLeaving pushes the confirmations. It reports false if they were dropped because the connection is closing.
func (c *conn) confirmLeaving(confirmations []byte) bool {
	p := push{kind: unsubscribedPush, encoded: confirmations}
	c.setSubscribed(c.subscriptions.total() > 0)
	if c.subscriptions.active {
		p.kind = subscribedPush
	}
	return c.push(p)
}

func encodeMessage(w *reply.Writer, m *pubsub.Message) {
	switch m.Kind {
	case pubsub.Pattern:
		beginPush(w, "pmessage", 3)
		w.Text(m.Pattern)
	case pubsub.Shard:
		beginPush(w, "smessage", 2)
	default:
		beginPush(w, "message", 2)
	}
	w.Bulk(m.Channel)
	w.Bulk(m.Payload)
}

// publishesBehindWrite reports whether a command publishes a message that could overtake an earlier write of the
// connection. Subscribers often react to a message by reading that write. The router keeps the order if there is one
// partition, and among consecutive PUBLISH commands.
func (c *conn) publishesBehindWrite(spec *command) bool {
	switch {
	case spec == nil || c.lastWrite == nil:
		return false
	case c.tx == nil && (!spec.publishes() || spec == c.lastWrite):
		return false
	case c.tx != nil && (spec.Name != "exec" || !slices.ContainsFunc(c.tx.commands, func(q *queuedCommand) bool { return q.spec.publishes() })):
		return false
	}
	return c.server.config.Store.Map().Placement().Span() != 1
}

func (c *command) publishes() bool { return c.Name == "publish" || c.Name == "spublish" }

// PUBSUB CHANNELS [pattern], PUBSUB SHARDCHANNELS [pattern]
func listChannels(r *request, kind pubsub.Kind) {
	question := pubsub.Question{About: pubsub.Names, Kind: kind}
	if len(r.args) > 3 {
		r.fail(r.subcommandSyntaxError())
		return
	}
	if problem := checkNames(pubsub.Pattern, r.args[2:]); problem != "" {
		r.fail(problem)
		return
	}
	if len(r.args) == 3 {
		question.Pattern = new(string(r.args[2]))
	}
	if answer, ok := r.askHub(question); ok {
		writeTexts(&r.out, answer.Names...)
	}
}

// PUBSUB NUMPAT
func countPatterns(r *request) {
	if answer, ok := r.askHub(pubsub.Question{About: pubsub.Names, Kind: pubsub.Pattern}); ok {
		r.out.Count(len(answer.Names))
	}
}

// PUBSUB NUMSUB [channel ...], PUBSUB SHARDNUMSUB [shardchannel ...]
func countSubscribers(r *request, kind pubsub.Kind) {
	bytes := 0
	for _, name := range r.args[2:] {
		bytes += len(name)
	}
	if len(r.args[2:]) > wire.MaxCensusNames || bytes > pubsub.MaxCensusBytes { // the other nodes would not get the question
		r.fail(fmt.Sprintf("ERR the channel names exceed a limit: %d names or %d MiB; ask for fewer at a time",
			wire.MaxCensusNames, pubsub.MaxCensusBytes>>20))
		return
	}
	names := copyTexts(r.args[2:])
	if answer, ok := r.askHub(pubsub.Question{About: pubsub.Counts, Kind: kind, Names: names}); ok {
		r.out.Array(2 * len(names))
		for i, name := range names {
			r.out.Text(name)
			r.out.Count(answer.Counts[i])
		}
	}
}

// askHub asks all nodes about their subscriptions. A cluster client asks each node itself, and combines the answers. An only master
// therefore answers for all nodes, and its replicas add nothing. Any other master answers for its own node.
func (r *request) askHub(question pubsub.Question) (answer pubsub.Answer, ok bool) {
	c := r.conn
	if problem := c.openHub("pub/sub"); problem != "" {
		r.refuse(problem)
		return answer, false
	}
	isClusterClient := (c.followsRedirects() || c.options.readonly) && !c.hidesCluster() // only Redis Cluster accepts READONLY
	switch m := c.server.slotMap(); {
	case c.isStrict():
		question.Local, question.Only = true, c.countsSubscriber
	case !isClusterClient:
	case !m.hasOneMaster && m.Partitions() > 1:
		question.Local = c.followsRedirects()
	case c.atReplicaPort() || c.atStandby(m):
		question.Local, question.Only = true, func(pubsub.Receiver) bool { return false }
	}
	return c.awaitAnswer(question)
}

// addCensus gives a script the subscribers of all channels, which its PUBSUB NUMSUB needs at [store.StandaloneLevel]. At later
// levels, the router supplies the counts.
func (c *conn) addCensus(script *store.Op) {
	if config := &c.server.config; config.PubSub == nil || config.Store.Map().Level != store.StandaloneLevel {
		return
	}
	channels, ok := c.awaitAnswer(pubsub.Question{About: pubsub.Names})
	if !ok || len(channels.Names) > wire.MaxCensusNames {
		return
	}
	if subscribers, ok := c.awaitAnswer(pubsub.Question{About: pubsub.Counts, Names: channels.Names}); ok {
		script.SetCensus(channels.Names, subscribers.Counts)
	}
}

// awaitAnswer reports false if the connection ends first.
func (c *conn) awaitAnswer(question pubsub.Question) (answer pubsub.Answer, ok bool) {
	answers := make(chan pubsub.Answer, 1)
	c.server.config.PubSub.Ask(question, func(a pubsub.Answer) { answers <- a })
	select {
	case answer = <-answers:
		return answer, true
	case <-c.queue.abandoned:
		return answer, false
	}
}
