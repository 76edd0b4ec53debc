package rules

import (
	"math/bits"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/placement/related"
)

// The prices of a rule's data, in calls per minute for all data of the cluster.
const (
	// ownPrice applies to the keys that the rule's calls use, such as a queue's backlog.
	ownPrice = 10 * 60
	// unrelatedPrice applies to the keys that the calls do not use, such as a cache.
	unrelatedPrice = 1000 * 60
	// payloadPrice replaces unrelatedPrice if the calls use only leaves. A simple queue moves IDs between such keys, and reads
	// its jobs with plain commands.
	payloadPrice = 100 * 60
)

const (
	// A rule with fewer than manyKeys costs nothing, because hashing would not spread them evenly either.
	manyKeys = 64
	// A rule may hold 1/freePart of the data for free. The data of a small cluster counts as leastData.
	freePart, leastData = 32, 4 << 20
	// busyPlain is the number of plain commands per minute from which they count.
	busyPlain = 50 * 60
	// maxPolling is the most plain commands per minute that can pass as the polling of idle workers.
	maxPolling = 1000 * 60
	// A call pays for plainPerCall plain commands if their keys are all data of the cluster. In any case, it pays for at most widePart.
	plainPerCall = 8
	// A call pays for capturedPerCall calls of unrelated queues, which could have had their own partitions.
	capturedPerCall = 4
	// keepFactor is how many times its savings a rule in force may cost. The gap prevents oscillation.
	keepFactor = 2
)

// A usage describes the calls within a prefix. Rates are per minute, in the busier of the last two windows.
type usage struct {
	// own counts the calls that no longer prefix would keep in one partition, and all includes the others.
	own, all uint64
	// captured counts the calls of busy longer prefixes, in families that the own calls never use.
	captured uint64

	ownFamilies, innerFamilies, capturedFamilies related.Families
	// joinedFamilies has the busy queues of a rule that exists only to join them.
	joinedFamilies related.Families
}

// usageOf sums the calls within a prefix. The earlier families count as used by the prefix's own calls.
func (s Inputs) usageOf(prefix string, earlier related.Families) usage {
	u := usage{ownFamilies: earlier}
	var inner []related.Rate
	for _, rate := range s.Rates {
		switch {
		case rate.Prefix == prefix:
			u.own = max(rate.Last, rate.Before)
			u.ownFamilies |= rate.Families
		case strings.HasPrefix(rate.Prefix, prefix):
			inner = append(inner, rate)
		}
	}
	u.all = u.own
	var queues related.Families
	for _, rate := range inner {
		calls, family := max(rate.Last, rate.Before), related.FamilyOf([]byte(rate.Prefix), len(prefix))
		u.all += calls
		u.innerFamilies |= family.Set()
		// A rule without own calls joins queues on purpose: see [Inputs.pipelined].
		if min(u.own, calls) >= MinCalls && !u.ownFamilies.Has(family) {
			u.captured += calls
			u.capturedFamilies |= family.Set()
		}
		if calls >= MinCalls && related.IsWholeFamily([]byte(rate.Prefix), len(prefix)) {
			queues |= family.Set()
		}
	}
	if u.own < MinCalls && bits.OnesCount64(uint64(queues)) > 1 {
		u.joinedFamilies = queues
	}
	return u
}

// Families returns the families that the calls of a rule for the prefix use.
func (s Inputs) Families(prefix string) related.Families {
	u := s.usageOf(prefix, 0)
	return u.ownFamilies | u.joinedFamilies
}

// isWorthAdding reports whether a new rule for the prefix would save more than it costs. An unmeasured prefix costs nothing.
func (s Inputs) isWorthAdding(prefix string) bool {
	return s.pays(s.Sizes[prefix], s.usageOf(prefix, 0), ownPrice, 1)
}

// isWorthKeeping is false if the present traffic shows that a rule costs much more than it saves. A paused backlog looks like
// an idle cache. So the families that earlier calls have used still count as used, unless plain commands have taken them over.
func (s Inputs) isWorthKeeping(prefix string, earlier related.Families) bool {
	size, present, price := s.Sizes[prefix], s.usageOf(prefix, 0), uint64(ownPrice)
	if size.Plain < busyPlain || s.isPolled(size) {
		if present.all < MinCalls {
			return true
		}
		size.Plain, price = 0, 0
	}
	if size.Plain > plainPerCall*present.own {
		earlier &^= size.PlainFamilies
	}
	// The present usage can be cheaper, because more families forfeit payloadPrice.
	return s.pays(size, present, price, keepFactor) || s.pays(size, s.usageOf(prefix, earlier), price, keepFactor)
}

// isPolled reports whether the plain commands on a prefix use little of its data, as idle workers do. Collections among the
// leaves do not count, because a queue may keep its jobs beside the keys that its workers poll.
func (s Inputs) isPolled(size related.Size) bool {
	var used uint64
	for _, part := range size.Parts {
		if !size.PlainFamilies.Has(part.Family) {
			continue
		}
		used += part.Strings
		if part.Family != related.Leaves {
			used += part.Collections
		}
	}
	return size.Plain <= maxPolling && 2*used < size.Bytes && s.charge(used, unrelatedPrice) == 0
}

// pays reports whether a rule costs at most factor times the calls that it saves. The price is for data that the calls use.
func (s Inputs) pays(size related.Size, u usage, price, factor uint64) bool {
	if size.Keys < manyKeys {
		return true
	}
	if 2*size.Strays > size.Keys {
		return false
	}
	if size.Plain < busyPlain {
		size.Plain, size.PlainFamilies = 0, 0
	}
	if u.own > 0 && u.ownFamilies == 0 { // a node of an earlier release has counted the calls
		size.Parts, u.captured = nil, 0
	}
	loose, unrelated := u.divide(size)
	highPrice := uint64(unrelatedPrice)
	if u.ownFamilies == related.Leaves.Set() {
		highPrice = payloadPrice
	}
	// Rules for longer prefixes would avoid the first cost, so their calls do not help to pay it.
	widthCost := s.charge(unrelated, highPrice) + s.charge(loose, price+size.Plain/plainPerCall) + u.captured/capturedPerCall
	baseCost := s.charge(size.Bytes, price) + size.Plain/widePart
	return factor*u.own >= widthCost && factor*u.all >= baseCost
}

// divide returns the bytes that need not be in the rule's partition, and the part of them that the own calls do not use.
// Queues keep their jobs in collections, so collections count only if something else is seen to use them.
func (u usage) divide(size related.Size) (loose, unrelated uint64) {
	usedApart := size.PlainFamilies&^u.innerFamilies | u.capturedFamilies
	for _, part := range size.Parts {
		if u.joinedFamilies.Has(part.Family) { // the queue's own rule would not spread these keys either
			continue
		}
		bytes := part.Strings
		if usedApart.Has(part.Family) {
			bytes += part.Collections
		}
		loose += bytes
		if !u.ownFamilies.Has(part.Family) {
			unrelated += bytes
		}
	}
	return loose, unrelated
}

// charge returns the share of a price that so many bytes cost.
func (s Inputs) charge(bytes, price uint64) uint64 {
	const thousandths = 1000
	total := max(s.Bytes, leastData)
	share := thousandths * (bytes - min(bytes, total/freePart)) / total
	return price * share / thousandths
}
