package ring

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/raft/field"
)

// Limits of [Rules].
const (
	// MaxRules is the maximum number of rules in a cluster.
	MaxRules = 64
	// MaxPrefixBytes is the maximum length of a rule's prefix.
	MaxPrefixBytes = 100
)

// A Rule keeps the keys with a prefix in one partition, in all databases. It does not apply to keys with a hash tag.
type Rule struct {
	Prefix string
	// Slot takes the place of the keys' own slots. It is zero in [Map.Rules], because the controller chooses it when
	// the keys are about to move.
	Slot uint16
	// Automatic means that the cluster has chosen the rule, and may remove it. It is false in a [Layout].
	Automatic bool
}

// Overlaps reports whether some key has both the rule's prefix and the given prefix.
func (r Rule) Overlaps(prefix string) bool {
	return strings.HasPrefix(r.Prefix, prefix) || strings.HasPrefix(prefix, r.Prefix)
}

// end returns the first key after all keys with the prefix, or "" if there is none.
func (r Rule) end() string {
	for i := len(r.Prefix) - 1; i >= 0; i-- {
		if r.Prefix[i] != 0xff {
			return r.Prefix[:i] + string([]byte{r.Prefix[i] + 1})
		}
	}
	return ""
}

// Rules is an immutable set of rules that do not overlap. Equal sets compare equal, and the zero value is empty.
type Rules struct {
	// encoded holds the number of rules, an index entry for each rule, and the prefixes in byte order. An index entry
	// holds the end of its prefix and the slot, which allows a binary search without decoding.
	encoded string
}

const (
	ruleEntryBytes = 4
	automaticBit   = 1 << 15
	maxRulesBytes  = 1 + MaxRules*(ruleEntryBytes+MaxPrefixBytes)
)

// CheckPrefix returns an error unless a rule can have the prefix.
func CheckPrefix(prefix string) error {
	switch {
	case prefix == "":
		return errors.New("the prefix is empty: to keep all keys together, use one partition")
	case len(prefix) > MaxPrefixBytes:
		return fmt.Errorf("a prefix of %d bytes exceeds the limit of %d: use a shorter prefix", len(prefix), MaxPrefixBytes)
	case HasTag([]byte(prefix)):
		return fmt.Errorf("prefix %q contains a hash tag, so its keys are already in one partition", prefix)
	}
	return nil
}

// NewRules returns the set of the given rules, or an error if they are invalid, overlap or are too many.
func NewRules(list ...Rule) (Rules, error) {
	if len(list) == 0 {
		return Rules{}, nil
	}
	if len(list) > MaxRules {
		return Rules{}, fmt.Errorf("%d rules exceed the limit of %d: remove rules, or replace several by a shorter prefix", len(list), MaxRules)
	}
	list = slices.SortedFunc(slices.Values(list), func(a, b Rule) int { return strings.Compare(a.Prefix, b.Prefix) })
	index, prefixes := []byte{byte(len(list))}, ""
	for i, rule := range list {
		if err := CheckPrefix(rule.Prefix); err != nil {
			return Rules{}, err
		}
		if i > 0 && rule.Overlaps(list[i-1].Prefix) {
			return Rules{}, fmt.Errorf("prefixes %q and %q overlap: keep only one of them", list[i-1].Prefix, rule.Prefix)
		}
		if rule.Slot >= Slots {
			return Rules{}, fmt.Errorf("slot %d does not exist", rule.Slot)
		}
		if rule.Automatic {
			rule.Slot |= automaticBit
		}
		prefixes += rule.Prefix
		index = binary.BigEndian.AppendUint16(index, uint16(len(prefixes)))
		index = binary.BigEndian.AppendUint16(index, rule.Slot)
	}
	return Rules{string(index) + prefixes}, nil
}

// Len returns the number of rules.
func (s Rules) Len() int {
	if s.encoded == "" {
		return 0
	}
	return int(s.encoded[0])
}

// entry returns the index entry of rule i.
func (s Rules) entry(i int) (end int, slot uint16) {
	e := s.encoded[1+i*ruleEntryBytes:]
	return int(e[0])<<8 | int(e[1]), uint16(e[2])<<8 | uint16(e[3])
}

