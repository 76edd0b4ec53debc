package driver

import (
	"slices"
	"time"
)

// A burst lasts from burstRadius before its time until burstRadius after it. In a burst, the mean pause is BurstPause.
const (
	burstRadius = 25 * time.Millisecond
	BurstPause  = time.Millisecond
)

// TakePause waits before the next operation, and reports whether the client should continue. Occasionally the client
// also drops its connection, as a connection pool does.
func (c *Client) TakePause() bool {
	c.SleepUnless(c.DrawPause(), c.Stopped)
	if !c.Steady && c.Rand.IntN(50) == 0 {
		c.Disconnect()
	}
	return c.Working()
}

// DrawPause returns a random pause. It never extends far into the next burst.
func (c *Client) DrawPause() time.Duration {
	now, mean := c.Now(), c.Pause
	next, _ := slices.BinarySearch(c.Bursts, now-burstRadius)
	limit := time.Hour
	if next < len(c.Bursts) {
		limit = c.Bursts[next] - burstRadius - now
	}
	if limit <= 0 {
		mean, limit = BurstPause, time.Hour
	}
	jitter := time.Duration(c.Rand.Int64N(int64(BurstPause)))
	return min(time.Duration(c.Rand.ExpFloat64()*float64(mean)), limit+jitter)
}

// SleepAbout waits for a little less than d, so that clients do not act in lockstep.
func (c *Client) SleepAbout(d time.Duration) { c.Sleep(d - time.Duration(c.Rand.Int64N(int64(d/4)))) }

// Linger sometimes waits for up to three seconds, so that faults occur while other clients are blocked.
func (c *Client) Linger() {
	if c.Rand.IntN(3) == 0 {
		c.SleepUnless(time.Duration(c.Rand.Int64N(int64(3*time.Second))), c.Stopped)
	}
}

// DrawRaceDelay returns a random delay between microseconds and tens of milliseconds. It is as likely to be far below a
// round trip as far above it.
func (c *Client) DrawRaceDelay() time.Duration {
	return time.Duration(c.Rand.Int64N(int64(250*time.Microsecond) << c.Rand.IntN(8)))
}
