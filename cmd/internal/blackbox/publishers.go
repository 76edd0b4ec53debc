package blackbox

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/delivery"
)

// pubsub is the state of the workload that publishes and subscribes. A command that publishes may also append its first
// message's ID to some lists, which then show whether and in which order such commands took effect. Package delivery
// checks the history.
type pubsub struct {
	targets []delivery.Topic // where messages are published
	topics  []delivery.Topic // what subscribers choose from
	lists   []string
	lastID  int
	history delivery.History
}

func runPubSub(w *workload) {
	p := &pubsub{lists: w.keys(3), history: delivery.History{Lists: map[string][]int{}, Calm: w.Conditions.Calm}}
	// A shard channel has the same name as a channel, and may share its partition with a list.
	for _, name := range p.lists[:1+w.rand.IntN(3)] {
		p.targets = append(p.targets, delivery.Topic{Kind: delivery.Channel, Name: name}, delivery.Topic{Kind: delivery.Shard, Name: name})
	}
	p.topics = slices.Clone(p.targets)
	for _, pattern := range []string{"pubsub:*", "pubsub:*[12]", p.lists[0]} {
		p.topics = append(p.topics, delivery.Topic{Kind: delivery.Pattern, Name: pattern})
	}
	for range 2 + w.rand.IntN(2) {
		w.spawn(options{replicaPort: w.rand.IntN(4) == 0}, func(c *client) {
			for c.pause() {
				p.operate(c)
			}
		})
	}
	for range 3 + w.rand.IntN(3) {
		p.spawnSubscriber(w)
	}
	w.join()
	w.spawn(options{}, func(c *client) {
		if p.readLists(c) {
			w.fail(delivery.Check(&p.history)...)
		}
	})
	w.join()
	received := func(s *delivery.Subscriber) bool { return len(s.Deliveries) > 0 }
	w.require(slices.ContainsFunc(p.history.Subscribers, received), "no message was received")
}

// A publication is a group of commands that publishes, together with its record.
type publication struct {
	*delivery.Command
	steps []command
}

// newPublication returns commands that append to some lists and publish to some targets.
func (p *pubsub) newPublication(c *client, lists []string, targets ...delivery.Topic) publication {
	one := publication{Command: &delivery.Command{Keys: lists}}
	for _, target := range targets {
		p.lastID++
		payload := fmt.Sprint(p.lastID, " ")
		if c.rand.IntN(20) == 0 { // enough to displace other messages from a small feed
			payload += strings.Repeat("p", c.rand.IntN(2000))
		}
		one.Messages = append(one.Messages, delivery.Message{ID: p.lastID, Target: target})
		one.steps = append(one.steps, write(subscriptionVerbs[target.Kind].publish, target.Name, payload))
	}
	// A script that publishes before a refused write has sent its message, so there the writes come first.
	for _, key := range lists {
		at := c.rand.IntN(len(one.steps) + 1)
		if limitsSpace(c.Conditions) {
			at = 0
		}
		one.steps = slices.Insert(one.steps, at, write("RPUSH", key, one.Messages[0].ID))
	}
	return one
}

func (p *pubsub) drawPublication(c *client) publication {
	var lists []string
	for _, i := range c.rand.Perm(len(p.lists))[:c.rand.IntN(3)] {
		lists = append(lists, p.lists[i])
	}
	targets := make([]delivery.Topic, pick(c.rand, []int{1, 1, 2, 4}))
	for i := range targets {
		targets[i] = pick(c.rand, p.targets)
	}
	return p.newPublication(c, lists, targets...)
}

// record adds a publication to the history.
func (p *pubsub) record(c *client, how string, one publication, r result) {
	one.Name, one.Connection = c.name+" "+how, fmt.Sprint(c.name, " ", c.connections)
	one.Began, one.Ended, one.Outcome = r.began, r.ended, delivery.Aborted
	switch r.outcome {
	case Succeeded:
		one.Outcome = delivery.Committed
	case Unknown:
		one.Outcome = delivery.Unknown
	}
	p.history.Commands = append(p.history.Commands, one.Command)
}

// countReceivers takes the replies of the steps of a publication. Inside a script, they are always zero.
func (one publication) countReceivers(results []result) {
	messages := one.Messages
	for i, step := range one.steps {
		if step.name() != "RPUSH" {
			messages[0].Receivers, messages[0].Counted = int(number(results[i].Value)), results[i].ok()
			messages = messages[1:]
		}
	}
}

