package related

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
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
		{0, 5 * time.Second, []Rate{{"q:", 120, 0}}},
		{30, 15 * time.Second, []Rate{{"q:", 180, 120}}},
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

func FuzzReport(f *testing.F) {
	f.Add(Report{Rates: []Rate{{"q:", 1, 2}}, Sizes: []Size{{"r", 3, 4}}}.Encode())
	f.Fuzz(func(t *testing.T, encoded string) {
		r := DecodeReport(encoded)
		if again := DecodeReport(r.Encode()); !reflect.DeepEqual(r, again) {
			t.Errorf("%+v has become %+v", r, again)
		}
	})
}
