package blackbox

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// streams is the state of the stream workload. Clients add unique entries, follow the streams, and consume them in a group,
// with acknowledgements and claims. Some also remove entries. The check is in streams_check.go.
type streams struct {
	busy    []*streamHistory // the streams that all clients use, which are replaced often
	all     []*streamHistory
	created int
	entries int
}

const (
	addsPerStream = 12
	streamGroup   = "group"
)

func runStreams(w *workload) {
	s := &streams{}
	for range 4 {
		w.spawn(options{}, func(c *client) {
			for c.pause() {
				s.operate(c)
			}
		})
	}
	w.spawn(options{}, s.directReaders)
	w.join()
	w.spawn(options{}, s.checkAll)
	w.join()
}

// newStreams returns one or two empty streams with a group, or nil if it cannot create them.
func (s *streams) newStreams(c *client) (created []*streamHistory) {
	s.created++
	suffix := fmt.Sprintf(".%d", s.created)
	for _, key := range c.keys(1 + c.rand.IntN(2)) {
		if !c.do(write("XGROUP", "CREATE", key+suffix, streamGroup, "$", "MKSTREAM")).ok() {
			return nil
		}
		created = append(created, &streamHistory{key: key + suffix})
	}
	return created
}

// A streamStep is a command, and a function that records its result.
type streamStep struct {
	command
	record func(timing, reply.Value)
}

func sendStreamSteps(c *client, w way, steps ...streamStep) {
	var commands []command
	for _, step := range steps {
		commands = append(commands, step.command)
	}
	for i, r := range c.send(w, commands...) {
		if !r.ok() {
			r.Value = reply.Value{}
		}
		steps[i].record(timingOf(r, i), r.Value)
	}
}

// operate sends a few commands in some way.
func (s *streams) operate(c *client) {
	if s.busy == nil || len(s.busy[0].adds) >= addsPerStream {
		created := s.newStreams(c)
		if created == nil {
			return
		}
		s.busy, s.all = created, append(s.all, created...)
	}
	w := c.drawWay()
	steps := make([]streamStep, 1+c.rand.IntN(3))
	for i := range steps {
		var block time.Duration
		if w != scripted {
			block = pick(c.rand, []time.Duration{0, 2, 20, 200}) * time.Millisecond
		}
		steps[i] = s.drawStep(c, block)
	}
	sendStreamSteps(c, w, steps...)
}

// drawStep returns any command on the busy streams. A read blocks for the given time, unless that is zero.
func (s *streams) drawStep(c *client, block time.Duration) streamStep {
	h, some := pick(c.rand, s.busy), s.busy[c.rand.IntN(len(s.busy)):]
	var options []string
	if block > 0 {
		options = []string{"BLOCK", fmt.Sprint(block.Milliseconds())}
	}
	var step streamStep
	switch choice, id := c.rand.IntN(20), h.drawID(c); {
	case choice < 6 || (choice >= 13 && id == streamID{}):
		return s.add(c, h)
	case choice < 9:
		step = followStreams(c, some, options, &waitControl{})
	case choice < 13:
		step = consumeStreams(c, some, options)
	case choice < 15:
		return h.acknowledge(id)
	case choice < 17:
		return h.claim(c, id)
	case choice < 19:
		return h.listPending(pick(c.rand, []string{"", c.name}))
	default:
		return h.remove(c, id)
	}
	step.blocks = block
	return step
}

// drawID returns the ID of an entry whose addition was acknowledged, or else zero.
func (h *streamHistory) drawID(c *client) streamID {
	if len(h.adds) == 0 {
		return streamID{}
	}
	return pick(c.rand, h.adds).id
}

// add returns an XADD, which occasionally also trims the stream.
func (s *streams) add(c *client, h *streamHistory) streamStep {
	s.entries++
	value, oldest := fmt.Sprintf("e%d", s.entries), h.drawID(c)
	var trim []string
	if c.rand.IntN(15) == 0 {
		trim = []string{"MINID", oldest.String()}
	}
	return streamStep{write("XADD", h.key, trim, "*", "value", value), func(t timing, v reply.Value) {
		id, _ := parseStreamID(string(v.Text))
		h.adds = append(h.adds, &streamAdd{t, streamEntry{id, value}})
		if trim != nil {
			h.removals = append(h.removals, streamRemoval{timing: t, below: oldest})
		}
	}}
}

