package table

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/internal/data/mix"
)

// The meaning of a mark depends on the order of the policy:
//
//	least recently used, modified   the time of that event, in ticks
//	least frequently used           the time of the last use in seconds, and a logarithmic counter in the low byte
//	earliest expiry                 the expiry in seconds
//	random                          1

const (
	tickMilliseconds = 8
	// futureTicks is how far a mark may be ahead of the time, which can go back. Times wrap around after 397 days.
	futureTicks = 24 * 60 * 60 * 1000 / tickMilliseconds
	// reportTicks is the period in which only the first read of a key is reported to the other replicas.
	reportTicks = 4

	// The counter of a new key is initialCount. Above that, a use raises it with a probability that falls with
	// countFactor. It loses one in every decaySeconds. These are about the defaults of Redis.
	initialCount = 5
	countFactor  = 10
	decaySeconds = 64
	secondsMask  = 1<<24 - 1
)

func ticksOf(milliseconds int64) uint32 { return max(uint32(milliseconds/tickMilliseconds), 1) }

func countMark(milliseconds int64, count uint32) uint32 {
	return max(uint32(milliseconds/1000)<<8|count, 1)
}

// count returns the counter of a mark after its decay, and the seconds since the mark's last use.
func (k *Tracker) count(mark uint32) (count, idle uint32) {
	then := mark >> 8
	idle = (uint32(k.Now/1000) - then) & secondsMask
	if idle > secondsMask/2 { // the time has gone back
		idle = 0
	}
	periods := (then%decaySeconds + idle) / decaySeconds
	return mark&0xff - min(mark&0xff, periods), idle
}

func (k *Tracker) draw() uint64 {
	k.draws++
	return mix.Word(uint64(k.Now), k.draws)
}

// markAtTime returns the mark of a key that was created at a time.
func (k *Tracker) markAtTime(r *Record, milliseconds int64) uint32 {
	switch k.order {
	case eviction.Random:
		return 1
	case eviction.EarliestExpiry:
		return uint32(min(r.Expires/1000+1, math.MaxUint32))
	case eviction.LeastFrequentlyUsed:
		return countMark(milliseconds, initialCount)
	}
	return ticksOf(milliseconds)
}

// ofOldRecord returns the mark of a record whose reads are unknown. Its version is the time of its last write.
func (k *Tracker) ofOldRecord(r *Record) uint32 {
	const oldest = 90 * 24 * 60 * 60 * 1000
	return k.markAtTime(r, min(max(int64(r.Version/1e6), k.Now-oldest), k.Now))
}

// afterWrite returns the mark of a record that was changed. The lookup before the change has counted as a use.
func (k *Tracker) afterWrite(old uint32, r *Record) uint32 {
	if old != 0 && k.order == eviction.LeastFrequentlyUsed {
		return old
	}
	return k.markAtTime(r, k.Now)
}

// afterUse returns the mark of a record that a command has looked up, and whether other replicas should learn of that.
func (k *Tracker) afterUse(old uint32) (mark uint32, noticeable bool) {
	switch k.order {
	case eviction.LeastRecentlyUsed:
		mark = ticksOf(k.Now)
		return mark, mark/reportTicks != old/reportTicks
	case eviction.LeastFrequentlyUsed:
		count, _ := k.count(old)
		odds := uint64(count-min(count, initialCount))*countFactor + 1
		if count < math.MaxUint8 && k.draw()%odds == 0 {
			return countMark(k.Now, count+1), true
		}
		return countMark(k.Now, count), false
	}
	return old, false
}

// afterRemoteRead returns the mark of a record for which afterUse has reported a noticeable read at another replica.
func (k *Tracker) afterRemoteRead(old uint32) uint32 {
	if k.order == eviction.LeastFrequentlyUsed {
		count, _ := k.count(old)
		return countMark(k.Now, min(count+1, math.MaxUint8))
	}
	mark, _ := k.afterUse(old)
	return mark
}

