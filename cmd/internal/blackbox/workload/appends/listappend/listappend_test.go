package listappend

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func add(key string, element int) Op     { return Op{Key: key, Append: element} }
func see(key string, elements ...int) Op { return Op{Key: key, Read: elements} }

func during(began, ended time.Duration, ops ...Op) Transaction {
	return Transaction{Began: began, Ended: ended, Ops: ops}
}

// anytime returns a transaction that overlaps all others in time.
func anytime(ops ...Op) Transaction { return during(0, 100, ops...) }

func with(outcome Outcome, t Transaction) Transaction {
	t.Outcome = outcome
	return t
}

func behind(t Transaction) Transaction {
	t.Follows = true
	return t
}

func byKey(history ...Transaction) []Transaction {
	for i := range history {
		history[i].ByKey = true
	}
	return history
}

func TestHistories(t *testing.T) {
	type history = []Transaction
	for _, test := range []struct {
		name    string
		history history
		check   string // empty if the history is correct
		reasons string // the kinds of edges in the cycle, in alphabetical order
	}{
		{name: "serial", history: history{during(1, 2, add("x", 1), see("x", 1)), during(3, 4, add("x", 2)), during(5, 6, see("x", 1, 2))}},
		{name: "unknown append never seen", history: history{with(Unknown, during(1, 2, add("x", 1))), during(3, 4, see("x"))}},
		{
			name:    "unknown append takes effect late",
			history: history{with(Unknown, during(1, 2, add("x", 1))), behind(during(1, 3, add("x", 2))), during(5, 6, see("x", 2, 1))},
		},
		{name: "lost append", history: history{during(1, 2, add("x", 1)), during(3, 4, see("x"))}, check: AppendsKept},
		{
			name:    "split brain",
			history: history{anytime(add("x", 1)), anytime(add("x", 2)), anytime(see("x", 1)), anytime(see("x", 2))},
			check:   AppendsKept,
		},
		{name: "wrong length", history: history{anytime(Op{Key: "x", Append: 1, Length: 2}), anytime(see("x", 1))}, check: AppendsKept},
		{name: "duplicate", history: history{anytime(add("x", 1)), anytime(see("x", 1, 1))}, check: AppendsOnce},
		{name: "element of another key", history: history{anytime(add("y", 1)), anytime(see("x", 1))}, check: AppendsOnce},
		{name: "aborted read", history: history{with(Aborted, anytime(add("x", 1))), anytime(see("x", 1))}, check: AppendsOnce},
		{name: "own append missing", history: history{anytime(add("x", 1), see("x"))}, check: TransactionsAtomic},
		{name: "own future", history: history{anytime(see("x", 1), add("x", 1))}, check: TransactionsAtomic},
		{
			name:    "lost update",
			history: history{anytime(see("x"), add("x", 1)), anytime(see("x"), add("x", 2)), anytime(see("x", 1, 2))},
			check:   TransactionsAtomic,
		},
		{
			name:    "write cycle",
			history: history{anytime(add("x", 1), add("y", 2)), anytime(add("x", 3), add("y", 4)), anytime(see("x", 1, 3), see("y", 4, 2))},
			check:   NoCycles, reasons: "write-write, write-write",
		},
		{
			name:    "intermediate read",
			history: history{anytime(add("x", 1), add("x", 2)), anytime(see("x", 1))},
			check:   NoCycles, reasons: "read-write, write-read",
		},
		{
			name:    "half of an unknown transaction",
			history: history{with(Unknown, anytime(add("x", 1), add("y", 2))), anytime(see("x", 1), see("y"))},
			check:   NoCycles, reasons: "read-write, write-read",
		},
		{
			name:    "write skew",
			history: history{anytime(see("x"), add("y", 1)), anytime(see("y"), add("x", 2))},
			check:   NoCycles, reasons: "read-write, read-write",
		},
		{
			name:    "stale read",
			history: history{during(1, 2, add("x", 1)), during(3, 4, see("x")), during(5, 6, see("x", 1))},
			check:   NoCycles, reasons: "read-write, real time",
		},
		{
			name:    "pipeline in order by key",
			history: byKey(anytime(add("x", 1)), behind(anytime(add("y", 2))), anytime(see("x"), see("y", 2))),
		},
		{
			name:    "pipeline out of order by key",
			history: byKey(anytime(add("x", 1)), behind(anytime(add("y", 2))), behind(anytime(see("x")))),
			check:   NoCycles, reasons: "connection order, read-write",
		},
		{
			name:    "pipeline out of order",
			history: history{anytime(add("x", 1)), behind(anytime(add("y", 2))), anytime(see("x"), see("y", 2))},
			check:   NoCycles, reasons: "connection order, read-write, write-read",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			violations := Check(test.history)
			if len(violations) == 0 {
				if test.check != "" {
					t.Fatalf("no violation, want %s", test.check)
				}
				return
			}
			if violations[0].Check != test.check {
				t.Fatalf("got %v, want %q", violations[0], test.check)
			}
			if test.reasons != "" {
				_, listed, _ := strings.Cut(violations[0].Text, "[")
				listed, _, _ = strings.Cut(listed, "]")
				if got := strings.Join(slices.Sorted(strings.SplitSeq(listed, ", ")), ", "); got != test.reasons {
					t.Errorf("the cycle has the edges %s, want %s", got, test.reasons)
				}
			}
		})
	}
}

