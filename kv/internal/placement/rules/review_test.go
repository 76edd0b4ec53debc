package rules

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/ring"
)

// An application has keys of 300 bytes, and calls per second. A call lists its keys. A key whose name ends with $ is a string.
type application struct{ keys, calls numbers }

// inputs describes a cluster without limits that has sampled the application.
func (a application) inputs(t *testing.T, rules string) Inputs {
	const keyBytes, seconds = 300, 4
	s := newInputs(t, rules, nil, nil)
	clear(s.Capacity)
	var sampler related.Sampler
	for window := range time.Duration(2) {
		for _, call := range sortedKeys(a.calls) {
			for range seconds * a.calls[call] {
				sampler.Begin()
				for key := range strings.FieldsSeq(call) {
					sampler.Touch([]byte(key))
				}
				sampler.End()
			}
		}
		s.Rates = sampler.Rates((window + 1) * seconds * time.Second)
	}
	for _, count := range a.keys {
		s.Bytes += count * keyBytes
	}
	for _, prefix := range append(s.Candidates(ring.Rules{}), sortedKeys(s.Sizes)...) {
		var size related.Size
		size.Plain, size.PlainFamilies = sampler.Plain(prefix)
		for key, count := range a.keys {
			if !strings.HasPrefix(key, prefix) {
				continue
			}
			part := related.Part{Family: related.FamilyOf([]byte(key), len(prefix)), Collections: count * keyBytes}
			if strings.HasSuffix(key, "$") {
				part.Strings, part.Collections = part.Collections, 0
			}
			size.Add(related.Size{Keys: count, Bytes: count * keyBytes, Parts: []related.Part{part}})
			if related.IsStray(key, len(prefix)) {
				size.Strays += count
			}
		}
		s.Sizes[prefix] = size
	}
	return s
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// watch observes the same inputs for some time, and returns the rules that follow.
func (r *Review) watch(s Inputs, d time.Duration) ring.Rules {
	for end := r.now + d; r.now < end; {
		r.Observe(s, r.now+related.Window)
	}
	chosen, _ := s.Choose(s.Candidates(s.Map.Rules.Without(r.Doubts)), r.Drops(s))
	return chosen
}

const (
	login = "app:session:1 app:user:1:sessions"
	job   = "app:bull:q:wait app:bull:q:17 app:bull:q:17:lock"
)

func TestRuleMustSaveMoreThanItCosts(t *testing.T) {
	cache, hashes, backlog := numbers{"app:cache:1$": 40_000}, numbers{"app:cache:1": 40_000}, numbers{"app:bull:q:17": 1_000_000}
	for _, c := range []struct {
		name        string
		keys, calls numbers
		added       string // to a cluster without rules
		old, kept   string // a rule in force, and what becomes of it
	}{
		{"logins over an idle cache", cache, numbers{login: 3}, "", "app:", ""},
		{"many logins over a cache", cache, numbers{login: 300}, "", "app:", ""},
		{"an operator's rule", cache, numbers{login: 3}, "", "app:!", "app:!"},
		{"a queue beside them", cache, numbers{login: 3, job: 5}, "app:bull:q:", "app:", "app:bull:q:"},
		{"a queue does not pay for a cache", cache, numbers{job: 5000}, "app:bull:q:", "app:", "app:bull:q:"},
		{"logins do not capture a backlog", backlog, numbers{login: 20, job: 20}, "app:bull:q:", "app:", "app:bull:q:"},
		{"nor a busy queue", numbers{"app:session:1$": 100}, numbers{login: 5, job: 100}, "app:bull:q:", "app:", "app:bull:q:"},
		{"nothing is used", cache, nil, "", "app:", "app:"},
		{"only the cache is used", cache, numbers{"app:cache:1": 100}, "", "app:", ""},
		{"idle hashes may be a backlog", hashes, numbers{login: 3}, "", "app:", "app:"},
		{"hashes that are read are not", hashes, numbers{login: 50, "app:cache:1": 100}, "", "app:", ""},
		{"calls invalidate the cache", cache, numbers{"app:cache:1 app:user:1": 20, "app:cache:1": 400}, "", "app:", ""},
		{"a small hot cache", numbers{"app:cache:1$": 100}, numbers{login: 30, "app:cache:1": 9000}, "", "app:", ""},
		{"one busy user", numbers{"user:1": 2, "user:12": 11_000}, numbers{"user:1 user:1:cart": 400}, "", "user:1", ""},

		{"BullMQ with a backlog", backlog, numbers{job: 10}, "app:bull:q:", "app:bull:q:", "app:bull:q:"},
		{"BullMQ with waiting workers", backlog, numbers{job: 200, "app:bull:q:marker": 200}, "app:bull:q:", "app:bull:q:", "app:bull:q:"},
		{"a paused backlog with a dashboard", backlog, numbers{job: 2, "app:bull:q:wait": 20}, "", "app:bull:q:", "app:bull:q:"},
		{"queues that were joined", backlog, numbers{job: 200, "app:bull:q:marker": 200}, "app:bull:q:", "app:bull:", "app:bull:"},
		{"RQ", numbers{"rq:job:1": 50_000, "rq:results:1": 50_000}, numbers{"rq:job:1 rq:queue:a": 40, "rq:job:1": 120}, "rq:", "rq:", "rq:"},
		{"Sidekiq", numbers{"queue:a": 3}, numbers{"queue:a queue:b": 2, "queue:a": 400}, "queue:", "queue:", "queue:"},
		{"Celery", numbers{"unacked": 1, "unacked_index": 1}, numbers{"unacked unacked_index": 2}, "unacked", "unacked", "unacked"},
		{"jobs in strings", numbers{"q:job:1$": 100_000}, numbers{"q:job:1 q:wait": 10}, "q:", "q:", "q:"},
		{"jobs that plain commands read", numbers{"q:job:1$": 100_000}, numbers{"q:wait q:active": 150, "q:job:1": 300}, "q:", "q:", "q:"},
	} {
		a := application{c.keys, c.calls}
		for _, step := range [][2]string{{"", c.added}, {c.added, c.added}, {c.old, c.kept}, {c.kept, c.kept}} {
			if got := new(Review).watch(a.inputs(t, step[0]), time.Minute); got != parse(t, step[1]) {
				t.Errorf("%s: %q became %v, want %q", c.name, step[0], got, step[1])
			}
		}
	}
}

func TestRuleFollowsAChangeOfTraffic(t *testing.T) {
	const enqueue, first, second = "arq:job:1 arq:queue", "bull:a:wait bull:a:1", "bull:b:wait bull:b:1"
	arq, working := numbers{"arq:job:1$": 20_000, "arq:result:1$": 50_000, "arq:queue": 1}, numbers{enqueue + " arq:result:1": 50}
	payloads, both := numbers{"bull:a:1:data$": 20_000, "bull:b:1:data$": 20_000}, numbers{first: 50, second: 50}
	for _, c := range []struct {
		name, rule          string
		keys, before, after numbers
		stays               bool
	}{
		{"idle arq workers poll", "arq:", arq, working, numbers{"arq:queue": 60}, true},
		{"idle BullMQ workers poll", "bull:a:", numbers{"bull:a:1": 50_000}, both, numbers{"bull:a:marker": 200}, true},
		{"idle RQ workers poll", "rq:", numbers{"rq:job:1": 50_000, "rq:queue:a": 1}, nil, numbers{"rq:queue:a": 200}, true},
		{"strings in leaves are read", "c:", numbers{"c:1$": 50_000}, nil, numbers{"c:1": 200}, false},
		{"hashes in leaves are read heavily", "c:", numbers{"c:1": 50_000}, nil, numbers{"c:1": 2000}, false},
		{"only producers run", "arq:", arq, working, numbers{enqueue: 60, "arq:job:1": 60}, true},
		{"producers look for results", "arq:", arq, working, numbers{enqueue: 60, "arq:job:1": 60, "arq:result:1": 60}, true},
		{"results become a cache", "arq:", arq, working, numbers{enqueue: 60, "arq:result:1": 600}, false},
		{"joined queues have strings", "bull:", payloads, both, both, true},
		{"a joined queue pauses", "bull:", payloads, both, numbers{first: 50}, true},
		{"joined queues capture a cache", "bull:", numbers{"bull:cache:1$": 50_000}, both, both, false},
		{"two users are not queues", "u:", numbers{"u:3:a$": 50_000}, nil, numbers{"u:1:a u:1:b": 50, "u:2:a u:2:b": 50}, false},
		{"calls once used a log", "q:", numbers{"q:job:1$": 50_000}, numbers{"q:wait q:log:1": 5}, numbers{"q:wait q:active": 150}, true},
	} {
		var r Review
		r.watch(application{c.keys, c.before}.inputs(t, c.rule), related.Window)
		s := application{c.keys, c.after}.inputs(t, c.rule)
		r.watch(s, time.Minute)
		if drops := r.Drops(s); (len(drops) == 0) != c.stays {
			t.Errorf("%s: got the drops %v", c.name, drops)
		}
	}
}

func TestPipelinedQueuesWithStringsAreJoined(t *testing.T) {
	a := application{numbers{"q:a:1$": 20_000, "q:b:1$": 20_000}, numbers{"q:a:wait q:a:1": 50, "q:b:wait q:b:1": 50}}
	s := a.inputs(t, "q:a: q:b:")
	s.Settled, s.Spanning, s.Sizes["q:"] = true, s.Rates, a.inputs(t, "q:").Sizes["q:"]
	if got := choose(s); got != parse(t, "q:") {
		t.Errorf("got %v", got)
	}
}

func TestOnlyLastingTrafficOrAFillingNodeRemovesARule(t *testing.T) {
	keys := numbers{"q:job:1$": 100_000}
	with := func(calls numbers) Inputs { return application{keys, calls}.inputs(t, "q:") }
	running, paused, read := with(numbers{"q:job:1 q:wait": 20}), with(numbers{"q:wait q:paused": 3}), with(numbers{"q:job:1": 400})
	var r Review
	r.watch(running, time.Minute)
	for range 20 {
		if r.watch(paused, time.Minute).Len() == 0 || r.watch(read, 20*time.Second).Len() == 0 {
			t.Fatalf("the paused queue has lost its rule after %v", r.now)
		}
	}
	read.Capacity[1] = read.Bytes * 3 / 2
	if got := r.watch(read, 0); got.Len() > 0 {
		t.Errorf("%v stays although it is filling a node", got)
	}
}

func TestUnusedRuleLeavesAfterADay(t *testing.T) {
	s := application{numbers{"idle:1": 1}, numbers{"polled:a polled:b": 1}}.inputs(t, "empty: idle: own:! polled:")
	var r Review
	if got := r.watch(s, 23*time.Hour); got != s.Map.Rules {
		t.Errorf("after 23 hours: got %v", got)
	}
	if got := r.watch(s, 2*time.Hour); got != parse(t, "idle: own:! polled:") {
		t.Errorf("after 25 hours: got %v", got)
	}
}

func TestUnusedRuleIsDisplaced(t *testing.T) {
	var all string
	for i := range ring.MaxRules {
		all += fmt.Sprintf("q%d: ", i)
	}
	s := newInputs(t, all, numbers{"a:": MinCalls + 1, "b:": MinCalls}, nil)
	s.Sizes["q7:"] = related.Size{}
	if got := choose(s); got != parse(t, strings.Replace(all, "q7:", "a:", 1)) {
		t.Errorf("got %v", got)
	}
}

func TestBusyRulesAreParted(t *testing.T) {
	for _, c := range []struct {
		name  string
		alter func(*Inputs)
		want  []int
	}{
		{"the smaller rules move", func(*Inputs) {}, []int{3, 0, 2, 0}},
		{"a busy leader is avoided", func(s *Inputs) { s.Partitions[3].Calls = 600 }, []int{2, 0, 5, 0}},
		{"a failing node is avoided", func(s *Inputs) { s.Map.Members[4].Down = true }, []int{1, 0, 5, 0}},
		{"a small node is avoided", func(s *Inputs) { s.Capacity[5] = 10 }, []int{1, 0, 5, 0}},
		{"a group stays", func(s *Inputs) { s.Map.RuleGroups = group(t, "a: c:") }, []int{0, 3, 0, 0}},
		{"balancing is off", func(s *Inputs) { s.Map.Balance.Mode = 0 }, []int{0, 0, 0, 0}},
		{"the load is light", func(s *Inputs) { s.BusyCalls = 1000 }, []int{0, 0, 0, 0}},
		{"a client is scanning", func(s *Inputs) { s.Scanned = true }, []int{0, 0, 0, 0}},
		{"all leaders are busy", func(s *Inputs) {
			for i := range s.Partitions {
				s.Partitions[i].Calls = 15_000
			}
		}, []int{0, 0, 0, 0}},
	} {
		s := newInputs(t, "a: b: c: idle:", numbers{"a:": 9000, "b:": 9000, "c:": 9000}, numbers{"a:": 10, "b:": 30, "c:": 20})
		s.Map.Balance.Mode = ring.BalanceOn
		c.alter(&s)
		var r Review
		r.watch(s, 30*time.Second)
		s.Map.Layout.Rules, _ = r.Part(s)
		if got := partitionsOf(s.Map.Layout.Rules); !slices.Equal(got, c.want) {
			t.Errorf("%s: got the partitions %v, want %v", c.name, got, c.want)
		}
		if _, moved := r.Part(s); len(moved) > 0 {
			t.Errorf("%s: %q move afterwards", c.name, moved)
		}
	}
}

func TestShiftingLoadPartsNoRules(t *testing.T) {
	var r Review
	for i := range 100 {
		s := newInputs(t, "a: b: c:", numbers{"a:": 9000, []string{"b:", "c:"}[i%2]: 9000}, nil)
		s.Map.Balance.Mode = ring.BalanceOn
		r.watch(s, 12*time.Second)
		if _, moved := r.Part(s); len(moved) > 0 {
			t.Fatalf("%q move after %v", moved, r.now)
		}
	}
}

func TestPartedRuleWithoutCapacityReturnsAndCoolsDown(t *testing.T) {
	s := newInputs(t, "a:! b:!", numbers{"a:": 9000, "b:": 9000}, nil)
	s.Map.Balance.Mode = ring.BalanceOn
	var r Review
	r.watch(s, time.Minute)
	parted, first := r.Part(s)
	stuck := s
	stuck.Map.Resize, stuck.LacksCapacity = ring.Resize{Partitions: 6, From: 6, Epoch: 1, Rules: parted}, true
	r.watch(stuck, time.Second)
	if placed, _ := stuck.Place(s.Map.Rules); placed != s.Map.Layout.Rules {
		t.Errorf("the paused change has the goal %v", partitionsOf(placed))
	}
	if _, next := r.Part(s); slices.Equal(first, next) {
		t.Errorf("%q moves again", next)
	}
}