// Estimate returns what the mark of an existing key says about its use. Without such a mark, the key is idle for ever.
func (t *Table) Estimate(key []byte) (idleSeconds, count int64) {
	var mark uint32
	if t.usage != nil {
		mark = *t.markOf(t.idOf(key))
	}
	switch {
	case mark != 0 && t.usage.order == eviction.LeastFrequentlyUsed:
		count, idle := t.usage.count(mark)
		return int64(idle), int64(count)
	case mark != 0 && t.usage.order == eviction.LeastRecentlyUsed:
		ticks := int64(ticksOf(t.usage.Now)+futureTicks-mark) - futureTicks
		return max(ticks, 0) * tickMilliseconds / 1000, 0
	}
	return math.MaxInt64, 0
}

// worth returns a number that is lowest for the keys to evict first.
func (k *Tracker) worth(mark uint32) uint32 {
	switch k.order {
	case eviction.LeastRecentlyUsed, eviction.LeastRecentlyModified:
		return mark - (ticksOf(k.Now) + futureTicks)
	case eviction.LeastFrequentlyUsed:
		count, idle := k.count(mark)
		return count<<24 | (secondsMask - idle)
	}
	return mark
}

const (
	// samplesPerVictim is how many keys are compared to choose one.
	samplesPerVictim = 8
	// leastSamples spreads a sample over enough pages, because the records of one page tend to be of the same age.
	leastSamples = 16 * pageRecords
)

// A candidate is a sampled record.
type candidate struct {
	rank uint64 // its worth, and random bits that break ties
	id   recordID
	db   uint8
}

// Victims samples the tables, which are indexed by database and may be nil. It yields at least about n records with their
// databases, the best victims first. The tables must not change meanwhile.
func (k *Tracker) Victims(tables []*Table, n int) iter.Seq2[uint8, *Record] {
	tables = slices.DeleteFunc(slices.Clone(tables), func(t *Table) bool { return t == nil || t.usage == nil })
	total := 0
	for _, t := range tables {
		total += t.usage.keys
	}
	wanted := min(max(n*samplesPerVictim, leastSamples), total)
	sample := make([]candidate, 0, wanted+len(tables)*pageRecords)
	var byDatabase [eviction.MaxDatabases]*Table
	for _, t := range tables {
		byDatabase[t.usage.db] = t
		if keys := t.usage.keys; keys > 0 {
			sample = t.usage.appendSample(sample, (wanted*keys+total-1)/total)
		}
	}
	return func(yield func(uint8, *Record) bool) {
		for _, c := range lowest(sample, n) {
			if !yield(c.db, byDatabase[c.db].at(c.id)) {
				return
			}
		}
	}
}

// appendSample appends the marked records of whole pages, until it has appended n. Successive samples visit all pages
// in a scattered order.
func (u *usage) appendSample(sample []candidate, n int) []candidate {
	stride, seed := strideFor(len(u.pages)), u.draw()|1
	for visited := 0; n > 0 && visited < len(u.pages); visited++ {
		u.hand = (u.hand + stride) % len(u.pages)
		page := u.pages[u.hand]
		if page == nil || page.count == 0 {
			continue
		}
		n -= int(page.count)
		for i, mark := range &page.marks {
			if mark != 0 {
				id := recordID(u.hand*pageRecords + i)
				sample = append(sample, candidate{uint64(u.worth(mark))<<32 | mix.Word(seed, uint64(id))>>32, id, u.db})
			}
		}
	}
	return sample
}

// strideFor returns a step that visits each of n positions once, and spreads any few steps evenly.
func strideFor(n int) int {
	for stride := n * 618 / 1000; ; stride++ {
		a, b := n, stride
		for b != 0 {
			a, b = b, a%b
		}
		if a == 1 {
			return stride
		}
	}
}

// lowest sorts the candidates by rank. To save time, it first drops those that are far from being among the lowest n.
func lowest(all []candidate, n int) []candidate {
	const probes, margin = 256, 4
	if len(all) > 2*probes {
		ranks := make([]uint64, probes)
		for i := range ranks {
			ranks[i] = all[i*len(all)/probes].rank
		}
		slices.Sort(ranks)
		limit := ranks[min(n*probes/len(all)+margin, probes-1)]
		all = slices.DeleteFunc(all, func(c candidate) bool { return c.rank > limit })
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Compare(a.rank, b.rank) })
	return all
}
