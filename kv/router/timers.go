package router

import (
	"math"
	"math/bits"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// One tick is about 4 ms, one turn of the wheel about 4 s.
const (
	tick       time.Duration = 1 << 22
	wheelTicks               = 1 << 10
)

// never is later than all deadlines.
const never time.Duration = math.MaxInt64

// An expirer is called when its time has come.
type expirer interface {
	expire(ctx actors.Context)
}

// A timerWheel runs many timers on one timer of the runtime. Setting and removing a timer take constant time. A timer
// expires up to a tick late, and never early. Timers within one tick expire in the order in which they were set.
type timerWheel struct {
	at       int64 // every tick up to this one has been served
	slots    [wheelTicks]list[*timer]
	occupied [wheelTicks / 64]uint64 // which slots may hold something
}

// A timer calls owner once, unless it is removed before.
type timer struct {
	link[*timer]
	owner expirer
	tick  int64
}

// set makes t call owner at the due time, instead of its earlier due time. A timer in the past fires when the wheel
// next advances.
func (w *timerWheel) set(t *timer, owner expirer, due time.Duration) {
	t.remove()
	t.value, t.owner = t, owner
	t.tick = max(int64(due/tick), w.at) + 1
	slot := t.tick % wheelTicks
	w.slots[slot].pushBack(&t.link)
	w.occupied[slot/64] |= 1 << (slot % 64)
}

// advance fires all timers that are due. Their owners may set and remove timers. A timer that is set meanwhile does not
// expire before the next tick.
func (w *timerWheel) advance(ctx actors.Context, now time.Duration) {
	from, to := w.at+1, int64(now/tick)
	if from > to {
		return
	}
	w.at = to
	for n := max(from, to-wheelTicks+1); n <= to; n++ {
		slot := n % wheelTicks
		if w.occupied[slot/64]>>(slot%64) == 0 {
			n += 63 - slot%64 // the rest of this word is empty
			continue
		}
		w.serve(ctx, slot)
	}
}

// serve fires the due timers of one slot, and keeps the timers that are due in a later turn of the wheel.
func (w *timerWheel) serve(ctx actors.Context, slot int64) {
	bit := uint64(1) << (slot % 64)
	if w.occupied[slot/64]&bit == 0 {
		return
	}
	l := &w.slots[slot]
	for rest := l.count; rest > 0 && l.first != nil; rest-- {
		t := l.first.value
		t.remove()
		if t.tick > w.at {
			l.pushBack(&t.link)
		} else {
			t.owner.expire(ctx)
		}
	}
	if l.count == 0 {
		w.occupied[slot/64] &^= bit
	}
}

// next returns the earliest time at which something may be due, and whether there
// is anything at all.
func (w *timerWheel) next() (time.Duration, bool) {
	for n := w.at + 1; n <= w.at+wheelTicks; n++ {
		slot := n % wheelTicks
		rest := w.occupied[slot/64] >> (slot % 64)
		if rest != 0 {
			return time.Duration(n+int64(bits.TrailingZeros64(rest))) * tick, true
		}
		n += 63 - slot%64 // the rest of this word is empty
	}
	return 0, false
}