// TestAgreesWithSearch compares the check with a search for a serial order, on small histories of which about half
// are damaged.
func TestAgreesWithSearch(t *testing.T) {
	if testing.Short() {
		t.Skip("searches for a serial order in 20,000 histories")
	}
	verdicts := map[bool]int{}
	for seed := range uint64(20_000) {
		history := randomHistory(rand.New(rand.NewPCG(seed, 0)))
		want := serializable(history, make([]bool, len(history)), map[string][]int{})
		if violations := Check(history); (len(violations) == 0) != want {
			t.Fatalf("seed %d: the search says %v, but the check reports %v for\n%v", seed, want, violations, history)
		}
		verdicts[want]++
	}
	if min(verdicts[true], verdicts[false]) < 2000 {
		t.Errorf("too few histories of one kind: %v", verdicts)
	}
}

// randomHistory runs transactions one after another, and then may shorten a read or move a transaction in time. A last
// transaction reads both keys.
func randomHistory(r *rand.Rand) (history []Transaction) {
	state, element := map[string][]int{}, 0
	for i := range 2 + r.IntN(4) {
		at := time.Duration(100 + 10*i)
		t := during(at-time.Duration(r.IntN(25)), at+1+time.Duration(r.IntN(25)))
		t.Outcome, t.Follows = []Outcome{Committed, Committed, Committed, Unknown, Aborted}[r.IntN(5)], r.IntN(4) == 0
		applied := t.Outcome == Committed || (t.Outcome == Unknown && r.IntN(2) == 0)
		for range 1 + r.IntN(3) {
			key := []string{"x", "y"}[r.IntN(2)]
			if t.Outcome == Committed && r.IntN(2) == 0 {
				t.Ops = append(t.Ops, see(key, slices.Clone(state[key])...))
				continue
			}
			element++
			t.Ops = append(t.Ops, add(key, element))
			if applied {
				state[key] = append(state[key], element)
			}
		}
		history = append(history, t)
	}
	history = append(history, during(1000, 1001, see("x", state["x"]...), see("y", state["y"]...)))
	for range r.IntN(4) {
		t := &history[r.IntN(len(history))]
		op := &t.Ops[r.IntN(len(t.Ops))]
		switch {
		case op.Append == 0:
			op.Read = slices.Clone(state[op.Key][:r.IntN(len(state[op.Key])+1)])
		case t.Began < 1000:
			shift := time.Duration(r.IntN(60) - 30)
			t.Began, t.Ended = t.Began+shift, t.Ended+shift
		}
	}
	return history
}

// serializable tries every order of the transactions that are not yet placed. It may leave out unknown transactions.
func serializable(history []Transaction, placed []bool, state map[string][]int) bool {
	complete := true
	for i, t := range history {
		if placed[i] || t.Outcome == Aborted {
			continue
		}
		complete = complete && t.Outcome == Unknown
		after, possible := apply(t, state)
		if !possible || mustWait(history, placed, i) {
			continue
		}
		placed[i] = true
		found := serializable(history, placed, after)
		placed[i] = false
		if found {
			return true
		}
	}
	return complete
}

// mustWait reports whether a committed transaction that precedes transaction i is not placed yet.
func mustWait(history []Transaction, placed []bool, i int) bool {
	first := i // of its pipeline
	for first > 0 && history[first].Follows {
		first--
	}
	for j, other := range history {
		precedes := other.Ended < history[i].Began || (first <= j && j < i)
		if precedes && other.Outcome == Committed && !placed[j] {
			return true
		}
	}
	return false
}

func apply(t Transaction, before map[string][]int) (after map[string][]int, possible bool) {
	after = maps.Clone(before)
	for _, op := range t.Ops {
		if op.Append != 0 {
			after[op.Key] = append(slices.Clip(after[op.Key]), op.Append)
		} else if !slices.Equal(op.Read, after[op.Key]) {
			return nil, false
		}
	}
	return after, true
}
