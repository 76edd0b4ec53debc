package raft

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
)

var joint = Configuration{Voters: []ID{2, 3, 4}, Outgoing: []ID{1, 2, 3}, Learners: []ID{5}}

func TestConfigurationEncoding(t *testing.T) {
	for _, want := range []Configuration{
		{Voters: []ID{1}},
		joint,
		{Voters: []ID{1, 2, 3}, Learners: []ID{4}, Target: []ID{2, 3, 4}},
		{Voters: []ID{1, 2, 3}, Learners: []ID{1, 4}, Target: []ID{2, 3, 4}},
		{Voters: []ID{2, 3, 4}, Outgoing: []ID{1, 2, 3}, Learners: []ID{1}, Epoch: 1 << 40},
	} {
		got, err := DecodeConfiguration(want.AppendTo(nil))
		if err != nil || !got.Equal(want) {
			t.Errorf("%v became %v, %v", want, got, err)
		}
	}
}

func TestInvalidConfigurations(t *testing.T) {
	for name, c := range map[string]Configuration{
		"no voters":             {Learners: []ID{1}},
		"ID zero votes":         {Voters: []ID{0, 1}},
		"twice":                 {Voters: []ID{1, 1}},
		"not sorted":            {Voters: []ID{2, 1}},
		"voter and learner":     {Voters: []ID{1, 2}, Learners: []ID{2}},
		"unknown as target":     {Voters: []ID{1, 2}, Target: []ID{1, 2, 3}},
		"staying and learner":   {Voters: []ID{1, 2}, Learners: []ID{2, 3}, Target: []ID{2, 3}},
		"joint and on the way":  {Voters: []ID{1}, Outgoing: []ID{2}, Target: []ID{1, 2}},
		"more than the members": {Voters: slices.Repeat([]ID{1}, maxMembers+1)},
	} {
		if err := c.Validate(); err == nil {
			t.Errorf("%s: %v is valid", name, c)
		}
		if got, err := DecodeConfiguration(c.AppendTo(nil)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: decoded as %v, %v", name, got, err)
		}
	}
}

// sampleHistory returns the configurations of a log in which entries 3, 5 and 9 changed the members.
func sampleHistory() *configurationLog {
	h := &configurationLog{base: voters(1, 2, 3)}
	h.append(3, Configuration{Voters: []ID{1, 2, 3}, Learners: []ID{4}, Target: []ID{2, 3, 4}})
	h.append(5, Configuration{Voters: []ID{2, 3, 4}, Outgoing: []ID{1, 2, 3}})
	h.append(9, voters(2, 3, 4))
	return h
}

func voters(list ...ID) Configuration { return Configuration{Voters: list} }

func TestConfigurationAtIndex(t *testing.T) {
	h := sampleHistory()
	want := map[Index]string{
		0: "{1 2 3}", 2: "{1 2 3}", 3: "{1 2 3 | learners 4 | to 2 3 4}", 4: "{1 2 3 | learners 4 | to 2 3 4}",
		5: "{2 3 4 | from 1 2 3}", 8: "{2 3 4 | from 1 2 3}", 9: "{2 3 4}", 100: "{2 3 4}",
	}
	for i, c := range want {
		if got := h.at(i).String(); got != c {
			t.Errorf("at %d: %s; want %s", i, got, c)
		}
	}
	if got := h.from(4); len(got) != 3 || !got[0].Equal(h.at(4)) || !got[2].Equal(h.latest()) {
		t.Errorf("from 4 on: %v", got)
	}
}

func TestTruncateConfigurations(t *testing.T) {
	h := sampleHistory()
	h.truncate(10)
	for from, want := range map[Index]string{9: "{2 3 4 | from 1 2 3}", 6: "{2 3 4 | from 1 2 3}"} {
		h.truncate(from)
		if h.latest().String() != want || h.lastChange() != 5 {
			t.Errorf("without %d: %v since %d", from, h.latest(), h.lastChange())
		}
	}
	h.truncate(1)
	if h.latest().String() != "{1 2 3}" || h.lastChange() != 0 {
		t.Errorf("without anything: %v since %d", h.latest(), h.lastChange())
	}
}

