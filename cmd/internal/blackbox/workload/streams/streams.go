// Package streams is the workload for streams. Clients add unique entries, follow the streams, and consume them in a
// group, with acknowledgements and claims. Some also remove entries. The checks are in check.go.
package streams

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// streams is the state of the workload.
type streams struct {
	busy    []*streamHistory // the streams that all clients use, which are replaced often
	all     []*streamHistory
	created int
	entries int
	// vagueErrors has the waits that ended with the error for a deleted group, although the whole stream was deleted. A node sends that
	// error if it cannot read the type of the key.
	vagueErrors []driver.Period
}

const (
	addsPerStream = 12
	streamGroup   = "group"
)

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	s := &streams{}
	for range 4 {
		w.Spawn(driver.Options{}, func(c *driver.Client) {
			for c.TakePause() {
				s.operate(c)
			}
		})
	}
	w.Spawn(driver.Options{}, s.directReaders)
	w.Join()
	w.Spawn(driver.Options{}, s.checkAll)
	w.Join()
}

// newStreams returns one or two empty streams with a group, or nil if it cannot create them.
func (s *streams) newStreams(c *driver.Client) (created []*streamHistory) {
	s.created++
	suffix := fmt.Sprintf(".%d", s.created)
	for _, key := range c.Keys(1 + c.Rand.IntN(2)) {
		if !c.Do(driver.Write("XGROUP", "CREATE", key+suffix, streamGroup, "$", "MKSTREAM")).OK() {
			return nil
		}
		created = append(created, &streamHistory{key: key + suffix})
	}
	return created
}

// A streamStep is a command, and a function that records its result.
type streamStep struct {
	driver.Command
	record func(driver.Timing, reply.Value)
}

func sendStreamSteps(c *driver.Client, w driver.Way, steps ...streamStep) {
	var commands []driver.Command
	for _, step := range steps {
		commands = append(commands, step.Command)
	}
	for i, r := range c.Send(w, commands...) {
		if !r.OK() {
			r.Value = reply.Value{}
		}
		steps[i].record(driver.TimingOf(r, i), r.Value)
	}
}

// operate sends a few commands in some way.
func (s *streams) operate(c *driver.Client) {
	if s.busy == nil || len(s.busy[0].adds) >= addsPerStream {
		created := s.newStreams(c)
		if created == nil {
			return
		}
		s.busy, s.all = created, append(s.all, created...)
	}
	w := c.DrawWay()
	steps := make([]streamStep, 1+c.Rand.IntN(3))
	for i := range steps {
		var block time.Duration
		if w != driver.Scripted {
			block = driver.Pick(c.Rand, []time.Duration{0, 2, 20, 200}) * time.Millisecond
		}
		steps[i] = s.drawStep(c, block)
	}
	sendStreamSteps(c, w, steps...)
}

// drawStep returns any command on the busy streams. A read blocks for the given time, unless that is zero.
func (s *streams) drawStep(c *driver.Client, block time.Duration) streamStep {
	h, some := driver.Pick(c.Rand, s.busy), s.busy[c.Rand.IntN(len(s.busy)):]
	var options []string
	if block > 0 {
		options = []string{"BLOCK", fmt.Sprint(block.Milliseconds())}
	}
	var step streamStep
	switch choice, id := c.Rand.IntN(20), h.drawID(c); {
	case choice < 6 || (choice >= 13 && id == streamID{}):
		return s.add(c, h)
	case choice < 9:
		step = followStreams(c, some, options, &driver.WaitControl{})
	case choice < 13:
		step = consumeStreams(c, some, options)
	case choice < 15:
		return h.acknowledge(id)
	case choice < 17:
		return h.claim(c, id)
	case choice < 19:
		return h.listPending(driver.Pick(c.Rand, []string{"", c.Name}))
	default:
		return h.remove(c, id)
	}
	step.Blocks = block
	return step
}

