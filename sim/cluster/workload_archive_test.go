package cluster

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestBrokenArchivesAreFound(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*archiving)
		want   []string
	}{
		{"a healthy archive", func(*archiving) {}, nil},
		{"a follower that gets no map", func(a *archiving) { a.config.Maps.Name = "nobody" }, []string{check.ArchivesContinue}},
		{"a lost checkpoint", func(a *archiving) { a.config.Keep, a.cuts = 0, append(a.cuts, 1) }, []string{check.ArchivesRestore}},
		{"an archive that the nodes do not know", func(a *archiving) { a.isRecorded = true }, []string{check.ArchivesSurviveOutages}},
	} {
		r := elasticRun(t, plan.FromMembers, "{at: 1s, kind: change-users, target: 1}")
		r.plan.Work.Restores = 1
		r.plan.Limits.Trailing = 1
		r.build(nil)
		r.startArchive()
		c.change(&r.archiving)
		r.checkArchiveContinues()
		var found []string
		for _, v := range r.violations {
			found = append(found, v.Check)
		}
		if !slices.Equal(slices.Compact(found), c.want) {
			t.Errorf("%s: found %v, want %v", c.name, r.violations, c.want)
		}
	}
}
