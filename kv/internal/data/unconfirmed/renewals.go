package unconfirmed

import (
	"encoding/binary"
	"iter"
	"slices"
	"sort"
)

// A renewal lets the elements with a range of numbers survive some more sweeps, because their reply is still on its way.
type renewal struct{ first, end, sweeps uint64 }

const (
	renewalBytes = 3 * 8
	// maxRenewals limits what each pop has to copy. A further renewal widens its neighbor, which only delays other elements.
	maxRenewals = 1024
)

// decodeRenewals returns the renewals in the order of their first numbers. They may overlap.
func decodeRenewals(encoded string) (list []renewal) {
	for ; len(encoded) >= renewalBytes; encoded = encoded[renewalBytes:] {
		list = append(list, renewal{word(encoded, 0), word(encoded, 1), word(encoded, 2)})
	}
	return list
}

func encodeRenewals(list []renewal) string {
	b := make([]byte, 0, len(list)*renewalBytes)
	for _, r := range list {
		b = binary.LittleEndian.AppendUint64(b, r.first)
		b = binary.LittleEndian.AppendUint64(b, r.end)
		b = binary.LittleEndian.AppendUint64(b, r.sweeps)
	}
	return string(b)
}

// Renew lets elements survive as many sweeps as if they had just been popped. Each range is a first number and a count.
func (p *Pops) Renew(ranges iter.Seq2[uint64, uint64]) {
	list := decodeRenewals(p.renewals)
	for first, count := range ranges {
		added := renewal{first, first + count, Sweeps}
		if p.countBelow(added.end) <= p.countBelow(first) {
			continue
		}
		i := sort.Search(len(list), func(i int) bool { return list[i].first > first })
		isRepeated := i > 0 && list[i-1].first == first && list[i-1].end <= added.end
		if !isRepeated && len(list) < maxRenewals {
			list = slices.Insert(list, i, added)
			continue
		}
		neighbor := &list[max(i-1, 0)]
		*neighbor = renewal{min(neighbor.first, first), max(neighbor.end, added.end), Sweeps}
	}
	p.renewals = encodeRenewals(list)
}

// A Span is a range of positions, which excludes To.
type Span struct{ From, To int }

// Due returns the elements that the present sweep has to return, in ascending order.
func (p *Pops) Due() (spans []Span) {
	from, overdue := 0, p.overdue()
	for _, r := range decodeRenewals(p.renewals) {
		if to := min(p.countBelow(r.first), overdue); from < to {
			spans = append(spans, Span{from, to})
			from = to
		}
		from = max(from, p.countBelow(r.end))
	}
	if from < overdue {
		spans = append(spans, Span{from, overdue})
	}
	return spans
}

func (p *Pops) ageRenewals() {
	var left []renewal
	for _, r := range decodeRenewals(p.renewals) {
		if r.sweeps > 1 {
			left = append(left, renewal{r.first, r.end, r.sweeps - 1})
		}
	}
	p.renewals = encodeRenewals(left)
}
