package cluster

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

const mirrorsScenario = `name: mirrors
claim: Mirrors follow the store.
duration: 1s
cluster: {nodes: 1, partitions: 2, replication: 1}
workload: {clients: 2, keys: 4, pause: 20ms, reads: 0.2, mirrors: 0.5}
network: {latency: 1ms}
disk: {sync: 1ms}
`

func TestMirrorChecksCanFail(t *testing.T) {
	scenario, err := plan.ParseScenario("mirrors.yaml", []byte(mirrorsScenario))
	if err != nil {
		t.Fatal(err)
	}
	closeUnasked := func(r *run, m *mirror) { r.world.Send(m.client.router, router.CloseMirror{Mirror: m.Mirror}) }
	for _, test := range []struct {
		want string
		harm func(*run, *mirror) // is called often, with each open mirror
	}{
		{"", func(*run, *mirror) {}},
		{check.MirrorsContinue, closeUnasked},
		{check.MirrorsAnswer, closeUnasked},
		{check.MirrorsConverge, func(_ *run, m *mirror) { m.view.Values["stray"] = "" }},
		{check.MirrorsAreFree, func(r *run, m *mirror) {
			ops := []store.Op{{Kind: store.Delete, Key: r.keyIn(0)}, {Kind: store.Delete, Key: r.keyIn(1)}}
			r.world.Send(m.client.router, router.Submit{Calls: []*router.Call{{Ops: ops, Done: func(*router.Call) {}}}})
		}},
	} {
		r := newRun(plan.Draw(scenario, 1))
		r.build(nil)
		r.start()
		r.world.Run(r.plan.Duration)
		var harm func()
		harm = func() {
			for _, m := range r.allMirrors() {
				if m.stage == mirrorOpen {
					test.harm(r, m)
				}
			}
			r.world.After(50*time.Millisecond, harm)
		}
		harm()
		r.checkMirrorsHealed()
		r.checkMirrorsIdle()
		r.world.Close()
		if !r.hasFailed(test.want) && (test.want != "" || len(r.violations) > 0) {
			t.Errorf("found %v, want %q", r.violations, test.want)
		}
	}
}
