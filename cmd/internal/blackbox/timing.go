package blackbox

import (
	"slices"
	"time"
)

// A timing is what a client knows about whether and when a command took effect.
type timing struct {
	outcome      Outcome
	began, ended time.Duration
	// position orders the commands of one pipeline, transaction or script. Only those begin at the same time.
	position int
}

func timingOf(r result, position int) timing {
	return timing{outcome: r.outcome, began: r.began, ended: r.ended, position: position}
}

func (t timing) ok() bool         { return t.outcome == Succeeded }
func (t timing) mayHaveRun() bool { return t.outcome == Succeeded || t.outcome == Unknown }

// precedes reports whether t has certainly taken effect before u can.
func (t timing) precedes(u timing) bool {
	sentEarlier := t.began == u.began && t.position < u.position
	return t.ok() && (t.ended < u.began || sentEarlier)
}

// eventually polls a condition, and reports whether it became true before a healed cluster has had time to recover.
func (r *run) eventually(condition func() bool) bool {
	const firstPause, maxPause = time.Millisecond, time.Second
	began := r.now()
	for pause := firstPause; !condition(); pause = min(2*pause, maxPause) {
		overdue := r.healed() && r.now() > max(began, r.healedAt)+recoveryTime+maxPause
		if overdue || r.canceled() {
			return false
		}
		r.sleep(pause)
	}
	return true
}

// insistAtOnce is like insist for reads that must see one state.
func (c *client) insistAtOnce(reads ...command) ([]result, bool) {
	results, ok := c.insist(slices.Concat([]command{read("MULTI")}, reads, []command{read("EXEC")})...)
	if !ok {
		return nil, false
	}
	return c.unpack(reads, results[len(results)-1]), true
}
