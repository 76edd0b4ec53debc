package store

import (
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/ring"
)

// prefixStats holds the estimates from which the controller chooses rules. They are not replicated, and no result
// depends on them.
type prefixStats struct {
	sampler related.Sampler
	sizes   []related.Size // the last measurement
}

// sample passes the declared keys of an operation to the sampler. A script adds its other keys while it runs.
func (s *Store) sample(o *Op, inTransaction bool) {
	sampler := &s.prefixes.sampler
	switch {
	case inTransaction, o.Kind == Follow:
	case !relatesKeys(o):
		sampler.Discard()
		if o.Kind == Do && len(o.Args) > 1 {
			sampler.AddPlain(o.Args[1]) // nearly every command begins with a key
		} else {
			sampler.AddPlain(o.Key)
		}
	case s.program == nil || s.program.attempts == 1:
		sampler.Begin()
	default:
		sampler.Discard()
	}
	if sampler.IsSampling() && o.Kind != Begin {
		for key := range o.Keys() {
			sampler.Touch(key)
		}
	}
}

// relatesKeys reports whether o is a script, begins a transaction, or may move data between keys. The keys of commands
// such as MSET and DEL are usually unrelated.
func relatesKeys(o *Op) bool {
	if o.Kind != Do {
		return o.Kind == Begin || o.IsScript()
	}
	c := redis.Lookup(o.Args)
	hasOneKey := c.Keys.First == 1 && c.Keys.Last == 1
	return !hasOneKey && c.Is(redis.Write) && !c.Is(redis.Typed)
}

// ReportPrefixes returns an encoded report of the prefixes whose keys are used together, with the sizes that a query
// asks for. The time is from a monotonic clock. While a job is suspended, it repeats the last sizes.
func (s *Store) ReportPrefixes(query string, now time.Duration) string {
	sampler := &s.prefixes.sampler
	rates := sampler.Rates(now)
	if !s.halfApplied {
		s.prefixes.sizes = related.DecodeReport(query).Sizes
		for _, t := range &s.tables {
			for i := 0; t != nil && i < len(s.prefixes.sizes); i++ {
				addSize(&s.prefixes.sizes[i], t)
			}
		}
	}
	for i := range s.prefixes.sizes {
		size := &s.prefixes.sizes[i]
		size.Plain, size.PlainFamilies = sampler.Plain(size.Prefix)
	}
	return related.Report{Rates: rates, Sizes: s.prefixes.sizes, Unprefixed: sampler.Unprefixed()}.Encode()
}

// ReportPrefixes is [Store.ReportPrefixes] for the calls of the program.
func (p *Program) ReportPrefixes(now time.Duration) string { return p.store.ReportPrefixes("", now) }

const (
	// sizeSamples is how many keys of a prefix are measured in order, and how many random keys stand for the others.
	sizeSamples = 256
	// A random key counts as at most outlierFactor average keys, or one long list would stand for many.
	outlierFactor = 16
)

// addSize adds the keys of one table. Random keys alone would miss a long list among many short strings.
func addSize(size *related.Size, t *table.Table) {
	applies := func(r *table.Record) bool {
		return strings.HasPrefix(r.Key, size.Prefix) && !ring.HasTag([]byte(r.Key))
	}
	first, hits := related.Size{Prefix: size.Prefix}, related.Size{Prefix: size.Prefix}
	var visited int
	var last string
	t.Ascend(size.Prefix, func(r *table.Record) bool {
		if !strings.HasPrefix(r.Key, size.Prefix) {
			return false
		}
		if applies(r) {
			addRecord(&first, r, r.MemoryBytes())
		}
		visited, last = visited+1, r.Key
		return visited < sizeSamples
	})
	var otherBytes int
	for i := 0; visited == sizeSamples && i < sizeSamples; i++ {
		r := t.Pick(uint64(i))
		weight := min(r.MemoryBytes(), outlierFactor*t.MemoryBytes()/t.Len())
		switch {
		case !applies(r):
			otherBytes += weight
		case r.Key > last:
			addRecord(&hits, r, weight)
		}
	}
	size.Add(first)
	if hits.Keys == 0 {
		return
	}
	keys := uint64(t.Len())
	size.Keys += min(hits.Keys*keys/sizeSamples, keys-first.Keys)
	size.Strays += min(hits.Strays*keys/sizeSamples, keys-first.Keys)
	// The table's total includes the few large collections that the sample has missed.
	factor := float64(t.MemoryBytes()-int(first.Bytes)) / float64(int(hits.Bytes)+otherBytes)
	scale := func(bytes uint64) uint64 { return uint64(factor * float64(bytes)) }
	size.Bytes += scale(hits.Bytes)
	for _, part := range hits.Parts {
		size.AddPart(related.Part{Family: part.Family, Strings: scale(part.Strings), Collections: scale(part.Collections)})
	}
}

// addRecord adds one key that counts as so many bytes.
func addRecord(size *related.Size, r *table.Record, bytes int) {
	size.Keys++
	size.Bytes += uint64(bytes)
	if related.IsStray(r.Key, len(size.Prefix)) {
		size.Strays++
	}
	part := related.Part{Family: related.FamilyOf([]byte(r.Key), len(size.Prefix))}
	if r.Value.IsCollection() {
		part.Collections = uint64(bytes)
	} else {
		part.Strings = uint64(bytes)
	}
	size.AddPart(part)
}
