package admin

import (
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/waits"
)

// Waiting lasts if commands have waited for one reason during half of the recent time, and if these waits were long. A busy
// node has many short waits, and an election causes a single long wait. Neither needs an operator.
const (
	recentTime      = 10 * time.Second
	lastingBusyTime = recentTime / 2
	lastingMeanWait = 200 * time.Millisecond
)

// Meters are what a [Monitor] reads beside the status of its node. Each function must be safe for concurrent use.
type Meters struct {
	// FrontEnd and Router return the waits of the Redis front end and of its router.
	FrontEnd, Router func() waits.Tallies
	// Latency may be nil.
	Latency func() (reads, writes wire.Latency)
}

// A LatencyExporter is an [Exporter] whose measurements the status page can show.
type LatencyExporter interface {
	// Latency returns the totals of the commands that were timed. It is not called before [Exporter.ObserveCommands].
	Latency() (reads, writes wire.Latency)
}

// SetMeters makes the monitor read the parts of a node that start after it.
func (m *Monitor) SetMeters(meters Meters) { m.meters.Store(&meters) }

// A waitHistory adds up the waits of a node, whose replicas come and go, and finds the waits that last.
type waitHistory struct {
	total waits.Tallies
	// These hold the last reading of each meter.
	frontEnd, router, coordinator waits.Tallies
	replicas                      map[raft.GroupID]waits.Tallies
	// samples are the totals of the recent time, and the last total before it. The oldest is first.
	samples []waitSample
}

type waitSample struct {
	at    time.Duration
	total waits.Tallies
}

// record adds the readings of one poll. The meters are nil while the node starts.
func (h *waitHistory) record(now time.Duration, s *wire.NodeStatus, meters *Meters) *wire.CommandWaits {
	report := &wire.CommandWaits{At: now}
	var added waits.Tallies
	if meters != nil {
		addIncrease(&added, &h.frontEnd, meters.FrontEnd())
		addIncrease(&added, &h.router, meters.Router())
		if meters.Latency != nil {
			report.Reads, report.Writes = meters.Latency()
		}
	}
	addIncrease(&added, &h.coordinator, s.Coordinator.Waits)
	for i := range s.Replicas {
		h.addReplica(&added, s.Replicas[i].Group, s.Replicas[i].Waits)
	}
	h.addSample(now, added)
	report.Total, report.Lasting = h.total, h.lasting()
	return report
}

// addReplica is [addIncrease] for a replica. Its last reading is kept while it is missing, because it may just be slow to answer.
func (h *waitHistory) addReplica(sum *waits.Tallies, group raft.GroupID, now waits.Tallies) {
	last := h.replicas[group]
	if now == (waits.Tallies{}) {
		delete(h.replicas, group)
		return
	}
	addIncrease(sum, &last, now)
	if h.replicas == nil {
		h.replicas = map[raft.GroupID]waits.Tallies{}
	}
	h.replicas[group] = last
}

// addIncrease adds what a meter has counted since its last reading, and the requests that wait now. It then updates last. A
// meter that was recreated counts from zero.
func addIncrease(sum, last *waits.Tallies, now waits.Tallies) {
	for r, t := range now {
		if old := last[r]; t.Waits < old.Waits || t.Time < old.Time || t.Busy < old.Busy {
			*last = waits.Tallies{}
		}
	}
	for r, t := range now {
		sum[r].Waiting += t.Waiting
		sum[r].Waits += t.Waits - last[r].Waits
		sum[r].Time += t.Time - last[r].Time
		sum[r].Busy += t.Busy - last[r].Busy
	}
	*last = now
}

func (h *waitHistory) addSample(now time.Duration, added waits.Tallies) {
	if len(h.samples) == 0 {
		h.samples = append(h.samples, waitSample{})
	}
	// Several replicas may have been busy at the same time, and a pause of the process is not a reason to wait.
	mostBusy := min(now-h.samples[len(h.samples)-1].at, maxPollInterval)
	for r := range added {
		h.total[r].Waiting = 0
		added[r].Busy = min(added[r].Busy, mostBusy)
	}
	h.total.Add(&added)
	h.samples = append(h.samples, waitSample{now, h.total})
	for h.samples[1].at <= now-recentTime {
		h.samples = h.samples[1:]
	}
}

// lasting returns [wire.CommandWaits.Lasting].
func (h *waitHistory) lasting() (lasting waits.Tallies) {
	for r, t := range h.total {
		old := h.samples[0].total[r]
		t.Waits, t.Time, t.Busy = t.Waits-old.Waits+uint64(old.Waiting), t.Time-old.Time, t.Busy-old.Busy
		if t.Busy >= lastingBusyTime && t.Mean() >= lastingMeanWait {
			lasting[r] = t
		}
	}
	return lasting
}
