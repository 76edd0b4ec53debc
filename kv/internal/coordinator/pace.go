package coordinator

import "time"

// A change of the partition count normally leaves most of the time to clients. But clients may add data in front of it
// faster than it advances, as they do with keys in rising order. The change then has shorter cooldowns and moves more in each round.
// If that is not enough, each round also locks all keys that have yet to move, and their writers get an allowance that
// grows with the progress of the change.

const (
	// moveBytes is about how much one round moves, and maxMoveBytes is the most that it moves when the change has to
	// catch up with writers. maxMoveBytes keeps steps below the limits on commands, so simulations do not scale it.
	moveBytes, maxMoveBytes = 2 << 20, 32 << 20
	// keyBytes is the least that a key counts on average, because a round of many small keys is slow.
	keyBytes = 1536
	// moveInterval is the time from one move to the next beyond which the mover shortens its cooldown.
	moveInterval = 150 * time.Millisecond
	maxCooldown  = time.Second

	// paceWindow is the shortest time over which progress is judged.
	paceWindow = time.Second
	// maxHurry is how often the rest is halved before writers are held back, and maxGrowth how often rounds are doubled.
	maxHurry, maxGrowth = 3, 8
	// Rounds grow while they take less than briefMove, or hold writers back. The latter should not exceed longMove.
	briefMove, longMove = 250 * time.Millisecond, time.Second
)

// A backlog is what a change has yet to pass.
type backlog struct {
	keys int
	work int // the memory of those keys, and keyBytes for each
}

// An allowance is what commands may add to the backlog of one partition.
type allowance struct {
	total int  // bytes, since writers are held back
	used  bool // nothing was left at the last measurement
}

// A pace decides how hard a change works. It makes the backlog fall by at least a quarter of the work that is done.
type pace struct {
	hurry  int // the cooldown is halved this often
	growth int // rounds are doubled this often
	// debt is the work by which the backlog has fallen less than that quarter, and which it has yet to make up.
	// setbacks counts the windows that have added to the debt.
	debt, setbacks int
	rate           uint64 // how many keys per second the backlog has recently lost

	// While writers are held back, commands in one partition may add half of the work that is done, and calls across
	// partitions a quarter.
	unshared   int         // what the commands have earned since the last measurement
	allowances []allowance // by partition
	overdrawn  int         // what the calls have added beyond their share

	// The current window.
	open    bool
	began   time.Duration
	before  backlog
	done    int // the work of the rounds in this window
	slowest time.Duration
	pressed bool // writers have used up their share, so they would gain again if they were let go
}

// holdsWriters reports whether rounds lock the whole backlog, and its writers are throttled.
func (p *pace) holdsWriters() bool { return p.setbacks > maxHurry }

// noteMove records a round that has been committed.
func (p *pace) noteMove(work int, took time.Duration) {
	p.done += work
	p.slowest = max(p.slowest, took)
}

// earn credits the writers for the work of a round, or of one piece of a long value.
func (p *pace) earn(work int) {
	if p.holdsWriters() {
		p.unshared += work / 2
		p.overdrawn = max(p.overdrawn-work/4, 0)
	}
}

// shareAllowance returns the allowances of the partitions, which are zero unless writers are held back. What has been
// earned goes to the partitions that have used up their allowance, because a hash tag can send all writers to one.
func (p *pace) shareAllowance(partitions int) []allowance {
	if !p.holdsWriters() || len(p.allowances) != partitions {
		p.allowances = make([]allowance, partitions)
	}
	if !p.holdsWriters() {
		return p.allowances
	}
	needy := 0
	for _, a := range p.allowances {
		if a.used {
			needy++
		}
	}
	p.pressed = p.pressed || needy > 0 || p.overdrawn > 0
	for i := range p.allowances {
		a := &p.allowances[i]
		switch {
		case needy == 0:
			a.total += p.unshared / partitions
		case a.used:
			a.total += p.unshared / needy
		}
		if p.unshared > 0 || a.total == 0 {
			a.total++ // a total that rises keeps the throttle in force
		}
	}
	p.unshared = 0
	return p.allowances
}

// interrupt is called when a partition has not answered. Writers may have overloaded it, so they stay held back.
func (p *pace) interrupt() { p.growth, p.overdrawn, p.rate = 0, 0, 0 }

// noteBacklog records the backlog before a round, and adjusts the pace at the end of a window.
func (p *pace) noteBacklog(now time.Duration, b backlog) {
	isIdle := p.done == 0 && b.work <= p.before.work // writers that keep every round from committing still count
	if p.open && (now-p.began < paceWindow || isIdle) {
		return
	}
	if p.open {
		p.adjust(p.before.work - b.work)
		p.measureRate(p.before.keys-b.keys, now-p.began)
	}
	p.open, p.began, p.before, p.done, p.slowest, p.pressed = true, now, b, 0, 0, false
}

// adjust ends a window in which the backlog has fallen by gain.
func (p *pace) adjust(gain int) {
	shortfall, held := p.done/4-gain, p.holdsWriters()
	p.debt = max(p.debt+shortfall, 0)
	if p.debt == 0 && !p.pressed {
		p.setbacks, p.overdrawn = 0, 0
	}
	switch {
	case shortfall > 0:
		p.setbacks++
		p.hurry = min(p.hurry+1, maxHurry)
		if held || p.slowest < briefMove {
			p.growth = min(p.growth+1, maxGrowth)
		}
	case 4*gain <= 3*p.done: // half the speed might not be enough
	case !held:
		p.hurry, p.growth = max(p.hurry-1, 0), max(p.growth-1, 0)
	case p.slowest > longMove:
		p.growth = max(p.growth-1, 0)
	}
}

func (p *pace) measureRate(gainedKeys int, elapsed time.Duration) {
	rate := uint64(float64(max(gainedKeys, 0)) / elapsed.Seconds())
	if rate > 0 && p.rate > 0 {
		rate = (rate + p.rate) / 2
	}
	p.rate = rate
}

// cooldownAfter returns how long the mover waits after a move. Other rounds wait for each move, so they get two thirds of the
// time. Other commands only compete with it, so they get half, or less if the change would become too slow or the
// clients are not busy.
func (p *pace) cooldownAfter(move time.Duration, othersRan bool, busyPercent int) time.Duration {
	if p.overdrawn > 0 { // the next move precedes all calls
		return 0
	}
	if othersRan {
		return min(2*move, maxCooldown) >> p.hurry
	}
	forClients := min(moveInterval-move, move) * time.Duration(busyPercent) / 100
	return min(max(forClients, move/16), maxCooldown) >> p.hurry
}
