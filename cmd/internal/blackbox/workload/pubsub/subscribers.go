package pubsub

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/pubsub/delivery"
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
	*driver.Client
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

func (p *pubsub) spawnSubscriber(w *driver.Workload) {
	s := &subscriber{pubsub: p, choices: p.topics}
	if w.Rand.IntN(4) == 0 { // its node may then follow only some partitions
		s.choices = slices.DeleteFunc(slices.Clone(p.topics), func(t delivery.Topic) bool { return t.Kind != delivery.Shard })
	}
	o := driver.Options{ReplicaPort: w.Rand.IntN(4) == 0, Steady: true, OnClose: s.closed, OnPush: func(v reply.Value) { s.handle(v) }}
	// A request can make a node notice that it has lost messages, so some subscribers send none for the whole run.
	pause := w.Pause * driver.Pick(w.Rand, []time.Duration{1, 3, 20, 1000})
	s.restless = pause == w.Pause
	w.Spawn(o, func(c *driver.Client) {
		s.Client = c
		for c.Working() {
			s.act()
			if s.restless {
				s.listenFor(c.DrawPause())
			} else {
				s.listenFor(min(time.Duration(c.Rand.ExpFloat64()*float64(pause)), 10*pause))
			}
		}
		s.settle()
	})
}

// listenFor receives messages for some time, but not long after the other clients have stopped.
func (s *subscriber) listenFor(d time.Duration) {
	for end := s.Now() + d; s.Conn != nil && s.Working() && s.Now() < end; {
		s.Listen(min(end-s.Now(), time.Second), func(v reply.Value) bool {
			s.handle(v)
			return false
		})
	}
}

// open connects if necessary, and reports whether the client has a connection.
func (s *subscriber) open() bool {
	if s.Conn == nil && s.Connect() {
		s.record = &delivery.Subscriber{Name: fmt.Sprintf("%s at %s", s.Name, s.ConnectedTo)}
		s.history.Subscribers = append(s.history.Subscribers, s.record)
	}
	return s.Conn != nil
}

func (s *subscriber) closed() {
	if s.record != nil {
		s.record.Closed, s.record.Dropped = s.Now(), !s.leaving
	}
	s.record, s.wanted, s.active, s.expected, s.leaving = nil, nil, nil, nil, false
}

func (s *subscriber) leave() {
	s.leaving = s.Conn != nil
	s.Disconnect()
}

func (s *subscriber) act() {
	if !s.open() {
		return
	}
	switch n := s.Rand.IntN(20); {
	case len(s.wanted) == 0:
		s.request(s.subscribe(driver.Pick(s.Rand, s.choices)), s.subscribe(driver.Pick(s.Rand, s.choices)))
	case n == 0:
		s.leave()
	case n == 1:
		s.request(s.reset())
	case n < 6 && s.RESP3: // a RESP3 subscriber may send any command, whose reply is then mixed with the messages
		s.publishSeries(s.Client, driver.Pipelined)
	case n == 6 && s.RESP3:
		s.countOwnPatterns()
	case n > 15 && s.restless:
		s.flap(driver.Pick(s.Rand, s.wanted).Topic)
	default:
		commands := make([]driver.Command, 1+s.Rand.IntN(3))
		for i := range commands {
			commands[i] = s.drawRequest()
		}
		s.request(commands...)
	}
}

// flap ends and renews a subscription many times in one pipeline. No message may arrive while it is ended.
func (s *subscriber) flap(topic delivery.Topic) {
	var commands []driver.Command
	for range 8 {
		commands = append(commands, s.unsubscribe(topic), s.subscribe(topic))
	}
	s.request(commands...)
}

// countOwnPatterns checks that the node's statistics include the patterns of this connection.
func (s *subscriber) countOwnPatterns() {
	results := s.Exchange(driver.Read("PUBSUB", "NUMPAT"), driver.Read("INFO", "stats"))
	hasPattern := slices.ContainsFunc(s.active, func(one *delivery.Subscription) bool { return one.Kind == delivery.Pattern })
	countsNone := (results[0].OK() && driver.Number(results[0].Value) == 0) || driver.Mentions(results[1].Value, "pubsub_patterns:0")
	if hasPattern && countsNone {
		s.uncounted = append(s.uncounted, driver.Period{From: results[0].Began, To: results[1].Ended})
	}
}

func (s *subscriber) drawRequest() driver.Command {
	topic := driver.Pick(s.Rand, s.choices)
	switch s.Rand.IntN(8) {
	case 0:
		return s.ping()
	case 1:
		return s.unsubscribeAll(topic.Kind)
	case 2, 3:
		return s.unsubscribe(topic)
	}
	if other := driver.Pick(s.Rand, s.choices); other.Kind == topic.Kind {
		return s.subscribe(topic, other)
	}
	return s.subscribe(topic)
}

// request sends commands, and reports whether all their replies have arrived.
func (s *subscriber) request(commands ...driver.Command) bool {
	return s.Converse(s.handle, commands...)
}

func indexOfTopic(subscriptions []*delivery.Subscription, topic delivery.Topic) int {
	return slices.IndexFunc(subscriptions, func(s *delivery.Subscription) bool { return s.Topic == topic })
}

// subscribe returns the command that subscribes to topics of one kind, and notes that it is about to be sent.
func (s *subscriber) subscribe(topics ...delivery.Topic) driver.Command {
	one := driver.Read(subscriptionVerbs[topics[0].Kind].subscribe)
	for _, topic := range topics {
		if indexOfTopic(s.wanted, topic) < 0 {
			added := &delivery.Subscription{Topic: topic, Requested: s.Now()}
			s.wanted, s.record.Subscriptions = append(s.wanted, added), append(s.record.Subscriptions, added)
		}
		one.Words, s.expected = append(one.Words, topic.Name), append(s.expected, one.Words[0]+" "+topic.Name+" ")
	}
	return one
}

