package simtest

import (
	"time"

	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
)

// A layoutPeriod is the time during which one layout was the newest.
type layoutPeriod struct {
	layout      ring.Layout
	began       time.Time
	waiterMoves []time.Time
}

// WaiterMoves returns the times at which a blocked command may have followed the key to another partition. The order of
// blocked clients is not guaranteed across such a move. A node may learn of a move late, so the result includes every
// command that has followed some key since this key first moved.
func (c *Cluster) WaiterMoves(key string) (times []time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	moved := false
	for _, period := range c.layouts {
		moved = moved || period.layout.Locate([]byte(key)) != c.layouts[0].layout.Locate([]byte(key))
		if moved {
			times = append(times, period.waiterMoves...)
		}
	}
	return times
}

// KeyMoves returns the approximate times at which a key or a shard channel has moved to another partition.
func (c *Cluster) KeyMoves(key string) (times []time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := 1; i < len(c.layouts); i++ {
		if c.layouts[i].layout.Locate([]byte(key)) != c.layouts[i-1].layout.Locate([]byte(key)) {
			times = append(times, c.layouts[i].began)
		}
	}
	return times
}

func (c *Cluster) recordMoves(e *sim.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	layout := c.live.Layout()
	if len(c.layouts) == 0 || c.layouts[len(c.layouts)-1].layout != layout {
		c.layouts = append(c.layouts, layoutPeriod{layout: layout, began: time.Now()})
	}
	if e.Text == "client/waiter-moved" {
		period := &c.layouts[len(c.layouts)-1]
		period.waiterMoves = append(period.waiterMoves, time.Now())
	}
}
