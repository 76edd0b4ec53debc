package blackbox

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/delivery"
	"github.com/understudy-kv/understudy/kv/reply"
)

// subscriptionVerbs has the names of the commands and pushes for each kind of subscription.
var subscriptionVerbs = [...]struct{ subscribe, unsubscribe, message, publish string }{
	delivery.Channel: {"subscribe", "unsubscribe", "message", "PUBLISH"},
	delivery.Pattern: {"psubscribe", "punsubscribe", "pmessage", ""},
	delivery.Shard:   {"ssubscribe", "sunsubscribe", "smessage", "SPUBLISH"},
}

// A subscriber is a client of the pubsub workload that keeps changing its subscriptions.
type subscriber struct {
	*client
	*pubsub
	choices []delivery.Topic
	// restless makes the client take part in the bursts, so that its requests race with messages.
	restless bool

	// The state of the open connection.
	record   *delivery.Subscriber
	wanted   []*delivery.Subscription // according to the commands that were sent
	active   []*delivery.Subscription // according to the confirmations that have arrived
	expected []string                 // how each outstanding reply begins
	leaving  bool                     // the client itself is closing the connection
}

func (p *pubsub) spawnSubscriber(w *workload) {
	s := &subscriber{pubsub: p, choices: p.topics}
	if w.rand.IntN(4) == 0 { // its node may then follow only some partitions
		s.choices = slices.DeleteFunc(slices.Clone(p.topics), func(t delivery.Topic) bool { return t.Kind != delivery.Shard })
	}
	o := options{replicaPort: w.rand.IntN(4) == 0, steady: true, onClose: s.closed, onPush: func(v reply.Value) { s.handle(v) }}
	// A request can make a node notice that it has lost messages, so some subscribers send none for the whole run.
	pause := w.Pause * pick(w.rand, []time.Duration{1, 3, 20, 1000})
	s.restless = pause == w.Pause
	w.spawn(o, func(c *client) {
		s.client = c
		for c.working() {
			s.act()
			if s.restless {
				s.listenFor(c.drawPause())
			} else {
				s.listenFor(min(time.Duration(c.rand.ExpFloat64()*float64(pause)), 10*pause))
			}
		}
		s.settle()
	})
}

// listenFor receives messages for some time, but not long after the other clients have stopped.
func (s *subscriber) listenFor(d time.Duration) {
	for end := s.now() + d; s.conn != nil && s.working() && s.now() < end; {
		s.listen(min(end-s.now(), time.Second), func(v reply.Value) bool {
			s.handle(v)
			return false
		})
	}
}

// open connects if necessary, and reports whether the client has a connection.
func (s *subscriber) open() bool {
	if s.conn == nil && s.connect() {
		s.record = &delivery.Subscriber{Name: fmt.Sprintf("%s at %s", s.name, s.connectedTo)}
		s.history.Subscribers = append(s.history.Subscribers, s.record)
	}
	return s.conn != nil
}

func (s *subscriber) closed() {
	if s.record != nil {
		s.record.Closed, s.record.Dropped = s.now(), !s.leaving
	}
	s.record, s.wanted, s.active, s.expected, s.leaving = nil, nil, nil, nil, false
}

func (s *subscriber) leave() {
	s.leaving = s.conn != nil
	s.disconnect()
}

func (s *subscriber) act() {
	if !s.open() {
		return
	}
	switch n := s.rand.IntN(20); {
	case len(s.wanted) == 0:
		s.request(s.subscribe(pick(s.rand, s.choices)), s.subscribe(pick(s.rand, s.choices)))
	case n == 0:
		s.leave()
	case n == 1:
		s.request(s.reset())
	case n < 6 && s.resp3: // it may send any command, whose reply then competes with the messages
		s.publishSeries(s.client, pipelined)
	case n == 6 && s.resp3:
		s.countOwnPatterns()
	case n > 15 && s.restless:
		s.flap(pick(s.rand, s.wanted).Topic)
	default:
		commands := make([]command, 1+s.rand.IntN(3))
		for i := range commands {
			commands[i] = s.drawRequest()
		}
		s.request(commands...)
	}
}

