package simtest

import (
	"slices"

	"github.com/understudy-kv/understudy/sim/cluster"
)

// Samples returns the states through which the cluster has passed, in order. It needs [Settings.Samples].
func (c *Cluster) Samples() []cluster.Sample {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.samples)
}

func (c *Cluster) keepSample(s cluster.Sample) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.samples = append(c.samples, s)
}
