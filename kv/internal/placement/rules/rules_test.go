package rules

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/ring"
)

// parse returns rules in slot 0. A prefix that ends with ! is an operator's rule.
func parse(t *testing.T, text string) ring.Rules {
	t.Helper()
	var list []ring.Rule
	for word := range strings.FieldsSeq(text) {
		prefix, byOperator := strings.CutSuffix(word, "!")
		list = append(list, ring.Rule{Prefix: prefix, Automatic: !byOperator})
	}
	rules, err := ring.NewRules(list...)
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

type numbers = map[string]uint64

// newInputs describes six nodes that hold 1,000 bytes each, and six partitions with three replicas. The rules are in force
// in partition 0. The size of the empty prefix stands for all other keys.
func newInputs(t *testing.T, rules string, calls, sizes numbers) Inputs {
	s := Inputs{Sizes: map[string]related.Size{}, Capacity: map[ring.NodeID]uint64{}, BusyCalls: 100}
	s.Map.Rules = parse(t, rules)
	s.Map.Layout = ring.Layout{Count: 6, Rules: s.Map.Rules}
	for id := range ring.NodeID(6) {
		s.Map.Members = append(s.Map.Members, ring.Member{ID: id + 1})
		s.Owners = append(s.Owners, []ring.NodeID{id + 1, (id+1)%6 + 1, (id+2)%6 + 1})
		s.Capacity[id+1] = 1000
		s.Partitions = append(s.Partitions, Partition{Leader: id + 1})
	}
	s.Map.Owners = s.Owners
	for rule := range s.Map.Rules.All() {
		s.Sizes[rule.Prefix] = related.Size{Keys: 1}
	}
	for prefix, n := range calls {
		s.Rates, s.Sizes[prefix] = append(s.Rates, related.Rate{Prefix: prefix, Last: n, Before: n}), related.Size{}
	}
	related.SortRates(s.Rates)
	for prefix, n := range sizes {
		s.Sizes[prefix] = related.Size{Bytes: n}
		s.Bytes += n
	}
	return s
}

func choose(s Inputs) ring.Rules {
	chosen, _ := s.Choose(s.Candidates(s.Map.Rules), nil)
	return chosen
}

func partitionsOf(placed ring.Rules) (partitions []int) {
	for rule := range placed.All() {
		partitions = append(partitions, ring.Partition(rule.Slot, 6))
	}
	return partitions
}

// group returns one group of prefixes.
func group(t *testing.T, prefixes string) ring.Rules {
	var list []ring.Rule
	for rule := range parse(t, prefixes).All() {
		list = append(list, ring.Rule{Prefix: rule.Prefix, Slot: 1})
	}
	rules, _ := ring.NewRules(list...)
	return rules
}

func TestChoose(t *testing.T) {
	for _, c := range []struct {
		name, before string
		calls, sizes numbers
		want         string
	}{
		{"a busy prefix", "", numbers{"a:": 120, "b:": 119}, nil, "a:"},
		{"an idle rule stays", "a:", nil, nil, "a:"},
		{"the shorter prefix covers both", "", numbers{"q:": 500, "q:stalled": 900}, nil, "q:"},
		{"rare calls do not merge queues", "", numbers{"q:": 200, "q:a:": 9000, "q:b:": 9000}, nil, "q:a: q:b:"},
		{"frequent calls merge queues", "q:a: q:b:", numbers{"q:": 2000, "q:a:": 9000}, nil, "q:"},
		{"a rule is never narrowed", "q:", numbers{"q:a:": 9000}, nil, "q:"},
		{"an operator's rule is not replaced", "q:a:!", numbers{"q:": 9000}, nil, "q:a:!"},
		{"only the longer prefix fits", "", numbers{"app:": 900, "app:q:": 900}, numbers{"app:": 950}, "app:q:"},
		{"a backlog keeps its rule", "a:", numbers{"a:": 900}, numbers{"a:": 850}, "a:"},
		{"but the same size gets no new rule", "", numbers{"a:": 900}, numbers{"a:": 850}, ""},
		{"the rule that fills a node goes", "a: b:", nil, numbers{"a:": 800, "b:": 150}, "b:"},
		{"an operator's rule stays on a full node", "a:!", nil, numbers{"a:": 1200}, "a:!"},
		{"a full cache has capacity for a small queue", "", numbers{"a:": 900}, numbers{"a:": 10, "": 1900}, "a:"},
	} {
		s := newInputs(t, c.before, c.calls, c.sizes)
		got := choose(s)
		if got != parse(t, c.want) {
			t.Errorf("%s: got %v, want %q", c.name, got, c.want)
		}
		s.Map.Rules = got
		s.Map.Layout.Rules, _ = s.Place(got)
		if again := choose(s); again != got {
			t.Errorf("%s: %v is followed by %v", c.name, got, again)
		}
	}
}

func TestQueuesThatShareAConnectionGetOneRule(t *testing.T) {
	for settled, want := range map[bool]string{false: "q:a: q:b: r:", true: "q: r:"} {
		s := newInputs(t, "q:a: q:b: r:", numbers{"q:a:": 900, "q:b:": 900, "r:": 900}, numbers{"q:": 0})
		s.Spanning, s.Settled = s.Rates, settled
		if got := choose(s); got != parse(t, want) {
			t.Errorf("settled %v: got %v, want %q", settled, got, want)
		}
	}
}

func TestBurstOrUnknownSizeGetsNoRule(t *testing.T) {
	s := newInputs(t, "", numbers{"burst:": 9000, "unknown:": 900}, nil)
	s.Rates[0].Before = 0
	delete(s.Sizes, "unknown:")
	if got := choose(s); got.Len() > 0 {
		t.Errorf("got %v", got)
	}
}

func TestOnlyAMuchBusierPrefixDisplacesARule(t *testing.T) {
	var all string
	for i := range ring.MaxRules {
		all += fmt.Sprintf("q%d: ", i)
	}
	for calls, want := range map[uint64]bool{displacingFactor*MinCalls - 1: false, displacingFactor * MinCalls: true} {
		s := newInputs(t, all, numbers{"new:": calls, "q9:": 10}, nil)
		got := choose(s)
		_, added := got.Find("new:")
		if _, kept := got.Find("q9:"); added != want || !kept {
			t.Errorf("%d calls: got %v", calls, got)
		}
	}
}

func TestPlace(t *testing.T) {
	for _, c := range []struct {
		name, before, wanted string
		alter                func(*Inputs)
		want                 []int // the partitions, in the order of the prefixes
		shortages            int
	}{
		{"busy rules share no node", "", "a: b:", func(*Inputs) {}, []int{3, 0}, 0},
		{"a rule keeps its partition", "a:", "a: b:", func(*Inputs) {}, []int{0, 3}, 0},
		{"the master leads the first rule", "", "a:", func(s *Inputs) { s.Map.SentinelMaster = 5 }, []int{4}, 0},
		{"a small node is avoided", "", "a:", func(s *Inputs) { s.Capacity[2] = 300 }, []int{2}, 0},
		{"a large partition is avoided", "", "a:", func(s *Inputs) { s.Partitions[0].Unruled, s.Bytes = 500, 900 }, []int{3}, 0},
		{"one partition needs no rules", "a:", "a:", func(s *Inputs) { s.Owners = s.Owners[:1] }, nil, 0},
		{"an operator's new rule waits for capacity", "", "a:!", func(s *Inputs) { s.Bytes = 1700 }, nil, 1},
		{"growth keeps an operator's rule", "", "a:!", func(s *Inputs) { s.Bytes, s.Map.Layout.Count = 1700, 1 }, []int{0}, 1},
		{"growth drops an automatic rule", "", "a:", func(s *Inputs) { s.Bytes, s.Map.Layout.Count = 1700, 1 }, nil, 1},
		{"a rule blocks healing on a small node", "a:", "a:", func(s *Inputs) { s.Owners[0][2], s.Capacity[4] = 4, 350 }, nil, 1},
	} {
		s := newInputs(t, c.before, numbers{"a:": 500, "b:": 900}, numbers{"a:": 400})
		c.alter(&s)
		placed, shortages := s.Place(parse(t, c.wanted))
		got := partitionsOf(placed)
		if !slices.Equal(got, c.want) || len(shortages) != c.shortages {
			t.Errorf("%s: got the partitions %v with the shortages %v", c.name, got, shortages)
		}
	}
}

func TestPlaceGroup(t *testing.T) {
	apart, _ := ring.NewRules(ring.Rule{Prefix: "a:"}, ring.Rule{Prefix: "b:", Slot: ring.Slots * 7 / 12})
	for _, c := range []struct {
		name      string
		layout    ring.Layout
		bytes     uint64 // of b:, while a: has 100
		want      []int
		shortages int
	}{
		{"new rules", ring.Layout{Count: 6}, 200, []int{0, 0, 0}, 0},
		{"the largest rule stays", ring.Layout{Count: 6, Rules: apart}, 200, []int{3, 3, 3}, 0},
		{"the sum does not fit", ring.Layout{Count: 6, Rules: apart}, 850, []int{0, 3}, 3},
		{"growth keeps it together anyway", ring.Layout{Count: 1}, 850, []int{0, 0, 0}, 3},
	} {
		s := newInputs(t, "a:! b:! c:!", nil, numbers{"a:": 100, "b:": c.bytes})
		s.Map.RuleGroups, s.Map.Layout = group(t, "a: b: c:"), c.layout
		placed, shortages := s.Place(s.Map.Rules)
		if got := partitionsOf(placed); !slices.Equal(got, c.want) || len(shortages) != c.shortages {
			t.Errorf("%s: got the partitions %v with the shortages %v", c.name, got, shortages)
		}
	}
}

func TestEvictingCacheDisplacesNoQueue(t *testing.T) {
	for _, count := range []int{6, 1} { // the second cluster is growing
		s := newInputs(t, "q:", nil, numbers{"q:": 200, "": 1560})
		cache := uint64(1560 / count)
		s.Partitions = slices.Repeat([]Partition{{Unruled: cache, Evictable: cache}}, count)
		if count == 1 {
			s.Map.Layout, s.Map.Resize = ring.Layout{Count: 1}, ring.Resize{From: 1, Partitions: 6}
		}
		if got := choose(s); got != s.Map.Rules {
			t.Errorf("%d partitions: got %v", count, got)
		}
	}
}

func TestRulesGetTheirOwnPartitions(t *testing.T) {
	s := newInputs(t, "", numbers{"a:": 90_000}, nil)
	placed, _ := s.Place(parse(t, "a: b: c: d: e: f:"))
	if got := slices.Sorted(slices.Values(partitionsOf(placed))); !slices.Equal(got, []int{0, 1, 2, 3, 4, 5}) {
		t.Errorf("got the partitions %v", got)
	}
}

func TestForbiddenPrefixGetsNoRule(t *testing.T) {
	s := newInputs(t, "", numbers{"a:": 900, "a:q:": 900, "b:": 900, "c:q:": 900}, nil)
	s.Map.Bans = []ring.Ban{{Prefix: "a:"}, {Prefix: "b:cache:"}, {Prefix: "c:", Nested: true}}
	if got := choose(s); got != parse(t, "a:q:") {
		t.Errorf("got %v", got)
	}
}