// Compaction at any index keeps the configurations after that index.
func TestSnapshotKeepsConfiguration(t *testing.T) {
	for _, at := range []Index{2, 3, 4, 5, 8, 9, 12} {
		h, whole := sampleHistory(), sampleHistory()
		h.compact(at, whole.at(at))
		if !h.at(at).Equal(whole.at(at)) || !slices.EqualFunc(h.from(at), whole.from(at), Configuration.Equal) {
			t.Errorf("a snapshot at %d made it %v", at, h)
		}
	}
}

func TestNextConfigurationOverlaps(t *testing.T) {
	mustPanic(t, "the configuration was {1 2 3}; it becomes {3 4 5}", func() {
		h := &configurationLog{base: voters(1, 2, 3)}
		h.append(1, voters(3, 4, 5))
	})
	mustPanic(t, "the configuration was", func() { sampleHistory().append(9, voters(2, 3, 4)) })
	h := &configurationLog{} // a replica that does not know its group accepts any configuration
	h.append(7, voters(3, 4, 5))
}

// subsets calls yield with every subset of list.
func subsets(list []ID, yield func(map[ID]bool)) {
	for bits := range 1 << len(list) {
		set := map[ID]bool{}
		for i, id := range list {
			if bits>>i&1 == 1 {
				set[id] = true
			}
		}
		yield(set)
	}
}

// canBothDecide reports, by brute force, whether a quorum of a and a quorum of b can be disjoint.
func canBothDecide(a, b Configuration) (both bool) {
	all := slices.Concat(a.Members(), b.Members())
	slices.Sort(all)
	subsets(slices.Compact(all), func(set map[ID]bool) {
		both = both || (hasQuorum(a, func(id ID) bool { return set[id] }) &&
			hasQuorum(b, func(id ID) bool { return !set[id] }))
	})
	return both
}

func drawConfiguration(random *rand.Rand) Configuration {
	c := Configuration{Voters: drawMembers(random, 1+random.IntN(5))}
	if random.IntN(2) == 0 {
		c.Outgoing = drawMembers(random, 1+random.IntN(5))
	}
	return c
}

func drawMembers(random *rand.Rand, n int) (list []ID) {
	for _, i := range random.Perm(6)[:n] {
		list = append(list, ID(i+1))
	}
	slices.Sort(list)
	return list
}

func TestQuorumsOverlap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var overlapping int
	for range 5000 {
		a, b := drawConfiguration(random), drawConfiguration(random)
		if !quorumsOverlap(a, b) {
			continue
		}
		overlapping++
		if canBothDecide(a, b) {
			t.Fatalf("%v and %v overlap, and each can decide without the other", a, b)
		}
	}
	if overlapping == 0 {
		t.Error("none overlapped")
	}
}

// Without joint configurations, quorumsOverlap is exact: if it returns false, there are disjoint quorums.
func TestQuorumsDoNotOverlap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		a := Configuration{Voters: drawMembers(random, 1+random.IntN(5))}
		b := Configuration{Voters: drawMembers(random, 1+random.IntN(5))}
		if quorumsOverlap(a, b) == canBothDecide(a, b) {
			t.Fatalf("%v and %v: overlap is %v", a, b, quorumsOverlap(a, b))
		}
	}
}

// A joint quorum needs a majority of both the old and the new voters. Learners do not count.
func TestJointQuorum(t *testing.T) {
	c := Configuration{Voters: []ID{3, 4, 5}, Outgoing: []ID{1, 2, 3}, Learners: []ID{6, 7}}
	for want, sets := range map[bool][][]ID{
		false: {{3, 4, 5}, {1, 2, 3}, {1, 2, 4, 6, 7}, {1, 4, 5, 6, 7}},
		true:  {{1, 3, 4}, {1, 2, 4, 5}},
	} {
		for _, set := range sets {
			in := func(id ID) bool { return slices.Contains(set, id) }
			n := quorumValue(c, func(id ID) int {
				if in(id) {
					return 7
				}
				return 1
			})
			if got := hasQuorum(c, in); got != want || (n == 7) != want {
				t.Errorf("%v in %v: agreed is %v, reached %d", set, c, got, n)
			}
		}
	}
}
