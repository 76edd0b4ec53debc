package jobs

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

func TestHistories(t *testing.T) {
	seconds := func(from, to time.Duration) driver.Period {
		return driver.Period{From: from * time.Second, To: to * time.Second}
	}
	down := func(node string, from, to time.Duration) driver.Fault {
		return driver.Fault{Period: seconds(from, to), Effect: driver.Down, Node: node}
	}
	twice := job{deliveries: []delivery{{Period: seconds(20, 21)}, {Period: seconds(30, 31)}}}
	late := job{absences: []driver.Period{seconds(20, 36)}}
	veryLate := job{absences: []driver.Period{seconds(20, 55)}}
	lossy := driver.Fault{Period: seconds(0, 60), Effect: driver.Unbounded, Exemption: exempt.LossyNetwork}
	for name, test := range map[string]struct {
		job     job
		faults  []driver.Fault
		planned bool
		want    string
	}{
		"received once":                 {job: job{deliveries: twice.deliveries[:1], queuedAt: 20 * time.Second}},
		"received and queued":           {job: job{deliveries: twice.deliveries[:1], queuedAt: time.Minute}, want: check.JobsNotRepeated},
		"repeated at a crash":           {job: twice, faults: []driver.Fault{down("a", 21, 23)}},
		"repeated before a crash":       {job: twice, faults: []driver.Fault{down("a", 25, 33)}, want: check.JobsNotRepeated},
		"repeated in planned work":      {job: twice, faults: []driver.Fault{down("a", 21, 23)}, planned: true, want: check.JobsNotRepeated},
		"repeated in a long absence":    {job: twice, faults: []driver.Fault{down("a", 1, 99)}, want: check.JobsNotRepeated},
		"repeated on a lossy network":   {job: twice, faults: []driver.Fault{lossy}, want: check.JobsNotRepeated},
		"late after another fault":      {job: veryLate, faults: []driver.Fault{down("a", 26, 27)}, want: check.JobsKept},
		"in time after another fault":   {job: veryLate, faults: []driver.Fault{down("a", 26, 40)}},
		"late after a majority returns": {job: veryLate, faults: []driver.Fault{down("a", 19, 99), down("b", 19, 22)}, want: check.JobsKept},
		"returned in time":              {job: job{absences: []driver.Period{seconds(20, 34)}}},
		"late with a majority":          {job: late, faults: []driver.Fault{down("a", 19, 99)}, want: check.JobsKept},
		"late without a majority":       {job: late, faults: []driver.Fault{down("a", 19, 99), down("b", 19, 99)}},
	} {
		h, got := history{pushed: []*job{&test.job}}, ""
		for _, v := range h.check(driver.Faults{Tolerated: 1, List: test.faults}, driver.Conditions{Planned: test.planned}) {
			got += v.Check
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestUnansweredPopsExcuseOnlyWhatTheyCanTake(t *testing.T) {
	lost := func(queue string, count int, second time.Duration) lostPop {
		return lostPop{pop{queues: []string{queue}, count: count}, driver.Period{From: second * time.Second, To: second * time.Second}}
	}
	// Two jobs of queue a vanish after 20 seconds.
	for name, test := range map[string]struct {
		pops    []lostPop
		until   time.Duration
		tooLong bool
	}{
		"taken again":          {[]lostPop{lost("a", 2, 30)}, 44 * time.Second, false},
		"taken twice more":     {[]lostPop{lost("a", 2, 40), lost("a", 2, 30)}, 54 * time.Second, false},
		"late after the pop":   {[]lostPop{lost("a", 2, 30)}, 46 * time.Second, true},
		"pop after the limit":  {[]lostPop{lost("a", 2, 36)}, 44 * time.Second, true},
		"pop of another queue": {[]lostPop{lost("b", 2, 30)}, 44 * time.Second, true},
		"pop of one job":       {[]lostPop{lost("a", 1, 30)}, 44 * time.Second, true},
	} {
		j := &job{queue: "a", absences: []driver.Period{{From: 20 * time.Second, To: test.until}}}
		h := history{pushed: []*job{j, j}, unanswered: test.pops}
		if got := h.check(driver.Faults{}, driver.Conditions{}); (len(got) > 0) != test.tooLong {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestOnlySlowWritesExcuseALateReturn(t *testing.T) {
	// A job vanishes after 20 seconds.
	for name, test := range map[string]struct {
		began, ended, until time.Duration // in seconds
		tooLong             bool
	}{
		"behind a slow write":        {began: 25, ended: 45, until: 59},
		"late after a slow write":    {began: 25, ended: 45, until: 61, tooLong: true},
		"beside a quicker write":     {began: 25, ended: 39, until: 44, tooLong: true},
		"slow write before the pop":  {began: 1, ended: 19, until: 36, tooLong: true},
		"slow write after the limit": {began: 36, ended: 56, until: 59, tooLong: true},
	} {
		h := history{pushed: []*job{{absences: []driver.Period{{From: 20 * time.Second, To: test.until * time.Second}}}}}
		h.noteWrite(driver.Result{Outcome: driver.Succeeded, Began: test.began * time.Second, Ended: test.ended * time.Second})
		if got := h.check(driver.Faults{}, driver.Conditions{}); (len(got) > 0) != test.tooLong {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