// drawID returns the ID of an entry whose addition was acknowledged, or else zero.
func (h *streamHistory) drawID(c *driver.Client) streamID {
	if len(h.adds) == 0 {
		return streamID{}
	}
	return driver.Pick(c.Rand, h.adds).id
}

// add returns an XADD, which occasionally also trims the stream.
func (s *streams) add(c *driver.Client, h *streamHistory) streamStep {
	s.entries++
	value, oldest := fmt.Sprintf("e%d", s.entries), h.drawID(c)
	var trim []string
	if c.Rand.IntN(15) == 0 {
		trim = []string{"MINID", oldest.String()}
	}
	return streamStep{driver.Write("XADD", h.key, trim, "*", "value", value), func(t driver.Timing, v reply.Value) {
		id, _ := parseStreamID(string(v.Text))
		h.adds = append(h.adds, &streamAdd{t, streamEntry{id, value}})
		if trim != nil {
			h.removals = append(h.removals, streamRemoval{Timing: t, below: oldest})
		}
	}}
}

// remove returns a command that deletes an entry, or the entries before it.
func (h *streamHistory) remove(c *driver.Client, id streamID) streamStep {
	one, removal := driver.Write("XDEL", h.key, id), streamRemoval{only: id}
	if c.Rand.IntN(2) == 0 {
		mode := driver.Pick(c.Rand, []string{"=", "=", "~"})
		one, removal = driver.Write("XTRIM", h.key, "MINID", mode, id), streamRemoval{below: id, approximate: mode == "~"}
	}
	return streamStep{one, func(t driver.Timing, _ reply.Value) {
		removal.Timing = t
		h.removals = append(h.removals, removal)
	}}
}

func streamKeys(of []*streamHistory) (keys []string) {
	for _, h := range of {
		keys = append(keys, h.key)
	}
	return keys
}

// followStreams returns an XREAD. In each stream it starts after some entry, after the newest entry that is known, or at $.
func followStreams(c *driver.Client, some []*streamHistory, options []string, seen *driver.WaitControl) streamStep {
	count, reads := 1+c.Rand.IntN(4), make([]streamRead, len(some))
	var starts []string
	for i, h := range some {
		switch choice := c.Rand.IntN(3); {
		case choice == 0:
			reads[i].after = h.drawID(c)
		case choice == 1 && len(h.adds) > 0:
			reads[i].after = h.adds[len(h.adds)-1].id
		default:
			reads[i].onlyNew = true
			starts = append(starts, "$")
			continue
		}
		starts = append(starts, reads[i].after.String())
	}
	one := driver.Read("XREAD", "COUNT", count, options, "STREAMS", streamKeys(some), starts)
	return streamStep{one, func(t driver.Timing, v reply.Value) {
		for i, h := range some {
			r := reads[i]
			r.Timing, r.text, r.count, r.parkedAt = t, one.String(), count, seen.ParkedAt
			r.entries = streamEntries(v, streamKeys(some))[h.key]
			h.reads = append(h.reads, &r)
		}
	}}
}

// consumeStreams returns an XREADGROUP for new entries.
func consumeStreams(c *driver.Client, some []*streamHistory, options []string) streamStep {
	count, keys := 1+c.Rand.IntN(3), streamKeys(some)
	one := driver.Write("XREADGROUP", "GROUP", streamGroup, c.Name, "COUNT", count, options, "STREAMS", keys, slices.Repeat([]string{">"}, len(keys)))
	return streamStep{one, func(t driver.Timing, v reply.Value) {
		for _, h := range some {
			h.reads = append(h.reads, &streamRead{
				Timing: t, text: one.String(), count: count, consumer: c.Name, entries: streamEntries(v, keys)[h.key],
			})
		}
	}}
}

