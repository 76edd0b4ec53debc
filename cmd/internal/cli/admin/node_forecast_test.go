package admin

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
)

// newZonedCluster returns a cluster whose nodes are in the zones a, a, b and c.
func newZonedCluster(t *testing.T) limitedCluster {
	c := newScriptedCluster(t)
	for i, zone := range "aabc" {
		c.m.Members[i].Zone = string(zone)
	}
	c.reachGoal()
	return limitedCluster{c, 45 << 20}
}

func TestPredictionsAreOnlyNotes(t *testing.T) {
	for asJSON, want := range map[bool]string{false: "NOTE  the cluster would survive", true: `"healing":"too few nodes"`} {
		cluster := newZonedCluster(t)
		cluster.m.Level = store.Level
		var out strings.Builder
		err := statusReport{asJSON: asJSON, check: true}.run(t.Context(), &out, cluster)
		if err != nil || !strings.Contains(out.String(), want) || !strings.Contains(out.String(), "node 4 is alone in zone") {
			t.Errorf("want %q (%v):\n%s", want, err, &out)
		}
	}
}

func TestRemovalThatLeavesTwoZones(t *testing.T) {
	const outage = `the loss of zone "a" would stop 4 of 4 partitions and the directory group`
	for _, test := range []struct {
		flags adminFlags
		says  []string
	}{
		{adminFlags{dryRun: true}, []string{"zones: 2 instead of 3", "data on node 1: grows from 20", "BEFORE  ", "AFTER   " + outage}},
		{adminFlags{dryRun: true, json: true}, []string{`"after":{"zones":2`, `{"zone":"a","nodes":[1,2],"survives":false`}},
		{adminFlags{}, []string{"understudy: after this change, " + outage}},
	} {
		var out strings.Builder
		r := adminRun{test.flags, newZonedCluster(t), &out, &out}
		r.Timeout = time.Second
		err := r.change(t.Context(), directory.Command{Kind: directory.Remove}, []string{"4"})
		for _, want := range test.says {
			if err != nil || !strings.Contains(out.String(), want) {
				t.Errorf("want %q (%v):\n%s", want, err, &out)
			}
		}
	}
}