// flap ends and renews a subscription many times in one pipeline. No message may arrive while it is ended.
func (s *subscriber) flap(topic delivery.Topic) {
	var commands []command
	for range 8 {
		commands = append(commands, s.unsubscribe(topic), s.subscribe(topic))
	}
	s.request(commands...)
}

// countOwnPatterns checks that the node's statistics include the patterns of this connection.
func (s *subscriber) countOwnPatterns() {
	results := s.exchange(read("PUBSUB", "NUMPAT"), read("INFO", "stats"))
	hasPattern := slices.ContainsFunc(s.active, func(one *delivery.Subscription) bool { return one.Kind == delivery.Pattern })
	countsNone := (results[0].ok() && number(results[0].Value) == 0) || mentions(results[1].Value, "pubsub_patterns:0")
	if hasPattern && countsNone && s.Conditions.Calm {
		s.failf(delivery.Counted, "%s subscribes to a pattern, but PUBSUB NUMPAT or INFO reported none", s.name)
	}
}

func (s *subscriber) drawRequest() command {
	topic := pick(s.rand, s.choices)
	switch s.rand.IntN(8) {
	case 0:
		return s.ping()
	case 1:
		return s.unsubscribeAll(topic.Kind)
	case 2, 3:
		return s.unsubscribe(topic)
	}
	if other := pick(s.rand, s.choices); other.Kind == topic.Kind {
		return s.subscribe(topic, other)
	}
	return s.subscribe(topic)
}

// request sends commands, and reports whether all their replies have arrived.
func (s *subscriber) request(commands ...command) bool { return s.converse(s.handle, commands...) }

func indexOfTopic(subscriptions []*delivery.Subscription, topic delivery.Topic) int {
	return slices.IndexFunc(subscriptions, func(s *delivery.Subscription) bool { return s.Topic == topic })
}

// subscribe returns the command that subscribes to topics of one kind, and notes that it is about to be sent.
func (s *subscriber) subscribe(topics ...delivery.Topic) command {
	one := read(subscriptionVerbs[topics[0].Kind].subscribe)
	for _, topic := range topics {
		if indexOfTopic(s.wanted, topic) < 0 {
			added := &delivery.Subscription{Topic: topic, Requested: s.now()}
			s.wanted, s.record.Subscriptions = append(s.wanted, added), append(s.record.Subscriptions, added)
		}
		one.words, s.expected = append(one.words, topic.Name), append(s.expected, one.words[0]+" "+topic.Name+" ")
	}
	return one
}

// cancel notes that the client no longer wants some subscriptions, and returns their number.
func (s *subscriber) cancel(selects func(delivery.Topic) bool) int {
	before := len(s.wanted)
	s.wanted = slices.DeleteFunc(s.wanted, func(one *delivery.Subscription) bool {
		if selects(one.Topic) {
			one.Canceled = s.now()
		}
		return one.Canceled != 0
	})
	return before - len(s.wanted)
}

func (s *subscriber) unsubscribe(topic delivery.Topic) command {
	verb := subscriptionVerbs[topic.Kind].unsubscribe
	s.cancel(func(t delivery.Topic) bool { return t == topic })
	s.expected = append(s.expected, verb+" "+topic.Name+" ")
	return read(verb, topic.Name)
}

func (s *subscriber) unsubscribeAll(kind delivery.Kind) command {
	verb := subscriptionVerbs[kind].unsubscribe
	for range max(1, s.cancel(func(t delivery.Topic) bool { return t.Kind == kind })) {
		s.expected = append(s.expected, verb+" ")
	}
	return read(verb)
}

func (s *subscriber) reset() command {
	s.cancel(func(delivery.Topic) bool { return true })
	s.expected = append(s.expected, "RESET")
	return read("RESET")
}

const pingToken = "token"

func (s *subscriber) ping() command {
	if len(s.wanted) > 0 && !s.resp3 {
		s.expected = append(s.expected, "pong "+pingToken)
	} else {
		s.expected = append(s.expected, pingToken)
	}
	return read("PING", pingToken)
}

// isRefusedPing reports whether a reply is the error that PING returns while the node reads its journal, as in Redis.
func (s *subscriber) isRefusedPing(v reply.Value) bool {
	awaitsPing := len(s.expected) > 0 && strings.HasSuffix(s.expected[0], pingToken)
	return awaitsPing && v.IsError() && mentions(v, "is loading the dataset")
}