func (p *pubsub) operate(c *client) {
	switch w := c.drawWay(); {
	case c.rand.IntN(12) == 0:
		p.publishAndFail(c, p.drawPublication(c))
	case c.rand.IntN(12) == 0:
		p.countSubscribers(c, pick(c.rand, p.targets))
	case w.atomic():
		one := p.drawPublication(c)
		results := c.send(w, one.steps...)
		if w != scripted {
			one.countReceivers(results)
		}
		p.record(c, string(w), one, results[0])
	default:
		p.publishSeries(c, w)
	}
}

// publishSeries sends single messages, scripts, transactions and other writes behind each other.
func (p *pubsub) publishSeries(c *client, w way) {
	var commands []command
	var series []publication
	var last []int // the index of each publication's last command
	for range 1 + c.rand.IntN(6) {
		var one publication
		other := pick(c.rand, p.lists) + ":other"
		switch c.rand.IntN(10) {
		case 0:
			commands = append(commands, write("RPUSH", other, 1))
			continue
		case 1:
			commands = append(commands, write("BLPOP", other, "0.01").blocking(10*time.Millisecond))
			continue
		case 2, 3:
			one = p.drawPublication(c)
			commands = append(commands, asScript(one.Keys[:c.rand.IntN(len(one.Keys)+1)], one.steps...))
		case 4:
			one = p.drawPublication(c)
			commands = slices.Concat(commands, []command{read("MULTI")}, one.steps, []command{write("EXEC")})
		default:
			one = p.newPublication(c, nil, pick(c.rand, p.targets))
			one.Alone = true
			commands = append(commands, one.steps...)
		}
		series, last = append(series, one), append(last, len(commands)-1)
	}
	results := c.send(w, commands...)
	for i, one := range series {
		r := results[last[i]]
		if one.Alone {
			one.countReceivers([]result{r})
		}
		p.record(c, fmt.Sprint(w, " ", commands[last[i]].name()), one, r)
	}
}

// A script that raises an error keeps its effects, and one that exceeds a limit is undone (docs/scripts.md).
var (
	raisingScript = strings.Replace(groupScript, "return replies", "error('raised')", 1)
	undoneScript  = strings.Replace(groupScript, "return replies", "return #string.rep('x', 2^27)", 1)
)

// publishAndFail publishes from a transaction or script that does not end normally.
func (p *pubsub) publishAndFail(c *client, one publication) {
	c.connect()
	script := asScript(one.Keys, one.steps...).mayFail()
	var r result
	how := pick(c.rand, []string{"raising script", "undone script", "discarded", "outdated WATCH"})
	switch how {
	case "raising script":
		script.words[1] = raisingScript
		r = c.exchange(script)[0]
		if r.outcome == Rejected && mentions(r.Value, "raised") {
			r.outcome = Succeeded
		}
	case "undone script":
		script.words[1] = undoneScript
		r = c.exchange(script)[0]
		r.outcome = Refused
	case "discarded":
		r = c.exchange(slices.Concat([]command{read("MULTI")}, one.steps, []command{read("DISCARD")})...)[0]
		r.outcome = Refused
	default:
		watched := pick(c.rand, p.lists) + ":watched"
		c.exchange(read("WATCH", watched), write("INCR", watched))
		r = c.transact(one.steps...)[0]
	}
	p.record(c, how, one, r)
}

// countSubscribers asks for the subscribers of a target in one of two ways.
func (p *pubsub) countSubscribers(c *client, target delivery.Topic) {
	prefix := ""
	if target.Kind == delivery.Shard {
		prefix = "SHARD"
	}
	results := c.pipeline(read("PUBSUB", prefix+"NUMSUB", "pubsub:unused", target.Name), read("PUBSUB", prefix+"CHANNELS", target.Name))
	if r := results[0]; r.ok() {
		if len(r.Items) != 4 || number(r.Items[1]) != 0 {
			c.failf(delivery.Counted, "PUBSUB %sNUMSUB returned %s for an unused channel and %q", prefix, show(r.Value), target.Name)
			return
		}
		count := delivery.Count{Topic: target, Began: r.began, Ended: r.ended, Subscribers: int(number(r.Items[3]))}
		p.history.Counts = append(p.history.Counts, count)
	}
	if r := results[1]; r.ok() {
		count := delivery.Count{Topic: target, Began: r.began, Ended: r.ended, Subscribers: len(r.Items), AtMostOne: true}
		p.history.Counts = append(p.history.Counts, count)
	}
}

func (p *pubsub) readLists(c *client) bool {
	for _, key := range p.lists {
		results, ok := c.insist(read("LRANGE", key, 0, -1))
		if !ok {
			return false
		}
		for _, item := range results[0].Items {
			p.history.Lists[key] = append(p.history.Lists[key], int(number(item)))
		}
	}
	return true
}