func (s Rules) at(i int) Rule {
	start := 0
	if i > 0 {
		start, _ = s.entry(i - 1)
	}
	end, slot := s.entry(i)
	prefixes := s.encoded[1+s.Len()*ruleEntryBytes:]
	return Rule{Prefix: prefixes[start:end], Slot: slot &^ automaticBit, Automatic: slot&automaticBit != 0}
}

// All yields the rules in the order of their prefixes.
func (s Rules) All() iter.Seq[Rule] {
	return func(yield func(Rule) bool) {
		for i := range s.Len() {
			if !yield(s.at(i)) {
				return
			}
		}
	}
}

// Match returns the rule that applies to a key, if there is one.
func (s Rules) Match(key []byte) (Rule, bool) {
	for low, high := 0, s.Len(); low < high; {
		middle := (low + high) / 2
		rule := s.at(middle)
		switch start := key[:min(len(key), len(rule.Prefix))]; {
		case string(start) == rule.Prefix:
			return rule, !HasTag(key)
		case string(start) < rule.Prefix:
			high = middle
		default:
			low = middle + 1
		}
	}
	return Rule{}, false
}

// Find returns the rule with exactly this prefix, if there is one.
func (s Rules) Find(prefix string) (Rule, bool) {
	if rule, matches := s.Match([]byte(prefix)); matches && rule.Prefix == prefix {
		return rule, true
	}
	return Rule{}, false
}

// Without returns the rules for which drop returns false.
func (s Rules) Without(drop func(Rule) bool) Rules {
	rest, _ := NewRules(slices.DeleteFunc(slices.Collect(s.All()), drop)...) // a subset is valid
	return rest
}

// Includes reports whether s has every rule of other.
func (s Rules) Includes(other Rules) bool { return other.Without(s.has).Len() == 0 }

func (s Rules) has(rule Rule) bool {
	found, _ := s.Find(rule.Prefix)
	return found == rule
}

// NextDifference returns the first range of keys, from the key start on, that s and other may place differently. An empty
// until means that the range has no end.
func (s Rules) NextDifference(other Rules, start string) (from, until string, found bool) {
	var first Rule
	for _, rule := range slices.AppendSeq(slices.Collect(s.All()), other.All()) {
		isPassed := rule.end() != "" && rule.end() <= start
		isShared := s.has(rule) && other.has(rule)
		if !isPassed && !isShared && (!found || rule.Prefix < first.Prefix) {
			first, found = rule, true
		}
	}
	return max(first.Prefix, start), first.end(), found
}

// String lists the quoted prefixes.
func (s Rules) String() string {
	var prefixes []string
	for rule := range s.All() {
		prefixes = append(prefixes, rule.Prefix)
	}
	return fmt.Sprintf("%q", prefixes)
}

// AppendTo appends the encoding of s to b.
func (s Rules) AppendTo(b []byte) []byte { return append(b, s.encoded...) }

// DecodeRules is the inverse of [Rules.AppendTo].
func DecodeRules(b []byte) (Rules, bool) {
	if len(b) == 0 || len(b) > maxRulesBytes {
		return Rules{}, len(b) == 0
	}
	s := Rules{string(b)}
	prefixBytes, start := len(b)-1-s.Len()*ruleEntryBytes, 0
	if prefixBytes < 0 {
		return Rules{}, false
	}
	for i := range s.Len() {
		end, _ := s.entry(i)
		if end < start || end > prefixBytes {
			return Rules{}, false
		}
		start = end
	}
	canonical, err := NewRules(slices.Collect(s.All())...)
	return canonical, err == nil && canonical == s
}

// ReadRules decodes the current field of outer.
func ReadRules(outer *field.Reader) Rules {
	s, ok := DecodeRules(outer.Bytes())
	outer.Check(ok)
	return s
}

// RuleGroup returns the number of the group of the rule with this prefix, or zero if it is in no group.
func (m Map) RuleGroup(prefix string) int {
	member, _ := m.RuleGroups.Find(prefix)
	return int(member.Slot)
}
