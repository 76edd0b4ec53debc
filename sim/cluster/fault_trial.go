package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A trial is an operator who upgrades a cluster with --hold-level.
type trial struct {
	run    *run
	chance *sim.Stream
	old    uint64 // the feature level of the earlier release
	stage  trialStage
	holds  map[actors.NodeID]bool // servers that get --hold-level whenever they run the new release
}

type trialStage uint8

const (
	beforeTrial trialStage = iota // all servers run the earlier release, including those that join
	onTrial
	afterTrial
)

// Timing of a trial.
const (
	trialStep = 400 * time.Millisecond // the longest pause between the restarts of two servers
	trialStay = 4 * time.Second        // the longest time for which all servers stay on the new release
)

// tryUpgrade puts a new cluster on an earlier release, and upgrades and downgrades it until the fault is lifted. The
// target holds the level, and other servers may too.
func (r *run) tryUpgrade(s *plan.Strike, n actors.NodeID) func() {
	if r.trial != nil || r.plan.Elastic.Start == plan.FromStatic || r.newestMap().Level > store.FirstLevel {
		return nil
	}
	t := &trial{run: r, chance: r.plan.Seed.Stream("trial", s.Pick), old: store.Level - 1, holds: map[actors.NodeID]bool{n: true}}
	if t.chance.Chance(0.5) {
		t.old = oldestRelease + s.Pick%(store.Level-oldestRelease)
	}
	r.trial = t
	for _, server := range r.servers {
		r.install(server, t.old)
	}
	t.begin()
	return t.end
}

// begin waits until the cluster has the level of the earlier release, because the first level cannot be held.
func (t *trial) begin() {
	switch {
	case t.stage != beforeTrial:
	case t.run.newestMap().Level < t.old:
		t.run.world.After(settlePoll, t.begin)
	default:
		t.stage = onTrial
		for _, n := range t.run.servers {
			t.holds[n] = t.holds[n] || t.chance.Chance(0.5)
		}
		t.upgradeAll()
	}
}

func (t *trial) upgradeAll() {
	t.roll(t.run.servers, 0, func() { t.run.world.After(t.chance.Between(trialStay/2, trialStay), t.goBack) })
}

// goBack downgrades some servers or all, and then tries the upgrade again.
func (t *trial) goBack() {
	servers := t.run.servers
	if t.chance.Chance(0.5) {
		servers = servers[t.chance.IntN(len(servers)):]
	}
	t.roll(servers, t.old, t.upgradeAll)
}

// roll installs a release on one server after the other, for as long as the trial lasts.
func (t *trial) roll(servers []actors.NodeID, release uint64, done func()) {
	switch {
	case t.stage != onTrial:
	case len(servers) == 0:
		done()
	default:
		t.installIfOther(servers[0], release)
		t.run.world.After(t.chance.Between(0, trialStep), func() { t.roll(servers[1:], release, done) })
	}
}

func (t *trial) installIfOther(n actors.NodeID, release uint64) {
	if t.run.monitor.releases[n] == release {
		return
	}
	t.run.world.Note(fmt.Sprintf("node %v gets %s", n, t.describe(n, release)))
	t.run.install(n, release)
}

func (t *trial) describe(n actors.NodeID, release uint64) string {
	switch {
	case release != 0:
		return fmt.Sprintf("the release of feature level %d", release)
	case t.holds[n]:
		return "the new release with --hold-level"
	}
	return "the new release"
}

// end keeps the new release. The operator either finishes the upgrade, or restarts the servers without the option.
func (t *trial) end() {
	t.stage = afterTrial
	finishes := t.chance.Chance(0.5)
	for _, n := range slices.Concat(t.run.servers, t.run.fleet.retired) { // the volume of a retired server may return
		if t.holds[n] && !finishes {
			t.holds[n] = false
			t.run.install(n, 0)
		}
		t.installIfOther(n, 0)
	}
	if finishes {
		t.finish()
	}
}

// finish does what 'understudy upgrade --finish' does, until the level has risen.
func (t *trial) finish() {
	m, again := t.run.newestMap(), func() { t.run.world.After(commandPause, t.finish) }
	isNotReady := func(member ring.Member) bool {
		n := actors.NodeID(member.ID)
		return !slices.Contains(t.run.servers, n) || !t.run.world.Up(n) || t.run.monitor.releases[n] != 0
	}
	switch {
	case m.Level == store.Level:
	case m.Level == store.FirstLevel || slices.ContainsFunc(m.Members, isNotReady):
		again()
	default:
		t.run.world.Note("the operator finishes the upgrade")
		raise := directory.Command{Kind: directory.Reconcile, Steps: directory.Steps{Epoch: m.Epoch, Level: store.Level}}
		t.run.monitor.decisions.levels.Finished(m.Epoch)
		startOver := func() bool { // the epoch may be outdated, so the same command is not repeated
			again()
			return false
		}
		t.run.command(raise, startOver, func(ring.Map, *directory.Refusal) { again() })
	}
}

// starts chooses the release of a server that starts, and reports whether the server holds the level.
func (t *trial) starts(n actors.NodeID) (holds bool) {
	if t.stage == beforeTrial {
		t.run.monitor.releases[n] = t.old
	}
	holds = t.holds[n] && t.run.monitor.releases[n] == 0
	t.run.monitor.decisions.levels.Holds(check.Node(n), holds)
	return holds
}
