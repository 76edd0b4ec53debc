// Package pubsub is the workload that publishes messages (pubsub.go) while subscribers keep changing their
// subscriptions (subscribers.go). Package delivery checks the history.
package pubsub

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/pubsub/delivery"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// pubsub is the state of the workload. A command that publishes may also append its first message's ID to some lists.
// The lists then show whether and in which order such commands took effect.
type pubsub struct {
	targets []delivery.Topic // where messages are published
	topics  []delivery.Topic // what subscribers choose from
	lists   []string
	lastID  int
	history delivery.History
	// uncounted has the periods in which a node has reported no pattern to a client that subscribes to one.
	uncounted []driver.Period
}

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	history := delivery.History{Lists: map[string][]int{}, Tally: w.Tally}
	names := w.ShortKeys(3)
	p := &pubsub{lists: w.Padded(names), history: history}
	// A shard channel has the same name as a channel, and may share its partition with a list.
	for _, name := range names[:1+w.Rand.IntN(3)] {
		p.targets = append(p.targets, delivery.Topic{Kind: delivery.Channel, Name: name}, delivery.Topic{Kind: delivery.Shard, Name: name})
	}
	p.topics = slices.Clone(p.targets)
	for _, pattern := range []string{"pubsub:*", "pubsub:*[12]", names[0]} {
		p.topics = append(p.topics, delivery.Topic{Kind: delivery.Pattern, Name: pattern})
	}
	for range 2 + w.Rand.IntN(2) {
		w.Spawn(driver.Options{ReplicaPort: w.Rand.IntN(4) == 0}, func(c *driver.Client) {
			for c.TakePause() {
				p.operate(c)
			}
		})
	}
	for range 3 + w.Rand.IntN(3) {
		p.spawnSubscriber(w)
	}
	w.Join()
	w.Spawn(driver.Options{}, func(c *driver.Client) {
		if p.readLists(c) {
			p.history.Moves, p.history.Calm = p.readMoves(c), c.CalmPeriods()
			w.Fail(delivery.Check(&p.history)...)
			p.checkUncounted(w)
		}
	})
	w.Join()
	received := func(s *delivery.Subscriber) bool { return len(s.Deliveries) > 0 }
	w.Require(slices.ContainsFunc(p.history.Subscribers, received), "no message was received")
}

func (p *pubsub) checkUncounted(w *driver.Workload) {
	for _, u := range p.uncounted {
		if !w.Excuses(exempt.NearFaults, !p.history.Calm.Covers(u.From, u.To)) {
			w.Fail(driver.NewViolation(delivery.Counted, u.To, "a client subscribes to a pattern, but PUBSUB NUMPAT or INFO reported none to it"))
		}
	}
}

// readMoves returns the times at which the shard channels have moved.
func (p *pubsub) readMoves(c *driver.Client) map[delivery.Topic][]time.Duration {
	moves := map[delivery.Topic][]time.Duration{}
	for _, target := range p.targets {
		if target.Kind != delivery.Shard || c.KeyMoves == nil {
			continue
		}
		for _, at := range c.KeyMoves(target.Name) {
			moves[target] = append(moves[target], at.Sub(c.Start))
		}
	}
	return moves
}

// A publication is a group of commands that publishes, together with its record.
type publication struct {
	*delivery.Command
	steps []driver.Command
}

// newPublication returns commands that append to some lists and publish to some targets.
func (p *pubsub) newPublication(c *driver.Client, lists []string, targets ...delivery.Topic) publication {
	one := publication{Command: &delivery.Command{Keys: lists}}
	for _, target := range targets {
		p.lastID++
		payload := fmt.Sprint(p.lastID, " ")
		if c.Rand.IntN(20) == 0 { // enough to displace other messages from a small feed
			payload += strings.Repeat("p", c.Rand.IntN(2000))
		}
		one.Messages = append(one.Messages, delivery.Message{ID: p.lastID, Target: target})
		one.steps = append(one.steps, driver.Write(subscriptionVerbs[target.Kind].publish, target.Name, payload))
	}
	// If a script publishes and its next write is refused, the message is still sent. So the writes come first when the
	// store can be full.
	for _, key := range lists {
		at := c.Rand.IntN(len(one.steps) + 1)
		if c.AvoidsPartialRefusals() {
			at = 0
		}
		one.steps = slices.Insert(one.steps, at, driver.Write("RPUSH", key, one.Messages[0].ID))
	}
	return one
}

