package etcd37

import (
	"testing"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/interop/foreign"
)

// TestPlantedBugs wraps a correct library in code with bugs, which the checks must detect.
func TestPlantedBugs(t *testing.T) {
	for _, c := range []struct {
		mistake string
		check   string
		plant   func(foreign.Core) foreign.Core
	}{
		{"promises that do not wait for the sync", check.DurablePromise,
			func(c foreign.Core) foreign.Core { return hasty{c} }},
		{"saves that are not synced", check.DurablePromise,
			func(c foreign.Core) foreign.Core { return lax{c} }},
		{"reads that ask no other replica", foreign.FreshRead,
			func(c foreign.Core) foreign.Core { return &presumptuous{Core: c} }},
		{"reads that ask no other replica, as clients see them", check.Linearizability,
			func(c foreign.Core) foreign.Core { return &presumptuous{Core: c} }},
		{"entries that are skipped", check.AppliedAscends,
			func(c foreign.Core) foreign.Core { return &forgetful{Core: c} }},
		{"a replica that gives up", check.Convergence,
			func(c foreign.Core) foreign.Core { return &tired{Core: c} }},
	} {
		broken := Library
		broken.New = func(config foreign.Config, s foreign.Saved) foreign.Core {
			return c.plant(Library.New(config, s))
		}
		if !caught(broken, c.check) {
			t.Errorf("%s: %s is content", c.mistake, c.check)
		}
	}
}

// caught reports whether one of a few seeds violates a check.
func caught(l foreign.Library, name string) bool {
	for seed := range sim.Seed(40) {
		if r := foreign.Run(l, seed); r.Verdict == check.Violated && r.Broke(name) {
			return true
		}
	}
	return false
}

// hasty sends all messages before the sync.
type hasty struct{ foreign.Core }

func (c hasty) Ready() (foreign.Ready, bool) {
	r, any := c.Core.Ready()
	for i := range r.Messages {
		r.Messages[i].Early = true
	}
	return r, any
}

// lax never asks for a sync.
type lax struct{ foreign.Core }

func (c lax) Ready() (foreign.Ready, bool) {
	r, any := c.Core.Ready()
	r.MustSync = false
	return r, any
}

// presumptuous answers every read from its applied state, without confirming its leadership.
type presumptuous struct {
	foreign.Core
	applied raft.Index
	names   [][]byte
}

func (c *presumptuous) ReadIndex(name []byte) bool {
	c.names = append(c.names, name)
	return true
}

func (c *presumptuous) Ready() (foreign.Ready, bool) {
	r, any := c.Core.Ready()
	for _, e := range r.Committed {
		c.applied = e.Index
	}
	if any {
		for _, name := range c.names {
			r.Reads = append(r.Reads, foreign.ReadState{Index: c.applied, Name: name})
		}
		c.names = nil
	}
	return r, any
}

// forgetful skips one committed entry.
type forgetful struct {
	foreign.Core
	done bool
}

func (c *forgetful) Ready() (foreign.Ready, bool) {
	r, any := c.Core.Ready()
	if !c.done && len(r.Committed) > 1 {
		c.done, r.Committed = true, r.Committed[1:]
	}
	return r, any
}

// tired ignores all messages after a while.
type tired struct {
	foreign.Core
	heard int
}

func (c *tired) Step(b []byte) {
	if c.heard++; c.heard < 50 {
		c.Core.Step(b)
	}
}

func TestASeedReplays(t *testing.T) {
	for seed := range sim.Seed(5) {
		if a, b := foreign.Run(Library, seed), foreign.Run(Library, seed); a.Hash != b.Hash {
			t.Errorf("seed %d gave the traces %x and %x", seed, a.Hash, b.Hash)
		}
	}
}