// handle takes a message, a confirmation or another reply. It reports whether no further reply is expected.
func (s *subscriber) handle(v reply.Value) (done bool) {
	words := texts(v)
	if !v.IsAggregate() {
		words = []string{string(v.Text)}
	}
	if len(words) == 0 || (v.IsAggregate() && (v.Kind == '>') != s.resp3) {
		return s.giveUp(v)
	}
	for kind, verbs := range subscriptionVerbs {
		if words[0] == verbs.message && len(words) >= 3 {
			s.receiveMessage(delivery.Topic{Kind: delivery.Kind(kind), Name: words[1]}, words[len(words)-2], words[len(words)-1])
			return false
		}
	}
	isExpected := len(s.expected) > 0 && strings.HasPrefix(strings.Join(words, " "), s.expected[0]) && s.confirm(words)
	if !isExpected && !s.isRefusedPing(v) {
		return s.giveUp(v)
	}
	s.expected = s.expected[1:]
	return len(s.expected) == 0
}

// giveUp reports an unexpected reply. That includes every error of SUBSCRIBE, because libraries do not repeat it.
func (s *subscriber) giveUp(v reply.Value) (done bool) {
	s.failf(RepliesWellFormed, "%s received %c%s, but had %d subscriptions and expected the replies %q",
		s.name, v.Kind, show(v), len(s.active), s.expected)
	s.leave()
	return true
}

func (s *subscriber) receiveMessage(through delivery.Topic, channel, payload string) {
	digits, _, _ := strings.Cut(payload, " ")
	id, _ := strconv.Atoi(digits) // nobody publishes the ID zero
	s.record.Deliveries = append(s.record.Deliveries, delivery.Delivery{At: s.now(), Through: through, Channel: channel, ID: id})
}

// confirm applies an expected reply. It reports whether the reply has the right number of subscriptions.
func (s *subscriber) confirm(words []string) bool {
	if words[0] == "RESET" {
		for _, one := range s.active {
			one.Ended = s.now()
		}
		s.active, s.resp3 = nil, false
	}
	for kind, verbs := range subscriptionVerbs {
		if len(words) != 3 || (words[0] != verbs.subscribe && words[0] != verbs.unsubscribe) {
			continue
		}
		topic := delivery.Topic{Kind: delivery.Kind(kind), Name: words[1]}
		switch i := indexOfTopic(s.active, topic); {
		case words[0] == verbs.unsubscribe && i >= 0:
			s.active[i].Ended = s.now()
			s.active = slices.Delete(s.active, i, i+1)
		case words[0] == verbs.subscribe && i < 0:
			awaited := func(one *delivery.Subscription) bool { return one.Topic == topic && one.Confirmed == 0 }
			added := s.record.Subscriptions[slices.IndexFunc(s.record.Subscriptions, awaited)]
			added.Confirmed, s.active = s.now(), append(s.active, added)
		}
		count := 0
		for _, one := range s.active {
			if (one.Kind == delivery.Shard) == (topic.Kind == delivery.Shard) {
				count++
			}
		}
		return words[2] == strconv.Itoa(count)
	}
	return true
}

// settle publishes to every target of the healed cluster, and waits for all messages that the subscriber is owed. If the
// node closes the connection, it starts again.
func (s *subscriber) settle() {
	const poll = 200 * time.Millisecond
	publisher := s.newClient(options{steady: true})
	defer publisher.disconnect()
	defer s.leave()
	for deadline := s.now() + recoveryTime; !s.canceled() && s.now() < deadline; s.sleep(poll) {
		if !s.open() || (len(s.wanted) == 0 && !s.request(s.subscribe(pick(s.rand, s.choices)))) {
			continue
		}
		last := s.newPublication(publisher, nil, s.targets...)
		s.pubsub.record(publisher, "final transaction", last, publisher.send(transaction, last.steps...)[0])
		settled := s.now()
		for s.conn != nil && s.history.Awaits(s.record, settled) && s.now() < settled+recoveryTime {
			s.listen(poll, s.handle)
		}
		if s.conn != nil && s.request(s.ping()) && s.record != nil {
			s.record.Settled = settled
			return
		}
	}
	s.failf(ServiceResumes, "%s could not stay subscribed for %v after the faults had ended", s.name, recoveryTime)
}