func (h *streamHistory) acknowledge(id streamID) streamStep {
	return streamStep{driver.Write("XACK", h.key, streamGroup, id), func(t driver.Timing, v reply.Value) {
		h.acks = append(h.acks, streamAck{Timing: t, id: id, found: driver.Number(v) == 1})
	}}
}

// claim returns a command that takes over one pending entry, or the first few.
func (h *streamHistory) claim(c *driver.Client, id streamID) streamStep {
	one, claim := driver.Write("XCLAIM", h.key, streamGroup, c.Name, 0, id), streamClaim{consumer: c.Name, only: id}
	if c.Rand.IntN(2) == 0 {
		one, claim.only = driver.Write("XAUTOCLAIM", h.key, streamGroup, c.Name, 0, 0, "COUNT", 2), streamID{}
	}
	return streamStep{one, func(t driver.Timing, v reply.Value) {
		if one.Name() == "XAUTOCLAIM" && len(v.Items) > 1 {
			v = v.Items[1]
		}
		claim.Timing = t
		for _, entry := range streamEntries(v, []string{h.key})[h.key] {
			claim.ids = append(claim.ids, entry.id)
		}
		h.claims = append(h.claims, claim)
	}}
}

// listPending returns a command that lists the pending entries of the group, or those of a consumer as it reads them again.
func (h *streamHistory) listPending(consumer string) streamStep {
	one := driver.Read("XPENDING", h.key, streamGroup, "-", "+", math.MaxInt16)
	if consumer != "" {
		one = driver.Write("XREADGROUP", "GROUP", streamGroup, consumer, "STREAMS", h.key, 0)
	}
	return streamStep{one, func(t driver.Timing, v reply.Value) {
		list := streamPending{Timing: t, consumer: consumer, owners: map[streamID]string{}}
		leaves := driver.LeafTexts(v)
		for i, text := range leaves {
			id, isID := parseStreamID(text)
			if isID && consumer != "" {
				list.owners[id] = consumer
			} else if isID && i+1 < len(leaves) {
				list.owners[id] = leaves[i+1]
			}
		}
		h.pending = append(h.pending, list)
	}}
}

// streamEntries finds the entries in a reply. Each belongs to the key that was named last, or to the first key.
func streamEntries(v reply.Value, keys []string) map[string][]streamEntry {
	entries, key, leaves := map[string][]streamEntry{}, keys[0], driver.LeafTexts(v)
	for i, text := range leaves {
		if slices.Contains(keys, text) {
			key = text
		} else if id, isID := parseStreamID(text); isID {
			entries[key] = append(entries[key], streamEntry{id, leaves[min(i+2, len(leaves)-1)]})
		}
	}
	return entries
}

// directReaders blocks clients without a timeout on streams that nobody else uses.
func (s *streams) directReaders(c *driver.Client) {
	waiters := []*driver.Waiter{c.NewWaiter(driver.Options{}), c.NewWaiter(driver.Options{})}
	for c.TakePause() {
		created := s.newStreams(c)
		var running sync.WaitGroup
		switch {
		case created == nil:
		case c.Rand.IntN(4) > 0:
			s.all = append(s.all, created...)
			s.wakeFollowers(c, created, waiters, &running)
		case waiters[0].Identify():
			s.dismissConsumer(c, created, waiters[0], &running)
		}
		for _, w := range waiters {
			if w.Blocked {
				w.HangUp()
			}
		}
		c.Wait(running.Wait)
		c.SleepUnless(2*c.Pause, c.Stopped) // a round has many commands
	}
	for _, w := range waiters {
		w.Close()
	}
}

