package peer

import (
	"math"
	"time"
)

// rateWindow is the shortest time over which an established leader measures its rate of calls. The time is at most twice
// as long while its status is requested regularly.
const rateWindow = 3 * time.Second

// A callMeter measures the calls that a replica serves as the leader. It reads the [CallCounter] only when the leadership
// changes or a status is requested, so it needs no timer and adds no work to a call.
type callMeter struct {
	leads        bool
	served       uint64
	counted      uint64      // the state machine's count at the last update
	older, newer callReading // the rate is measured from older
}

type callReading struct {
	at     time.Duration
	served uint64
}

// update takes the state machine's count.
func (m *callMeter) update(count uint64) {
	if m.leads {
		m.served += count - m.counted
	}
	m.counted = count
}

// setLeading records that the replica has begun or ceased to lead.
func (m *callMeter) setLeading(leads bool, count uint64, now time.Duration) {
	m.update(count)
	m.leads = leads
	m.older = callReading{now, m.served}
	m.newer = m.older
}

// read returns the calls served so far, and their recent number per second.
func (m *callMeter) read(count uint64, now time.Duration) (served, rate uint64) {
	m.update(count)
	if now-m.newer.at >= rateWindow {
		m.older, m.newer = m.newer, callReading{now, m.served}
	}
	elapsed := max(now-m.older.at, time.Second) // a new leader begins with a burst of the calls that have waited for it
	return m.served, uint64(math.Round(float64(m.served-m.older.served) / elapsed.Seconds()))
}
