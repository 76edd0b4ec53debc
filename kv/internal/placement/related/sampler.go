// Package related finds out which keys are used together. Stores and the coordinator count their scripts, transactions
// and moves by the common prefix of the keys, and report the counts in their status. Nothing here is replicated.
package related

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// Window is the least time over which a rate is measured.
	Window = 4 * time.Second
	// maxCounters bounds the memory of a sampler. A prefix is certain to be counted if it has more than
	// 1/maxCounters of the calls.
	maxCounters = 256
	// After the first exactCalls of a window, one call in stride is sampled.
	exactCalls, stride = 2048, 16
	// maxKeyBytes is how much of a key a sampler looks at.
	maxKeyBytes = 2 * ring.MaxPrefixBytes
	// separators end the parts of a key's name.
	separators = ":./_-|#"
)

// A Sampler counts calls by the common prefix of their keys. The zero value is ready to use.
type Sampler struct {
	call call

	began      time.Duration // the start of the current window
	calls      uint64        // in the current window
	counters   map[string]*counter
	unprefixed uint64 // its calls whose keys have no common prefix
	plain      reservoir

	// These fields describe the last window.
	lastLength     time.Duration
	rates          []Rate
	lastUnprefixed uint64
	lastPlain      reservoir
}

type counter struct {
	calls    uint64
	families Families
}

// A call is what a sampler knows about the keys of the running call.
type call struct {
	weight   uint64   // how many calls it stands for; zero unless it is being sampled
	keys     int      // the number of different keys, up to two
	first    []byte   // the beginning of the first key
	common   int      // how many bytes of first all keys share
	isWhole  bool     // after those bytes, each key ends or has a separator
	families Families // of the keys, within their common prefix
	within   int      // the length of that prefix
}

// Begin starts a call, and discards a call that has not ended.
func (s *Sampler) Begin() {
	s.calls++
	s.call = call{first: s.call.first[:0]}
	switch {
	case s.calls <= exactCalls:
		s.call.weight = 1
	case mix.Word(0, s.calls)%stride == 0: // a fixed stride could always miss one of two alternating scripts
		s.call.weight = stride
	}
}

// Discard forgets the running call.
func (s *Sampler) Discard() { s.call.weight = 0 }

// IsSampling reports whether the sampler wants the keys of the running call.
func (s *Sampler) IsSampling() bool { return s.call.weight != 0 }

// Touch adds a key to the running call.
func (s *Sampler) Touch(key []byte) {
	if s.IsSampling() {
		s.call.add(key)
	}
}

func (c *call) add(key []byte) {
	if ring.HasTag(key) { // no rule can move it
		c.weight = 0
		return
	}
	key = key[:min(len(key), maxKeyBytes)]
	if c.keys == 0 {
		c.keys, c.first, c.common = 1, append(c.first, key...), min(len(key), ring.MaxPrefixBytes)
		c.isWhole = endsPartAt(key, c.common)
		return
	}
	if bytes.Equal(key, c.first) {
		return
	}
	shared := 0
	for shared < min(c.common, len(key)) && key[shared] == c.first[shared] {
		shared++
	}
	if shared < c.common {
		c.common, c.isWhole = shared, endsPartAt(c.first, shared)
	}
	c.keys, c.isWhole = 2, c.isWhole && endsPartAt(key, shared)
	if n := len(c.prefix()); n != c.within { // within a shorter prefix, all earlier keys are in one family
		c.within, c.families = n, FamilyOf(c.first, n).Set()
	}
	c.families |= FamilyOf(key, c.within).Set()
}

func endsPartAt(key []byte, i int) bool {
	return i == len(key) || isSeparator(key[i])
}

// prefix returns the whole parts that all keys share: "q:" for q:wait and q:worker, and "q" for q and q:index.
func (c *call) prefix() []byte {
	common := c.first[:c.common]
	if c.isWhole {
		return common
	}
	return common[:bytes.LastIndexAny(common, separators)+1]
}

// Common returns the prefix under which a call with the keys a and b counts.
func Common(a, b string) string {
	var c call
	c.add([]byte(a))
	c.add([]byte(b))
	return string(c.prefix())
}

// End counts the running call. A call with one key counts as a plain command.
func (s *Sampler) End() {
	switch c := &s.call; {
	case !s.IsSampling() || c.keys == 0:
	case c.keys == 1:
		for range c.weight {
			s.AddPlain(c.first)
		}
	case c.within == 0:
		s.unprefixed += c.weight
	default:
		s.count(c.prefix(), c.weight, c.families)
	}
	s.Discard()
}

// count is the Misra-Gries algorithm. Prefixes that occur once cancel each other, and frequent prefixes remain.
func (s *Sampler) count(prefix []byte, weight uint64, families Families) {
	if s.counters == nil {
		s.counters = map[string]*counter{}
	}
	switch c := s.counters[string(prefix)]; {
	case c != nil:
		c.calls += weight
		c.families |= families
	case len(s.counters) < maxCounters:
		s.counters[string(prefix)] = &counter{1, families} // one sample is no evidence of further calls
	default:
		for other, c := range s.counters { // any order: the counters are independent
			c.calls -= min(c.calls, weight)
			if c.calls == 0 {
				delete(s.counters, other)
			}
		}
	}
}

// Rates returns the busiest prefixes of the last window. It first ends the current window if that is long enough. The
// caller must not modify the result.
func (s *Sampler) Rates(now time.Duration) []Rate {
	elapsed := now - s.began
	if elapsed < Window {
		return s.rates
	}
	s.lastLength = elapsed
	var rates []Rate
	for prefix, c := range s.counters { // any order: the result is sorted
		if c.calls > 1 {
			rates = append(rates, Rate{Prefix: prefix, Last: s.perMinute(c.calls), Families: c.families})
		}
	}
	SortRates(rates)
	rates = rates[:min(len(rates), ring.MaxRules)]
	for i := range rates {
		if j := slices.IndexFunc(s.rates, func(r Rate) bool { return r.Prefix == rates[i].Prefix }); j >= 0 {
			rates[i].Before = s.rates[j].Last
		}
	}
	s.began, s.calls, s.counters, s.rates = now, 0, nil, rates
	s.lastUnprefixed, s.unprefixed = s.perMinute(s.unprefixed), 0
	s.lastPlain, s.plain = s.plain, reservoir{keys: s.lastPlain.keys}
	return rates
}

// Unprefixed returns the calls per minute in the last window whose keys had no common prefix.
func (s *Sampler) Unprefixed() uint64 { return s.lastUnprefixed }

// perMinute converts a count of the last window.
func (s *Sampler) perMinute(count uint64) uint64 {
	return count * 60_000 / uint64(s.lastLength.Milliseconds())
}

// SortRates puts the busiest prefix first.
func SortRates(rates []Rate) {
	slices.SortFunc(rates, func(a, b Rate) int { return cmp.Or(cmp.Compare(b.Last, a.Last), cmp.Compare(a.Prefix, b.Prefix)) })
}
