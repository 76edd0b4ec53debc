package kv

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyBriefStepsRunWithoutAJob(t *testing.T) {
	first, second := stepID(1, 1), stepID(2, 0)
	step := func(lines ...string) []Op { return stepOps(first, StepID{}, lines...) }
	release, long := stepOps(second, first), "SET a "+strings.Repeat("x", maxBriefBytes)
	for name, test := range map[string]struct {
		before, ops []Op
		job         bool
	}{
		"short writes":              {nil, step("SET a 1", "SET b 2 EX 5", "DEL c"), false},
		"their release":             {step("SET a 1"), release, false},
		"a key expires later":       {[]Op{lineOp("SET b 1 PX 5000")}, step("SET a 1"), false},
		"a key has expired":         {[]Op{lineOp("SET b 1 PX 1")}, step("SET a 1"), true},
		"many writes":               {nil, step(slices.Repeat([]string{"SET a 1"}, maxBriefOps+1)...), true},
		"a long value":              {nil, step(long), true},
		"release of a long value":   {step(long), release, true},
		"an old value is returned":  {nil, step("GETSET a 1"), true},
		"a command on a collection": {nil, step("LREM a 0 x"), true},
		"release of such a command": {step("LREM a 0 x"), release, true},
		"no step":                   {nil, []Op{lineOp("SET a 1")}, true},
	} {
		c := newParticipant(t)
		if test.before != nil {
			c.logAt(roundTime/2, test.before...)
		}
		job := c.store.StartApply(c.stamp+1, Command{Ops: test.ops, Large: true}.AppendTo(nil))
		if (job != nil) != test.job {
			t.Errorf("%s: it runs as a job: %v, want %v", name, job != nil, test.job)
		}
		if job != nil {
			job.Cancel()
		}
	}
}