// remove returns a command that deletes an entry, or the entries before it.
func (h *streamHistory) remove(c *client, id streamID) streamStep {
	one, removal := write("XDEL", h.key, id), streamRemoval{only: id}
	if c.rand.IntN(2) == 0 {
		mode := pick(c.rand, []string{"=", "=", "~"})
		one, removal = write("XTRIM", h.key, "MINID", mode, id), streamRemoval{below: id, approximate: mode == "~"}
	}
	return streamStep{one, func(t timing, _ reply.Value) {
		removal.timing = t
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
func followStreams(c *client, some []*streamHistory, options []string, seen *waitControl) streamStep {
	count, reads := 1+c.rand.IntN(4), make([]streamRead, len(some))
	var starts []string
	for i, h := range some {
		switch choice := c.rand.IntN(3); {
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
	one := read("XREAD", "COUNT", count, options, "STREAMS", streamKeys(some), starts)
	return streamStep{one, func(t timing, v reply.Value) {
		for i, h := range some {
			r := reads[i]
			r.timing, r.text, r.count, r.parkedAt = t, one.String(), count, seen.parkedAt
			r.entries = streamEntries(v, streamKeys(some))[h.key]
			h.reads = append(h.reads, &r)
		}
	}}
}

// consumeStreams returns an XREADGROUP for new entries.
func consumeStreams(c *client, some []*streamHistory, options []string) streamStep {
	count, keys := 1+c.rand.IntN(3), streamKeys(some)
	one := write("XREADGROUP", "GROUP", streamGroup, c.name, "COUNT", count, options, "STREAMS", keys, slices.Repeat([]string{">"}, len(keys)))
	return streamStep{one, func(t timing, v reply.Value) {
		for _, h := range some {
			h.reads = append(h.reads, &streamRead{
				timing: t, text: one.String(), count: count, consumer: c.name, entries: streamEntries(v, keys)[h.key],
			})
		}
	}}
}

func (h *streamHistory) acknowledge(id streamID) streamStep {
	return streamStep{write("XACK", h.key, streamGroup, id), func(t timing, v reply.Value) {
		h.acks = append(h.acks, streamAck{timing: t, id: id, found: number(v) == 1})
	}}
}

// claim returns a command that takes over one pending entry, or the first few.
func (h *streamHistory) claim(c *client, id streamID) streamStep {
	one, claim := write("XCLAIM", h.key, streamGroup, c.name, 0, id), streamClaim{consumer: c.name, only: id}
	if c.rand.IntN(2) == 0 {
		one, claim.only = write("XAUTOCLAIM", h.key, streamGroup, c.name, 0, 0, "COUNT", 2), streamID{}
	}
	return streamStep{one, func(t timing, v reply.Value) {
		if one.name() == "XAUTOCLAIM" && len(v.Items) > 1 {
			v = v.Items[1]
		}
		claim.timing = t
		for _, entry := range streamEntries(v, []string{h.key})[h.key] {
			claim.ids = append(claim.ids, entry.id)
		}
		h.claims = append(h.claims, claim)
	}}
}

// listPending returns a command that lists the pending entries of the group, or those of a consumer as it reads them again.
func (h *streamHistory) listPending(consumer string) streamStep {
	one := read("XPENDING", h.key, streamGroup, "-", "+", math.MaxInt16)
	if consumer != "" {
		one = write("XREADGROUP", "GROUP", streamGroup, consumer, "STREAMS", h.key, 0)
	}
	return streamStep{one, func(t timing, v reply.Value) {
		list := streamPending{timing: t, consumer: consumer, owners: map[streamID]string{}}
		leaves := leafTexts(v)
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
	entries, key, leaves := map[string][]streamEntry{}, keys[0], leafTexts(v)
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
func (s *streams) directReaders(c *client) {
	waiters := []*waiter{c.newWaiter(options{}), c.newWaiter(options{})}
	for c.pause() {
		created := s.newStreams(c)
		var running sync.WaitGroup
		switch {
		case created == nil:
		case c.rand.IntN(4) > 0:
			s.all = append(s.all, created...)
			s.wakeFollowers(c, created, waiters, &running)
		case waiters[0].identify():
			dismissConsumer(c, created, waiters[0], &running)
		}
		for _, w := range waiters {
			if w.blocked {
				w.hangUp()
			}
		}
		c.wait(running.Wait)
		c.sleepUnless(2*c.Pause, c.stopped) // a round has many commands
	}
	for _, w := range waiters {
		w.close()
	}
}

// wakeFollowers adds entries to an empty stream, which must wake all clients that wait for it in XREAD.
func (s *streams) wakeFollowers(c *client, some []*streamHistory, waiters []*waiter, running *sync.WaitGroup) {
	var parked []*waiter
	for _, w := range waiters {
		if !w.identify() {
			continue
		}
		seen := &waitControl{}
		step := followStreams(w.client, some, []string{"BLOCK", "0"}, seen)
		w.block(running, step.command, seen, func(r result) {
			if r.outcome == Rejected || (r.ok() && r.Null) {
				w.failf(WaitsEnd, "%s returned %s", step.command, show(r.Value))
			}
			step.record(timingOf(r, 0), r.Value)
		})
		w.awaitParked()
		if seen.parkedAt > 0 {
			parked = append(parked, w)
		}
	}
	c.linger()
	h := pick(c.rand, some)
	sendStreamSteps(c, c.drawWay(), s.add(c, h), s.add(c, h))
	for _, w := range parked {
		if h.adds[0].ok() && !c.eventually(func() bool { return !w.blocked }) {
			c.failf(WaitsEnd, "client %s is still blocked in XREAD, although %s has a new entry", w.name, h.key)
		}
	}
}

// dismissConsumer deletes the group or the stream of a blocked consumer, which must receive the error of docs/streams.md.
func dismissConsumer(c *client, some []*streamHistory, w *waiter, running *sync.WaitGroup) {
	const dismissed = "NOGROUP the consumer group this client was blocked on no longer exists"
	seen, one := &waitControl{}, consumeStreams(w.client, some, []string{"BLOCK", "0"}).command
	w.block(running, one, seen, func(r result) {
		if r.ok() || (r.outcome == Rejected && string(r.Text) != dismissed) {
			w.failf(WaitsEnd, "%s returned %s instead of %q", one, show(r.Value), dismissed)
		}
	})
	w.awaitParked()
	if seen.parkedAt == 0 {
		return
	}
	c.linger()
	key := pick(c.rand, some).key
	removal := pick(c.rand, []command{write("DEL", key), write("XGROUP", "DESTROY", key, streamGroup)})
	if c.send(c.drawWay(), removal)[0].ok() && !c.eventually(func() bool { return !w.blocked }) {
		c.failf(WaitsEnd, "client %s is still blocked in %s after %s", w.name, one, removal)
	}
}

// checkAll reads each stream and its pending entries, and checks its history.
func (s *streams) checkAll(c *client) {
	delivered := false
	for _, h := range s.all {
		delivered = delivered || slices.ContainsFunc(h.reads, func(r *streamRead) bool { return r.consumer != "" && len(r.entries) > 0 })
		pending := h.listPending("")
		results, ok := c.insist(pending.command, read("XRANGE", h.key, "-", "+"))
		if !ok {
			return
		}
		pending.record(timingOf(results[0], 0), results[0].Value)
		h.reads = append(h.reads, &streamRead{
			timing: timingOf(results[1], 1), text: "the final read", count: math.MaxInt,
			entries: streamEntries(results[1].Value, []string{h.key})[h.key],
		})
		c.fail(h.check()...)
	}
	c.require(delivered, "no entry was delivered to a consumer")
}