func (p *pubsub) drawPublication(c *driver.Client) publication {
	var lists []string
	for _, i := range c.Rand.Perm(len(p.lists))[:c.Rand.IntN(3)] {
		lists = append(lists, p.lists[i])
	}
	targets := make([]delivery.Topic, driver.Pick(c.Rand, []int{1, 1, 2, 4}))
	for i := range targets {
		targets[i] = driver.Pick(c.Rand, p.targets)
	}
	return p.newPublication(c, lists, targets...)
}

// record adds a publication to the history.
func (p *pubsub) record(c *driver.Client, how string, one publication, r driver.Result) {
	one.Name, one.Connection = c.Name+" "+how, fmt.Sprint(c.Name, " ", c.Connections)
	one.Began, one.Ended, one.Outcome = r.Began, r.Ended, delivery.Aborted
	switch r.Outcome {
	case driver.Succeeded:
		one.Outcome = delivery.Committed
	case driver.Unknown:
		one.Outcome = delivery.Unknown
	}
	p.history.Commands = append(p.history.Commands, one.Command)
}

// countReceivers records how many receivers each message had, from the results of the steps.
func (one publication) countReceivers(results []driver.Result, inScript bool) {
	messages := one.Messages
	for i, step := range one.steps {
		if step.Name() != "RPUSH" {
			messages[0].Receivers, messages[0].Counted = int(driver.Number(results[i].Value)), results[i].OK()
			messages[0].InScript = inScript
			messages = messages[1:]
		}
	}
}

func (p *pubsub) operate(c *driver.Client) {
	switch w := c.DrawWay(); {
	case c.Rand.IntN(12) == 0:
		p.publishAndFail(c, p.drawPublication(c))
	case c.Rand.IntN(12) == 0:
		p.countSubscribers(c, driver.Pick(c.Rand, p.targets))
	case w.Atomic():
		one := p.drawPublication(c)
		results := c.Send(w, one.steps...)
		one.countReceivers(results, w == driver.Scripted)
		p.record(c, string(w), one, results[0])
	default:
		p.publishSeries(c, w)
	}
}

// publishSeries sends a sequence of single messages, scripts, transactions and other writes.
func (p *pubsub) publishSeries(c *driver.Client, w driver.Way) {
	var commands []driver.Command
	var series []publication
	var last []int // the index of each publication's last command
	for range 1 + c.Rand.IntN(6) {
		var one publication
		other := driver.Pick(c.Rand, p.lists) + ":other"
		switch c.Rand.IntN(10) {
		case 0:
			commands = append(commands, driver.Write("RPUSH", other, 1))
			continue
		case 1:
			commands = append(commands, driver.Write("BLPOP", other, "0.01").Blocking(10*time.Millisecond))
			continue
		case 2, 3:
			one = p.drawPublication(c)
			script := driver.AsScript(one.Keys[:c.Rand.IntN(len(one.Keys)+1)], one.steps...)
			script.Words[1] = driver.Pick(c.Rand, []string{driver.GroupScript, unpredictableScript})
			commands = append(commands, script)
		case 4:
			one = p.drawPublication(c)
			commands = slices.Concat(commands, []driver.Command{driver.Read("MULTI")}, one.steps, []driver.Command{driver.Write("EXEC")})
		default:
			one = p.newPublication(c, nil, driver.Pick(c.Rand, p.targets))
			one.Single = true
			commands = append(commands, one.steps...)
		}
		series, last = append(series, one), append(last, len(commands)-1)
	}
	results := c.Send(w, commands...)
	for i, one := range series {
		r := results[last[i]]
		if one.Single {
			one.countReceivers([]driver.Result{r}, false)
		} else if commands[last[i]].Name() == "EVAL" {
			one.countReceivers(c.Unpack(one.steps, r), true)
		}
		p.record(c, fmt.Sprint(w, " ", commands[last[i]].Name()), one, r)
	}
}

