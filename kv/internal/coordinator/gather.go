package coordinator

import "time"

// A round costs several syncs on every node, however few calls it has. Clients that wait for their replies split into two
// groups that take turns, so each call waits for two rounds. After a large round, the coordinator therefore waits for the
// next calls of the clients that it has just answered, while the partitions run the releases.
//
// If calls arrive independently of replies, waiting gains nothing. So a wait counts as failed if the callers did not
// return, or if many more arrived during the next round. Each failure lengthens the pause before the next wait.

// A gathering decides whether a round waits for more callers. A batch has one caller for each part.
type gathering struct {
	expected     int // the number of callers that ends the current wait, or zero
	arrived      int // the number of callers since the wait or the last round began
	since, until time.Duration
	waited       bool // the current round has waited, and its callers have returned

	pauseRounds int // the length of the last pause
	skipRounds  int // the rounds that are left of that pause
}

// gatheringEnds is what the actor sends itself to begin a round although callers are missing.
type gatheringEnds struct{}

const (
	// leastGathered is the number of callers in the smallest round after which the coordinator waits.
	leastGathered  = 16
	maxGatherTime  = 16 * time.Millisecond
	maxPauseRounds = 512
)

// expectCallers may begin a wait after a round has been committed.
func (r *round) expectCallers() {
	callers, ops, bytes := 0, 0, 0
	for _, c := range r.calls {
		callers, ops, bytes = callers+c.parts, ops+len(c.command.Ops), bytes+c.bytes
	}
	mayDouble := 2*ops <= r.scale.Count(maxRoundOps) && 2*bytes <= r.scale.Bytes(maxRoundBytes)
	isAlone := len(r.calls)+len(r.Actor.calls.waiting) == 1
	if callers < r.scale.Count(leastGathered) || isAlone || !mayDouble || len(r.postponed) > 0 {
		return
	}
	now := r.ctx.Now()
	wait := min((now-r.began)*3/2, maxGatherTime)
	if r.gathering.begin(callers, now, wait) {
		r.ctx.Mark(markGathered)
		r.ctx.After(wait, gatheringEnds{})
	}
}

// begin takes the number of callers that a round has answered, and reports whether the next round waits for them.
func (g *gathering) begin(callers int, now, wait time.Duration) bool {
	if g.waited && g.arrived > callers/8 {
		g.pause()
	} else if g.waited {
		g.pauseRounds = g.pauseRounds * 2 / 3
	}
	if g.skipRounds > 0 {
		g.skipRounds--
		return false
	}
	g.expected, g.arrived = callers-callers/16, 0
	g.since, g.until = now, now+wait
	return true
}

// arrive counts callers, unless they have missed the wait for them.
func (g *gathering) arrive(now time.Duration, callers int) {
	if g.expected == 0 || now < g.until {
		g.arrived += callers
	}
}

func (g *gathering) pause() {
	g.pauseRounds = min(2*g.pauseRounds+1, maxPauseRounds)
	g.skipRounds = g.pauseRounds
}

func (g *gathering) waits(now time.Duration) bool { return g.arrived < g.expected && now < g.until }

// end is called when a round begins.
func (g *gathering) end() {
	if g.arrived < g.expected {
		g.pause()
	}
	g.waited = g.expected > 0 && g.arrived >= g.expected
	g.expected, g.arrived = 0, 0
}