// cancel notes that the client no longer wants some subscriptions, and returns their number.
func (s *subscriber) cancel(selects func(delivery.Topic) bool) int {
	before := len(s.wanted)
	s.wanted = slices.DeleteFunc(s.wanted, func(one *delivery.Subscription) bool {
		if selects(one.Topic) {
			one.Canceled = s.Now()
		}
		return one.Canceled != 0
	})
	return before - len(s.wanted)
}

func (s *subscriber) unsubscribe(topic delivery.Topic) driver.Command {
	verb := subscriptionVerbs[topic.Kind].unsubscribe
	s.cancel(func(t delivery.Topic) bool { return t == topic })
	s.expected = append(s.expected, verb+" "+topic.Name+" ")
	return driver.Read(verb, topic.Name)
}

func (s *subscriber) unsubscribeAll(kind delivery.Kind) driver.Command {
	verb := subscriptionVerbs[kind].unsubscribe
	for range max(1, s.cancel(func(t delivery.Topic) bool { return t.Kind == kind })) {
		s.expected = append(s.expected, verb+" ")
	}
	return driver.Read(verb)
}

func (s *subscriber) reset() driver.Command {
	s.cancel(func(delivery.Topic) bool { return true })
	s.expected = append(s.expected, "RESET")
	return driver.Read("RESET")
}

const pingToken = "token"

func (s *subscriber) ping() driver.Command {
	if len(s.wanted) > 0 && !s.RESP3 {
		s.expected = append(s.expected, "pong "+pingToken)
	} else {
		s.expected = append(s.expected, pingToken)
	}
	return driver.Read("PING", pingToken)
}

// isRefusedPing reports whether a reply is the error that PING returns while the node reads its journal, as in Redis.
func (s *subscriber) isRefusedPing(v reply.Value) bool {
	awaitsPing := len(s.expected) > 0 && strings.HasSuffix(s.expected[0], pingToken)
	return awaitsPing && v.IsError() && driver.Mentions(v, "is loading the dataset")
}

// handle processes a message, a confirmation or another reply. It reports whether no further reply is expected.
func (s *subscriber) handle(v reply.Value) (done bool) {
	words := driver.Texts(v)
	if !v.IsAggregate() {
		words = []string{string(v.Text)}
	}
	if len(words) == 0 || (v.IsAggregate() && (v.Kind == '>') != s.RESP3) {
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
	s.Failf(driver.RepliesWellFormed, "%s received %c%s, but had %d subscriptions and expected the replies %q",
		s.Name, v.Kind, driver.Show(v), len(s.active), s.expected)
	s.leave()
	return true
}

func (s *subscriber) receiveMessage(through delivery.Topic, channel, payload string) {
	digits, _, _ := strings.Cut(payload, " ")
	id, _ := strconv.Atoi(digits) // nobody publishes the ID zero
	s.record.Deliveries = append(s.record.Deliveries, delivery.Delivery{At: s.Now(), Through: through, Channel: channel, ID: id})
}

// confirm applies an expected reply. It reports whether the reply has the right number of subscriptions.
func (s *subscriber) confirm(words []string) bool {
	if words[0] == "RESET" {
		for _, one := range s.active {
			one.Ended = s.Now()
		}
		s.active, s.RESP3 = nil, false
	}
	for kind, verbs := range subscriptionVerbs {
		if len(words) != 3 || (words[0] != verbs.subscribe && words[0] != verbs.unsubscribe) {
			continue
		}
		topic := delivery.Topic{Kind: delivery.Kind(kind), Name: words[1]}
		switch i := indexOfTopic(s.active, topic); {
		case words[0] == verbs.unsubscribe && i >= 0:
			s.active[i].Ended = s.Now()
			s.active = slices.Delete(s.active, i, i+1)
		case words[0] == verbs.subscribe && i < 0:
			awaited := func(one *delivery.Subscription) bool { return one.Topic == topic && one.Confirmed == 0 }
			added := s.record.Subscriptions[slices.IndexFunc(s.record.Subscriptions, awaited)]
			added.Confirmed, s.active = s.Now(), append(s.active, added)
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

// settle publishes to every target of the healed cluster, and waits for all messages that the subscriber must receive.
// If the node closes the connection, it starts again.
func (s *subscriber) settle() {
	const poll = 200 * time.Millisecond
	publisher := s.NewClient(driver.Options{Steady: true})
	defer publisher.Disconnect()
	defer s.leave()
	for deadline := s.Now() + driver.RecoveryTime; !s.Canceled() && s.Now() < deadline; s.Sleep(poll) {
		if !s.open() || (len(s.wanted) == 0 && !s.request(s.subscribe(driver.Pick(s.Rand, s.choices)))) {
			continue
		}
		last := s.newPublication(publisher, nil, s.targets...)
		began := s.Now()
		s.pubsub.record(publisher, "final transaction", last, publisher.Send(driver.Transaction, last.steps...)[0])
		settled := s.Now()
		if s.record != nil {
			s.record.BusyFrom, s.record.BusyUntil = began, settled
		}
		for s.Conn != nil && s.history.Awaits(s.record, settled) && s.Now() < settled+driver.RecoveryTime {
			s.Listen(poll, s.handle)
		}
		if s.Conn != nil && s.request(s.ping()) && s.record != nil {
			s.record.Settled = settled
			return
		}
	}
	s.Failf(driver.ServiceResumes, "%s could not stay subscribed for %v after the faults had ended", s.Name, driver.RecoveryTime)
}