// unpredictableScript also asks about a channel whose name changes with every run, so the coordinator has to run it.
const unpredictableScript = "redis.call('pubsub', 'numsub', 'pubsub:at:' .. redis.call('time')[2])" + driver.GroupScript

// A script that raises an error keeps its effects, and one that exceeds a limit is undone (docs/use/scripts.md).
var (
	raisingScript = strings.Replace(driver.GroupScript, "return replies", "error('raised')", 1)
	undoneScript  = strings.Replace(driver.GroupScript, "return replies", "return #string.rep('x', 2^27)", 1)
)

// publishAndFail publishes from a transaction or script that does not end normally.
func (p *pubsub) publishAndFail(c *driver.Client, one publication) {
	c.Connect()
	script := driver.AsScript(one.Keys, one.steps...).MayFail()
	var r driver.Result
	how := driver.Pick(c.Rand, []string{"raising script", "undone script", "discarded", "outdated WATCH"})
	switch how {
	case "raising script":
		script.Words[1] = raisingScript
		r = c.Exchange(script)[0]
		if r.Outcome == driver.Rejected && driver.Mentions(r.Value, "raised") {
			r.Outcome = driver.Succeeded
		}
	case "undone script":
		script.Words[1] = undoneScript
		r = c.Exchange(script)[0]
		r.Outcome = driver.Refused
	case "discarded":
		r = c.Exchange(slices.Concat([]driver.Command{driver.Read("MULTI")}, one.steps, []driver.Command{driver.Read("DISCARD")})...)[0]
		r.Outcome = driver.Refused
	default:
		watched := driver.Pick(c.Rand, p.lists) + ":watched"
		c.Exchange(driver.Read("WATCH", watched), driver.Write("INCR", watched))
		r = c.Transact(one.steps...)[0]
	}
	p.record(c, how, one, r)
}

// countSubscribers asks for the subscribers of a target in one of two ways.
func (p *pubsub) countSubscribers(c *driver.Client, target delivery.Topic) {
	prefix := ""
	if target.Kind == delivery.Shard {
		prefix = "SHARD"
	}
	results := c.Pipeline(driver.Read("PUBSUB", prefix+"NUMSUB", "pubsub:unused", target.Name), driver.Read("PUBSUB", prefix+"CHANNELS", target.Name))
	if r := results[0]; r.OK() {
		if len(r.Items) != 4 || driver.Number(r.Items[1]) != 0 {
			c.Failf(delivery.Counted, "PUBSUB %sNUMSUB returned %s for an unused channel and %q", prefix, driver.Show(r.Value), target.Name)
			return
		}
		count := delivery.Count{Topic: target, Began: r.Began, Ended: r.Ended, Subscribers: int(driver.Number(r.Items[3]))}
		p.history.Counts = append(p.history.Counts, count)
	}
	if r := results[1]; r.OK() {
		count := delivery.Count{Topic: target, Began: r.Began, Ended: r.Ended, Subscribers: len(r.Items), AtMostOne: true}
		p.history.Counts = append(p.history.Counts, count)
	}
}

func (p *pubsub) readLists(c *driver.Client) bool {
	for _, key := range p.lists {
		results, ok := c.Insist(driver.Read("LRANGE", key, 0, -1))
		if !ok {
			return false
		}
		for _, item := range results[0].Items {
			p.history.Lists[key] = append(p.history.Lists[key], int(driver.Number(item)))
		}
	}
	return true
}
