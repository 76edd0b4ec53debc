package rules

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/related"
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

// newSurvey describes six nodes that hold 1,000 bytes each, and six partitions with three replicas. The rules are in force
// in partition 0. The size of the empty prefix stands for all other keys.
func newSurvey(t *testing.T, rules string, calls, sizes numbers) Survey {
	s := Survey{Sizes: map[string]related.Size{}, Capacity: map[ring.NodeID]uint64{}}
	s.Map.Rules = parse(t, rules)
	s.Map.Layout = ring.Layout{Count: 6, Rules: s.Map.Rules}
	for id := range ring.NodeID(6) {
		s.Map.Members = append(s.Map.Members, ring.Member{ID: id + 1})
		s.Owners = append(s.Owners, []ring.NodeID{id + 1, (id+1)%6 + 1, (id+2)%6 + 1})
		s.Capacity[id+1] = 1000
	}
	for rule := range s.Map.Rules.All() {
		s.Sizes[rule.Prefix] = related.Size{}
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
		{"a full cache has room for a small queue", "", numbers{"a:": 900}, numbers{"a:": 10, "": 1900}, "a:"},
	} {
		s := newSurvey(t, c.before, c.calls, c.sizes)
		got, _ := s.Choose(s.Candidates())
		if got != parse(t, c.want) {
			t.Errorf("%s: got %v, want %q", c.name, got, c.want)
		}
		s.Map.Rules = got
		s.Map.Layout.Rules, _ = s.Place(got)
		if again, _ := s.Choose(s.Candidates()); again != got {
			t.Errorf("%s: %v is followed by %v", c.name, got, again)
		}
	}
}

func TestQueuesThatShareAConnectionGetOneRule(t *testing.T) {
	for settled, want := range map[bool]string{false: "q:a: q:b: r:", true: "q: r:"} {
		s := newSurvey(t, "q:a: q:b: r:", numbers{"q:a:": 900, "q:b:": 900, "r:": 900}, numbers{"q:": 0})
		s.Spanning, s.Settled = s.Rates, settled
		if got, _ := s.Choose(s.Candidates()); got != parse(t, want) {
			t.Errorf("settled %v: got %v, want %q", settled, got, want)
		}
	}
}

func TestBurstOrUnknownSizeGetsNoRule(t *testing.T) {
	s := newSurvey(t, "", numbers{"burst:": 9000, "unknown:": 900}, nil)
	s.Rates[0].Before = 0
	delete(s.Sizes, "unknown:")
	if got, _ := s.Choose(s.Candidates()); got.Len() > 0 {
		t.Errorf("got %v", got)
	}
}

func TestOnlyAMuchBusierPrefixDisplacesARule(t *testing.T) {
	var all string
	for i := range ring.MaxRules {
		all += fmt.Sprintf("q%d: ", i)
	}
	for calls, want := range map[uint64]bool{displacingFactor*MinCalls - 1: false, displacingFactor * MinCalls: true} {
		s := newSurvey(t, all, numbers{"new:": calls, "q9:": 10}, nil)
		got, _ := s.Choose(s.Candidates())
		_, added := got.Find("new:")
		if _, kept := got.Find("q9:"); added != want || !kept {
			t.Errorf("%d calls: got %v", calls, got)
		}
	}
}

func TestPlace(t *testing.T) {
	for _, c := range []struct {
		name, before, wanted string
		alter                func(*Survey)
		want                 []int // the partitions, in the order of the prefixes
		shortages            int
	}{
		{"busy rules share no node", "", "a: b:", func(*Survey) {}, []int{3, 0}, 0},
		{"a rule keeps its partition", "a:", "a: b:", func(*Survey) {}, []int{0, 3}, 0},
		{"the master leads the first rule", "", "a:", func(s *Survey) { s.Map.SentinelMaster = 5 }, []int{4}, 0},
		{"a small node is avoided", "", "a:", func(s *Survey) { s.Capacity[2] = 300 }, []int{2}, 0},
		{"one partition needs no rules", "a:", "a:", func(s *Survey) { s.Owners = s.Owners[:1] }, nil, 0},
		{"an operator's new rule waits for room", "", "a:!", func(s *Survey) { s.Bytes = 1700 }, nil, 1},
		{"growth keeps an operator's rule", "", "a:!", func(s *Survey) { s.Bytes, s.Map.Layout.Count = 1700, 1 }, []int{0}, 1},
		{"growth drops an automatic rule", "", "a:", func(s *Survey) { s.Bytes, s.Map.Layout.Count = 1700, 1 }, nil, 1},
		{"a rule blocks healing on a small node", "a:", "a:", func(s *Survey) { s.Owners[0][2], s.Capacity[4] = 4, 350 }, nil, 1},
	} {
		s := newSurvey(t, c.before, numbers{"a:": 500, "b:": 900}, numbers{"a:": 400})
		c.alter(&s)
		placed, shortages := s.Place(parse(t, c.wanted))
		var got []int
		for rule := range placed.All() {
			got = append(got, ring.Partition(rule.Slot, 6))
		}
		if !slices.Equal(got, c.want) || len(shortages) != c.shortages {
			t.Errorf("%s: got the partitions %v with the shortages %v", c.name, got, shortages)
		}
	}
}