// wakeFollowers adds entries to an empty stream, which must wake all clients that wait for it in XREAD.
func (s *streams) wakeFollowers(c *driver.Client, some []*streamHistory, waiters []*driver.Waiter, running *sync.WaitGroup) {
	var parked []*driver.Waiter
	for _, w := range waiters {
		if !w.Identify() {
			continue
		}
		seen := &driver.WaitControl{}
		step := followStreams(w.Client, some, []string{"BLOCK", "0"}, seen)
		w.Block(running, step.Command, seen, func(r driver.Result) {
			if r.Outcome == driver.Rejected || (r.OK() && r.Null) {
				w.Failf(driver.WaitsEnd, "%s returned %s", step.Command, driver.Show(r.Value))
			}
			step.record(driver.TimingOf(r, 0), r.Value)
		})
		w.AwaitParked()
		if seen.ParkedAt > 0 {
			parked = append(parked, w)
		}
	}
	c.Linger()
	h := driver.Pick(c.Rand, some)
	sendStreamSteps(c, c.DrawWay(), s.add(c, h), s.add(c, h))
	for _, w := range parked {
		if h.adds[0].OK() && !c.Eventually(func() bool { return !w.Blocked }) {
			c.Failf(driver.WaitsEnd, "client %s is still blocked in XREAD, although %s has a new entry", w.Name, h.key)
		}
	}
}

// dismissConsumer deletes the group or the stream of a blocked consumer, which must receive the error of docs/use/redis.md.
func (s *streams) dismissConsumer(c *driver.Client, some []*streamHistory, w *driver.Waiter, running *sync.WaitGroup) {
	const groupGone = "NOGROUP the consumer group this client was blocked on no longer exists"
	const streamGone = "UNBLOCKED the stream key no longer exists"
	deletesKey := c.Rand.IntN(2) == 0
	seen, one := &driver.WaitControl{}, consumeStreams(w.Client, some, []string{"BLOCK", "0"}).Command
	w.Block(running, one, seen, func(r driver.Result) {
		isRight := string(r.Text) == groupGone
		if deletesKey && isRight {
			s.vagueErrors = append(s.vagueErrors, driver.Period{From: r.Began, To: r.Ended})
		}
		isRight = isRight || (deletesKey && string(r.Text) == streamGone)
		if r.OK() || (r.Outcome == driver.Rejected && !isRight) {
			w.Failf(driver.WaitsEnd, "%s returned %s instead of the error for a deleted group or stream", one, driver.Show(r.Value))
		}
	})
	w.AwaitParked()
	if seen.ParkedAt == 0 {
		return
	}
	c.Linger()
	key := driver.Pick(c.Rand, some).key
	removal := driver.Write("XGROUP", "DESTROY", key, streamGroup)
	if deletesKey {
		removal = driver.Write("DEL", key)
	}
	if c.Send(c.DrawWay(), removal)[0].OK() && !c.Eventually(func() bool { return !w.Blocked }) {
		c.Failf(driver.WaitsEnd, "client %s is still blocked in %s after %s", w.Name, one, removal)
	}
}

// checkAll reads each stream and its pending entries, and checks its history.
func (s *streams) checkAll(c *driver.Client) {
	delivered := false
	for _, h := range s.all {
		delivered = delivered || slices.ContainsFunc(h.reads, func(r *streamRead) bool { return r.consumer != "" && len(r.entries) > 0 })
		pending := h.listPending("")
		results, ok := c.Insist(pending.Command, driver.Read("XRANGE", h.key, "-", "+"))
		if !ok {
			return
		}
		pending.record(driver.TimingOf(results[0], 0), results[0].Value)
		h.reads = append(h.reads, &streamRead{
			Timing: driver.TimingOf(results[1], 1), text: "the final read", count: math.MaxInt,
			entries: streamEntries(results[1].Value, []string{h.key})[h.key],
		})
		c.Fail(h.check()...)
	}
	for _, wait := range s.vagueErrors {
		if !c.Excuses(exempt.NearFaults, !c.CalmPeriods().Covers(wait.From, wait.To)) {
			c.Fail(driver.NewViolation(driver.WaitsEnd, wait.To, "the consumer of a deleted stream got the error for a deleted group"))
		}
	}
	c.Require(delivered, "no entry was delivered to a consumer")
}
