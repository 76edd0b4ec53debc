package ring

import (
	"cmp"
	"fmt"

	"github.com/understudy-kv/understudy/raft/field"
)

// A Layout maps each key to a partition. During a change, the keys in one range are placed by the new partition count
// and the new rules, and all others by the old count and rules. The change progresses by advancing the end of that range,
// and a reversal by advancing its start. The range applies to all databases.
type Layout struct {
	// Number increases with each layout of a cluster. It is zero until the first keys have moved.
	Number uint64
	// Epoch is the [Resize.Epoch] of the change that produced the layout.
	Epoch uint64
	// Count is the number of partitions for the keys outside the range.
	Count int

	// Next is the number of partitions for the keys from From (inclusive) to Until (exclusive), in the order of their
	// [Position]. These fields, Passed and NextRules are zero unless the layout is changing.
	Next        int
	From, Until string
	// Passed estimates how many keys have been found in the range while it was moved. It ignores later writes.
	Passed uint64
	// Rules applies to the keys outside the range, and NextRules to the keys in it. One partition needs no rules.
	Rules, NextRules Rules
}

// MaxBoundBytes limits [Layout.From] and [Layout.Until]. Clients of earlier releases reject longer bounds.
const MaxBoundBytes = 16 << 10

// maxLayoutBytes is the maximum size of an encoded layout.
const maxLayoutBytes = 10*(2+maxVarintBytes) + 2*MaxBoundBytes + 2*maxRulesBytes

// Changing reports whether a change of the partition count or of the rules is in progress.
func (l Layout) Changing() bool { return l.Next != 0 }

// IsHashed reports whether the slot of a key alone determines its partition.
func (l *Layout) IsHashed() bool { return l.Next == 0 && l.Rules.Len() == 0 }

// Span returns the number of partitions that may hold keys.
func (l Layout) Span() int { return max(l.Count, l.Next) }

// Locate returns the partition that holds a key.
func (l *Layout) Locate(key []byte) int {
	count, rules := l.Count, l.Rules
	if l.Next != 0 && l.hasInRange(Position(key)) {
		count, rules = l.Next, l.NextRules
	}
	if count <= 1 {
		return 0
	}
	if rule, matches := rules.Match(key); matches {
		return Partition(rule.Slot, count)
	}
	return Partition(Slot(key), count)
}

// LocateAt is [Layout.Locate] for a key of which only the [Position] and the slot are known.
func (l *Layout) LocateAt(position []byte, slot uint16) int {
	count, rules := l.Count, l.Rules
	if l.Changing() && l.hasInRange(position) {
		count, rules = l.Next, l.NextRules
	}
	if rule, matches := rules.Match(position); matches {
		slot = rule.Slot
	}
	return Partition(slot, count)
}

func (l *Layout) hasInRange(position []byte) bool {
	return string(position) >= l.From && string(position) < l.Until
}

// String describes the layout in one line.
func (l Layout) String() string {
	with := func(rules Rules) string {
		if rules.Len() == 0 {
			return ""
		}
		return " with the rules " + rules.String()
	}
	text := fmt.Sprintf("layout %d: %d partitions%s", l.Number, l.Count, with(l.Rules))
	if !l.Changing() {
		return text
	}
	return fmt.Sprintf("%s, but %d%s from %.24q until %.24q", text, l.Next, with(l.NextRules), l.From, l.Until)
}

// AppendTo appends the encoding of l to b.
func (l Layout) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, l.Number)
	b = field.AppendNumber(b, 2, l.Epoch)
	b = field.AppendNumber(b, 3, uint64(l.Count))
	b = field.AppendNumber(b, 4, uint64(l.Next))
	b = field.AppendBytes(b, 5, []byte(l.From))
	b = field.AppendBytes(b, 6, []byte(l.Until))
	b = field.AppendNumber(b, 7, l.Passed)
	b = field.AppendBytes(b, 8, l.Rules.AppendTo(nil))
	return field.AppendBytes(b, 9, l.NextRules.AppendTo(nil))
}

// DecodeLayout is the inverse of [Layout.AppendTo]. It reports false if the bytes are neither a valid layout nor empty.
func DecodeLayout(b []byte) (l Layout, ok bool) {
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			l.Number = r.Uint()
		case 2:
			l.Epoch = r.Uint()
		case 3:
			l.Count = r.Int(Slots)
		case 4:
			l.Next = r.Int(Slots)
		case 5:
			l.From = r.Text(MaxBoundBytes)
		case 6:
			l.Until = r.Text(MaxBoundBytes)
		case 7:
			l.Passed = r.Uint()
		case 8:
			l.Rules = ReadRules(&r)
		case 9:
			l.NextRules = ReadRules(&r)
		}
	}
	return l, !r.Failed() && (l == Layout{} || (l.Count > 0 && l.From <= l.Until))
}

