package admin

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

func TestHeal(t *testing.T) {
	for _, c := range []struct {
		node   string
		level  uint64
		forced bool
		says   string
	}{
		{"4", store.FidelityLevel, true, "some moves will wait for free memory"},
		{"3", store.FidelityLevel, false, "node 3 is working"},
		{"9", store.FidelityLevel, false, "has no node 9"},
		{"4", store.FidelityLevel - 1, false, "needs feature level 18"},
	} {
		cluster := limitedCluster{newScriptedCluster(t), 34 << 20}
		cluster.m.Level, cluster.silent = c.level, []ring.NodeID{4}
		cluster.m.Members[3].Down, cluster.m.Members[3].Downtime = true, cluster.m.Settings.Grace
		var out strings.Builder
		r := adminRun{cluster: cluster, out: &out, errs: &out}
		r.Timeout = time.Second
		err := r.change(t.Context(), directory.Command{Kind: directory.Heal}, []string{c.node})
		if err != nil {
			out.WriteString(err.Error())
		}
		if (err == nil) != c.forced || cluster.m.Members[3].ForceHeal != c.forced || !strings.Contains(out.String(), c.says) {
			t.Errorf("%+v: the members are %+v\n%s", c, cluster.m.Members, &out)
		}
	}
}
