package simtest

import (
	"time"

	"github.com/understudy-kv/understudy/kv/router"
)

// preempt may suspend the calling goroutine of a Redis server, as a busy machine does. Otherwise goroutines take no
// simulated time, and the cluster could never overtake one of them.
func (c *Cluster) preempt() {
	const odds, magnitudes = 4, 5
	if c.settings.Preemption == 0 {
		return
	}
	var delay time.Duration
	c.mu.Lock()
	if c.preemptions.IntN(odds) == 0 {
		delay = c.preemptions.Between(0, c.settings.Preemption>>c.preemptions.IntN(magnitudes))
	}
	c.mu.Unlock()
	time.Sleep(delay)
}

// A preemptedStore is the store of a Redis server whose goroutines may be preempted before they submit calls.
type preemptedStore struct {
	*router.Client
	cluster *Cluster
}

// Submit implements [resp.Store].
func (s preemptedStore) Submit(calls []*router.Call) {
	s.cluster.preempt()
	s.Client.Submit(calls)
}