// ReadLayout decodes the current field of outer.
func ReadLayout(outer *field.Reader) Layout {
	l, ok := DecodeLayout(outer.Bytes())
	outer.Check(ok)
	return l
}

// A Resize is the latest request to change the partition count or the rules of the layout.
type Resize struct {
	// Partitions is the requested count, or zero if there has been no request.
	Partitions int
	// Epoch is the epoch of the map that allowed keys to start moving, or zero while the change is being prepared. The
	// change is complete when a layout with this epoch is no longer changing.
	Epoch uint64
	// From is the count that the change starts from. For a reversal, it is the target of the reversed change. It
	// equals Partitions if only the rules change.
	From int
	// Forced lets keys move although Go clients are connected that cannot follow the change.
	Forced bool
	// Rules are the rules of the requested layout. They are chosen together with Epoch.
	Rules Rules
}

// Spreads reports whether the change from the layout l adds partitions, or removes a rule. Both shrink large partitions.
func (z Resize) Spreads(l Layout) bool {
	removed := l.Rules.Without(func(rule Rule) bool {
		_, stays := z.Rules.Find(rule.Prefix) // perhaps in another partition
		return stays
	})
	return z.Partitions > l.Count || (z.Partitions == l.Count && removed.Len() > 0)
}

// AppendTo appends the encoding of z to b.
func (z Resize) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(z.Partitions))
	b = field.AppendNumber(b, 2, z.Epoch)
	b = field.AppendNumber(b, 3, uint64(z.From))
	b = field.AppendBool(b, 4, z.Forced)
	return field.AppendBytes(b, 5, z.Rules.AppendTo(nil))
}

// ReadResize decodes the current field of outer.
func ReadResize(outer *field.Reader) (z Resize) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			z.Partitions = r.Int(Slots)
		case 2:
			z.Epoch = r.Uint()
		case 3:
			z.From = r.Int(Slots)
		case 4:
			z.Forced = r.Bool()
		case 5:
			z.Rules = ReadRules(&r)
		}
	}
	outer.Check(!r.Failed())
	return z
}

// InitialPartitions returns the partition count with which the cluster was created.
func (m Map) InitialPartitions() int { return len(m.Owners) - m.Added }

// Placement returns the map's layout, with Count filled in even if no key has ever moved.
func (m Map) Placement() Layout {
	l := m.Layout
	l.Count = cmp.Or(l.Count, m.InitialPartitions())
	return l
}

// Resizing reports whether a change of the partition count or of the rules has been requested and is not complete.
func (m Map) Resizing() bool {
	halfway := m.Resize.Epoch == m.Layout.Epoch && m.Layout.Changing() // happens only in a client's map
	return m.Resize.Partitions != 0 && (m.Resize.Epoch == 0 || m.Resize.Epoch > m.Layout.Epoch || halfway)
}

// Reversing reports whether keys are returning to the count that the cluster had before an unfinished change.
func (m Map) Reversing() bool {
	return m.Resizing() && m.Resize.Partitions == m.Partitions() && !m.ChangingRules()
}

// ChangingRules reports whether keys are moving to follow other rules, while the partition count stays.
func (m Map) ChangingRules() bool { return m.Resizing() && m.Resize.Partitions == m.Resize.From }

// Span returns the number of partitions that may hold keys, in any layout that this map allows.
func (m Map) Span() int {
	if m.Resizing() && m.Resize.Epoch != 0 {
		return max(m.Partitions(), m.Resize.Partitions, m.Resize.From)
	}
	return m.Partitions()
}

// Spare reports whether p is a group that holds no keys, because it lies beyond the [Map.Span].
func (m Map) Spare(p int) bool { return p != Directory && p >= m.Span() }

// IsFounding reports whether p is one of the [Map.Founding] groups.
func (m Map) IsFounding(p int) bool { return p != Directory && p >= len(m.Owners)-m.Founding }

// validateLayout checks that each partition that may hold keys has a group.
func (m Map) validateLayout() error {
	if m.Added < 0 || m.Added >= len(m.Owners) || m.Layout.Span() > len(m.Owners) {
		return fmt.Errorf("ring: %d groups, of which %d were added, cannot hold %v", len(m.Owners), m.Added, m.Layout)
	}
	if m.Founding < 0 || m.Founding > m.Added || m.Span() > len(m.Owners)-m.Founding {
		return fmt.Errorf("ring: %d groups, of which %d have not started, cannot hold %d partitions", len(m.Owners), m.Founding, m.Span())
	}
	return nil
}
