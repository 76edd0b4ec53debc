package coherence

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// goodHistory has a read, a write, and the invalidation that follows them.
func goodHistory() *History {
	return &History{
		Caches: []*Cache{{
			Reads:         []Read{{Key: "k", Began: 10, Ended: 20, Query: "GET k", Reply: "old"}},
			Invalidations: []Invalidation{{At: 35, Keys: []string{"k"}}},
			Probes:        []Probe{{50, 60}},
			Settled:       true,
		}},
		Changes: []Change{{Key: "k", Began: 30, Ended: 40}},
		Final:   map[string]string{"GET k": "new"},
	}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		name, want string
		spoil      func(*History, *Cache)
	}{
		{"good", "", func(h *History, _ *Cache) { h.Calm = driver.AlwaysCalm }},
		{"flushed", "", func(_ *History, c *Cache) { c.Invalidations[0].Keys = nil }},
		{"unchanged", "", func(h *History, c *Cache) { c.Invalidations, h.Final["GET k"] = nil, "old" }},
		{"disconnected", "", func(_ *History, c *Cache) { c.Invalidations, c.Settled = nil, false }},
		{"redirected before the reply", "", func(_ *History, c *Cache) { c.Invalidations[0].At, c.Redirected = 15, true }},
		{"late during faults", "", func(_ *History, c *Cache) { c.Invalidations[0].At = 70 }},
		{"lost", Invalidated, func(_ *History, c *Cache) { c.Invalidations = nil }},
		{"before the reply", Invalidated, func(_ *History, c *Cache) { c.Invalidations[0].At = 15 }},
		{"broadcast of another key", Invalidated, func(_ *History, c *Cache) { c.Prefixes, c.Invalidations[0].Keys = []string{"k"}, []string{"k2"} }},
		{"broadcast without a read", Invalidated, func(_ *History, c *Cache) { c.Prefixes, c.Reads, c.Invalidations = []string{"k"}, nil, nil }},
		{"late without a fault", Prompt, func(h *History, c *Cache) { c.Invalidations[0].At, h.Calm = 70, driver.AlwaysCalm }},
		{"late before a fault", Prompt, func(h *History, c *Cache) { c.Invalidations[0].At, h.Calm = 70, driver.Calm{{To: 1000}} }},
		{"late after a write behind the read", Prompt, func(h *History, c *Cache) {
			c.Invalidations[0].At, h.Changes[0].Began, h.Calm = 70, 10, driver.AlwaysCalm
		}},
		{"write before the read in a pipeline", "", func(h *History, c *Cache) {
			c.Invalidations[0].At, h.Changes[0].Began, h.Changes[0].Ended, h.Calm = 70, 10, 15, driver.AlwaysCalm
		}},
		{"key that was not read", Requested, func(_ *History, c *Cache) { c.Invalidations[0].Keys = []string{"k", "other"} }},
		{"twice for one read", Requested, func(_ *History, c *Cache) { c.Invalidations = slices.Repeat(c.Invalidations, 2) }},
		{"outside the prefixes", Requested, func(_ *History, c *Cache) { c.Prefixes = []string{"other"} }},
	} {
		h := goodHistory()
		c.spoil(h, h.Caches[0])
		var got []string
		for _, v := range Check(h) {
			got = append(got, v.Check)
		}
		if strings.Join(slices.Compact(got), " ") != c.want {
			t.Errorf("%s: got %v, want %q", c.name, Check(h), c.want)
		}
	}
}
