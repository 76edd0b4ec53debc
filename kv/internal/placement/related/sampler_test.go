package related

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func (s *Sampler) observe(keys string) {
	s.Begin()
	for key := range strings.FieldsSeq(keys) {
		s.Touch([]byte(key))
	}
	s.End()
}

func TestCommonPrefix(t *testing.T) {
	long := "q:" + strings.Repeat("x", 120)
	for keys, want := range map[string]string{
		"bull:mail:wait bull:mail:workers":   "bull:mail:",
		"bull:mail:1 bull:mail:1:lock":       "bull:mail:1",
		"bull:mail:1 bull:mail:12":           "bull:mail:",
		"unacked_index unacked":              "unacked",
		"jobs:a jobs:b jobs":                 "jobs",
		"rq:job:1 rq:job:1 rq:queue:default": "rq:",
		"\xff/\xfe1 \xff/\xfe2":              "\xff/",
		long + ":a " + long + ":b":           "q:",
		"queues queue:default":               "",
		"q:a q:a":                            "",
		"q:a q:b other":                      "",
		"q:{a}:1 q:{a}:2":                    "",
	} {
		var s Sampler
		s.observe(keys)
		s.observe(keys)
		got := ""
		for _, rate := range s.Rates(Window) {
			got += rate.Prefix
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", keys, got, want)
		}
	}
}

func TestQueueIsFoundAmongPrefixesThatOccurOnce(t *testing.T) {
	const calls = 200_000
	var s Sampler
	for i := range calls {
		s.observe(fmt.Sprintf("user:%d:name user:%[1]d:mail", i))
		if i%10 == 0 {
			s.observe("q:wait q:active")
		}
		if len(s.counters) > maxCounters {
			t.Fatalf("the sampler has %d counters", len(s.counters))
		}
	}
	rates := s.Rates(time.Minute)
	if len(rates) != 1 || rates[0].Prefix != "q:" || rates[0].Last < calls/12 || rates[0].Last > calls/8 {
		t.Errorf("got %v, want about %d calls of q:", rates, calls/10)
	}
}

func TestRatesCoverTwoWindows(t *testing.T) {
	var s Sampler
	for _, step := range []struct {
		calls int
		at    time.Duration
		want  []Rate
	}{
		{10, Window - 1, nil},
		{0, 5 * time.Second, []Rate{{"q:", 120, 0, Leaves.Set()}}},
		{30, 15 * time.Second, []Rate{{"q:", 180, 120, Leaves.Set()}}},
		{0, 20 * time.Second, nil},
	} {
		for range step.calls {
			s.observe("q:a q:b")
		}
		if got := s.Rates(step.at); !reflect.DeepEqual(got, step.want) {
			t.Errorf("at %v: got %v, want %v", step.at, got, step.want)
		}
	}
}

func TestPlainCommandsAreSampledEvenly(t *testing.T) {
	for _, commands := range []uint64{10, 1000, 100_000} {
		var s Sampler
		for _, key := range []string{"a:cache:1", "a:{tag}", "b:1"} {
			for range commands {
				s.AddPlain([]byte(key))
			}
		}
		s.Rates(time.Minute)
		for _, key := range []string{"a:cache:1", "b:1"} {
			rate, families := s.Plain(key[:2])
			if 2*rate < commands || 2*rate > 3*commands || families != FamilyOf([]byte(key), 2).Set() {
				t.Errorf("%d commands on %s: got %d in the families %b", commands, key, rate, families)
			}
		}
	}
}

func TestLargestReportFitsInAStatus(t *testing.T) {
	const count, bytes = 1 << 34, 1 << 41
	prefix, parts := strings.Repeat("p", ring.MaxPrefixBytes), slices.Repeat([]Part{{1, bytes, bytes}}, familyCount)
	encoded := Report{
		Rates: slices.Repeat([]Rate{{prefix, count, count, math.MaxUint64}}, ring.MaxRules),
		Sizes: slices.Repeat([]Size{{prefix, count, bytes, count, count, math.MaxUint64, parts}}, maxSizes),
	}.Encode()
	if len(encoded) > message.MaxReportBytes || len(DecodeReport(encoded).Sizes) != maxSizes {
		t.Errorf("a report of %d bytes is rejected", len(encoded))
	}
}

func FuzzReport(f *testing.F) {
	f.Add(Report{Rates: []Rate{{"q:", 1, 2, 3}}, Sizes: []Size{{"r", 3, 4, 5, 6, 7, []Part{{8, 9, 10}}}}, Unprefixed: 11}.Encode())
	f.Fuzz(func(t *testing.T, encoded string) {
		r := DecodeReport(encoded)
		if again := DecodeReport(r.Encode()); !reflect.DeepEqual(r, again) {
			t.Errorf("%+v has become %+v", r, again)
		}
	})
}
