package router

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A writeGatherer makes the writes to all partitions leave in waves while the nodes are short of CPU or disk time. The
// writes of a wave share log entries, and its entries share socket writes and syncs on every node.
//
// Queued writes wait until they are as many as the writes in flight, so two waves overlap. Many partitions would split
// such a wave into tiny entries. So if the writers keep returning after their replies, the next wave waits for nearly all
// of them. If they do not return in time, or if writes arrive independently of replies, the gatherer stops expecting them
// for a growing number of waves.
type writeGatherer struct {
	partitions []*partition // those that may have writes queued or in flight
	holds      bool         // the current Flush sends no write that may wait
	until      time.Duration
	timer      timer

	writers     int  // the most writes that were queued or in flight since the last wave
	expected    int  // how many writers the next wave waits for, or zero
	hasReturned bool // the last wave has waited for its writers, and they have come

	pauseWaves int // the length of the last pause
	skipWaves  int // the waves that are left of that pause
}

const (
	// leastGathered is the number of writers in flight below which no write waits.
	leastGathered = 4
	// leastExpected is the number of writers below which no wave waits for their return. With that many for each
	// partition, the entries of two overlapping waves are long enough.
	leastExpected = 16
	// returnLatencies is how many times the latency of the fastest partition a wave waits for its writers.
	returnLatencies = 6
	maxPauseWaves   = 1024
)

// A writeCount describes the pipelined writes of all partitions at one moment.
type writeCount struct {
	queued, sent int
	loaded       bool          // the last write to some partition has spent much of its time waiting
	latency      time.Duration // of the last write to the fastest partition
}

// watch is called when a write is queued for a partition. The coordinator gathers its calls itself.
func (g *writeGatherer) watch(p *partition) {
	if !p.isGathered && p != p.actor.coordinator {
		p.isGathered = true
		g.partitions = append(g.partitions, p)
	}
}

func (g *writeGatherer) count() writeCount {
	g.partitions = slices.DeleteFunc(g.partitions, func(p *partition) bool {
		p.isGathered = p.writersQueued+p.writersInFlight > 0
		if !p.isGathered && p.queues[queuedWrite].count > 0 { // other writes may have waited behind a canceled writer
			p.markDirty()
		}
		return !p.isGathered
	})
	w := writeCount{latency: never}
	for _, p := range g.partitions {
		if p.mayGatherWrites() {
			w.queued += p.writersQueued
		}
		if p.answersSoon() {
			w.sent += p.writersInFlight
		}
		w.loaded = w.loaded || p.distance.isLoaded()
		w.latency = min(w.latency, p.distance.newest.latency)
	}
	return w
}

// decide is called once in each Flush, and decides whether the queued writes wait for more.
func (g *writeGatherer) decide(a *Actor) {
	w, wasHolding := g.count(), g.holds
	g.writers = max(g.writers, w.queued+w.sent)
	if g.hasReturned && g.expected > 0 && g.writers > g.expected*7/4 { // these cannot all be the writers of the last wave
		g.pause()
	}
	wanted := g.expected
	if w.loaded && w.sent >= leastGathered {
		wanted = max(wanted, w.sent)
	}
	g.holds = w.queued > 0 && w.queued < wanted && a.now < g.until
	switch {
	case g.holds && g.timer.list == nil:
		a.timers.set(&g.timer, g, g.until)
	case g.holds:
	case w.queued > 0:
		g.beginWave(a, w)
	}
	if wasHolding && !g.holds {
		g.timer.remove()
		for _, p := range g.partitions {
			p.markDirty()
		}
	}
}

// beginWave is called when the queued writes leave, and decides what the next wave waits for.
func (g *writeGatherer) beginWave(a *Actor, w writeCount) {
	g.hasReturned = g.expected > 0 && w.queued >= g.expected
	if g.hasReturned {
		g.pauseWaves = g.pauseWaves * 2 / 3
	} else if g.expected > 0 {
		g.pause()
	}
	writers, least, wait := g.writers, a.config.Scale.Count(leastExpected), maxGatherTime
	g.writers, g.expected = 0, 0
	switch {
	case g.skipWaves > 0:
		g.skipWaves--
	case w.loaded && writers >= least && writers < least*(len(g.partitions)-1):
		a.note(markWritersExpected)
		g.expected = writers - writers/8
		wait = max(wait, min(returnLatencies*w.latency, a.config.Silence/2))
	}
	g.until = a.now + wait
}

func (g *writeGatherer) pause() {
	g.pauseWaves = min(2*g.pauseWaves+1, maxPauseWaves)
	g.skipWaves, g.expected, g.hasReturned = g.pauseWaves, 0, false
}

// expire does nothing, because the Flush that fires the timer decides again.
func (*writeGatherer) expire(actors.Context) {}

// mayGatherWrites reports whether the queued writes belong to the next wave. Nothing waits beside a pop, because a reply
// may be held until the pop has run. Writes that the partition cannot send anyway are left out, too.
func (p *partition) mayGatherWrites() bool {
	return p.isGathered && p.tickets.pops == 0 && p.leader != 0 && p.actor.now >= p.pausedUntil
}

// answersSoon reports whether the writes in flight are worth waiting for. One stalled partition must not delay the others.
func (p *partition) answersSoon() bool {
	oldest := p.queues[atLeader].first
	return oldest != nil && p.actor.now-oldest.value.sentAt < p.actor.config.Silence/2
}

// gathersWrites reports whether the queued writes wait for the next wave.
func (p *partition) gathersWrites() bool {
	if !p.actor.writes.holds || p.writersQueued == 0 || !p.mayGatherWrites() {
		return false
	}
	p.actor.note(markWritesGathered)
	return true
}

// writers returns about how many streams wait for c, if it is a pipelined write. Other writes, such as the steps of
// a round, do not come back in waves.
func (c *Call) writers() int {
	switch {
	case !c.write || !c.Pipelined:
		return 0
	case c.isBatch():
		return c.batch.streams
	}
	return 1
}
