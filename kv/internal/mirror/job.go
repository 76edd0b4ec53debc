package mirror

import (
	"iter"
	"time"

	"github.com/understudy-kv/understudy/raft/scale"
)

// A flush or a swap can change millions of keys at once. So an update is a coroutine that runs in slices, and its caller can do other
// work between them. Meanwhile the copy is busy: it answers no read and gives watchers nothing, so nobody sees a part of the update.

const (
	// sliceSteps is the work of a slice, which takes a few milliseconds. A step is a visit of one key.
	sliceSteps = 1 << 15
	// changeSteps is the work that changes one key.
	changeSteps = 16
)

// A job is an update that has begun.
type job struct {
	resume    func() (struct{}, bool)
	stop      func()
	yield     func(struct{}) bool
	left      int    // steps in the current slice
	newest    uint64 // Copy.newest before the update
	isCurrent bool   // the result
}

// cancelled unwinds a job.
type cancelled struct{}

// BeginUpdate takes the next page of one of the [Copy.Partitions], which may differ afterwards. If sessions are reading, the keys
// also keep their earlier states for a while. The copy is busy until [Copy.ContinueUpdate] is done, and must not be busy before.
func (c *Copy) BeginUpdate(partition int, a *Answer, now time.Duration, isRead bool) {
	j := &job{newest: c.newest}
	j.resume, j.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if v := recover(); v != nil && v != (cancelled{}) {
				panic(v)
			}
		}()
		j.yield = yield
		j.isCurrent = c.update(partition, a, now, isRead)
	})
	c.job = j
}

// ContinueUpdate runs one slice. Once the update is done, it also reports whether the partition's keys have reached the state of the page.
func (c *Copy) ContinueUpdate(p scale.Percent) (isDone, isCurrent bool) {
	j := c.job
	j.left = p.Count(sliceSteps)
	if _, isSuspended := j.resume(); isSuspended {
		return false, false
	}
	c.job = nil
	for _, w := range c.watchers {
		w.wakeIfDue()
	}
	return true, j.isCurrent
}

// IsBusy reports whether an update has begun, and is not done.
func (c *Copy) IsBusy() bool { return c.job != nil }

// Release ends the coroutine of a busy copy, which then stays busy forever.
func (c *Copy) Release() {
	if c.job != nil {
		c.job.stop()
	}
}

// pace counts the work of an update, and suspends it at the end of a slice. All rounds of a loop over a map must count the same
// steps, so that the number of slices does not depend on the map's order.
func (c *Copy) pace(steps int) {
	j := c.job
	if j.left -= steps; j.left < 0 && !j.yield(struct{}{}) {
		panic(cancelled{})
	}
}
