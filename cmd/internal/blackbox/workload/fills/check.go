package fills

import (
	"math"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The checks of the fills workload, which follow "Memory limit" and "Full disk" in docs/operate/running.md.
const (
	// RefusalsHaveNoEffect requires that a refused write never creates its key, and that an accepted write does.
	RefusalsHaveNoEffect = "refusals-have-no-effect"
	// FullStoreServes requires that reads, deletions and pops never return OOM or MISCONF.
	FullStoreServes = "full-store-serves"
	// MemoryLimitHolds requires that a partition stops growing once its own data exceeds the memory limit.
	MemoryLimitHolds = "memory-limit-holds"
)

// fullnessDelay is how long the data may exceed the memory limit. The manual says that nodes take about 100 ms.
const fullnessDelay = time.Second

// A fillHistory holds what one client has done, one command after the other.
type fillHistory struct {
	*exempt.Tally
	memoryBytes  int                                           // as in [driver.Conditions]
	onLargeNodes func(key string, from, to time.Duration) bool // as in [driver.Config]
	keys         []*fillKey                                    // in the order of their writes
}

// A fillKey is a key that is written once.
type fillKey struct {
	name, tag string
	kind      string // the command that writes it
	bytes     int
	write     driver.Result
	visits    []fillVisit
}

// A fillVisit is a later command whose reply shows whether the key existed.
type fillVisit struct {
	command string
	deletes bool
	driver.Result
}

func (v fillVisit) found() bool {
	return len(v.Items) > 0 || (!v.Null && !v.IsAggregate() && string(v.Text) != "0")
}

func isFull(r driver.Result) bool {
	return r.IsError() && (driver.ErrorCode(r.Value) == "OOM" || driver.ErrorCode(r.Value) == "MISCONF")
}

func (h *fillHistory) check() (violations []check.Violation) {
	for i, key := range h.keys {
		violations = append(violations, key.check()...)
		held := 0
		for _, earlier := range h.keys[:i] {
			if earlier.tag == key.tag && earlier.existedThroughout(key.write.Began-fullnessDelay, key.write.Ended) {
				held += earlier.bytes
			}
		}
		if !key.write.OK() || h.memoryBytes == 0 || held <= h.memoryBytes {
			continue
		}
		if limit := h.limitFor(key); !h.Excuses(exempt.LargeNodes, held <= limit) {
			violations = append(violations, driver.NewViolation(MemoryLimitHolds, key.write.Ended,
				"%s created %s, although its partition had held %d bytes for %v and the limit is %d",
				key.kind, key.name, held, fullnessDelay, limit))
		}
	}
	return violations
}

// limitFor returns the memory limit that the write of a key had to respect. A node that has just received the partition may
// not have reported its lower limit yet.
func (h *fillHistory) limitFor(key *fillKey) int {
	if h.onLargeNodes != nil && h.onLargeNodes(key.name, key.write.Began-fullnessDelay, key.write.Ended) {
		return 2 * h.memoryBytes
	}
	return h.memoryBytes
}

func (k *fillKey) existedThroughout(from, until time.Duration) bool {
	deleted := time.Duration(math.MaxInt64)
	for _, v := range k.visits {
		if v.deletes && v.MayHaveRun() {
			deleted = min(deleted, v.Began)
		}
	}
	return k.write.OK() && k.write.Ended <= from && deleted > until
}

func (k *fillKey) check() (violations []check.Violation) {
	mayExist, mustExist := k.write.MayHaveRun(), k.write.OK()
	for _, v := range k.visits {
		switch {
		case isFull(v.Result):
			violations = append(violations, driver.NewViolation(FullStoreServes, v.Ended,
				"%s %s returned %s", v.command, k.name, driver.Show(v.Value)))
		case v.OK() && ((v.found() && !mayExist) || (!v.found() && mustExist)):
			violations = append(violations, driver.NewViolation(RefusalsHaveNoEffect, v.Ended,
				"%s %s returned %s, after %s had returned %s",
				v.command, k.name, driver.Show(v.Value), k.kind, driver.Show(k.write.Value)))
		}
		if v.deletes && v.MayHaveRun() {
			mustExist = false
		}
		if v.deletes && v.OK() && (v.found() || k.write.OK()) {
			mayExist = false
		}
	}
	return violations
}
