// Package related finds out which keys are used together. Stores and the coordinator count their scripts, transactions
// and moves by the common prefix of the keys, and report the counts in their status. Nothing here is replicated.
package related

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/mix"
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
	// separators end the parts of a key's name.
	separators = ":./_-|#"
)

// A Sampler counts calls by the common prefix of their keys. The zero value is ready to use.
type Sampler struct {
	call call

	began    time.Duration // the start of the current window
	calls    uint64        // in the current window
	counters map[string]*uint64
	rates    []Rate // of the last window
}

// A call is what a sampler knows about the keys of the running call.
type call struct {
	weight  uint64 // how many calls it stands for; zero unless it is being sampled
	keys    int    // the number of different keys, up to two
	first   []byte // the beginning of the first key
	common  int    // how many bytes of first all keys share
	isWhole bool   // after those bytes, each key ends or has a separator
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
	key = key[:min(len(key), 2*ring.MaxPrefixBytes)]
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
}

func endsPartAt(key []byte, i int) bool {
	return i == len(key) || strings.IndexByte(separators, key[i]) >= 0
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

// End counts the running call, if it has several keys with a common prefix.
func (s *Sampler) End() {
	if s.IsSampling() && s.call.keys > 1 {
		s.count(s.call.prefix(), s.call.weight)
	}
	s.Discard()
}

// count is the Misra-Gries algorithm. Prefixes that occur once cancel each other, and frequent prefixes remain.
func (s *Sampler) count(prefix []byte, weight uint64) {
	if s.counters == nil {
		s.counters = map[string]*uint64{}
	}
	switch counter := s.counters[string(prefix)]; {
	case len(prefix) == 0:
	case counter != nil:
		*counter += weight
	case len(s.counters) < maxCounters:
		s.counters[string(prefix)] = new(uint64(1)) // one sample is no evidence of further calls
	default:
		for other, counter := range s.counters { // any order: the counters are independent
			*counter -= min(*counter, weight)
			if *counter == 0 {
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
	var rates []Rate
	for prefix, counter := range s.counters { // any order: the result is sorted
		if *counter > 1 {
			rates = append(rates, Rate{Prefix: prefix, Last: *counter * 60_000 / uint64(elapsed.Milliseconds())})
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
	return rates
}

// SortRates puts the busiest prefix first.
func SortRates(rates []Rate) {
	slices.SortFunc(rates, func(a, b Rate) int { return cmp.Or(cmp.Compare(b.Last, a.Last), cmp.Compare(a.Prefix, b.Prefix)) })
}
