package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/network"
)

// linkReportChance is the fraction of runs that end with checkLinkReports.
const linkReportChance = 0.25

// checkLinkReports cuts one link of an idle cluster, in one or both directions. The status subcommand must then name
// exactly that link, and its check must fail.
func (r *run) checkLinkReports() {
	m, chance := r.groupMap(), r.world.Stream("link reports")
	up := slices.DeleteFunc(slices.Clone(r.servers), func(n actors.NodeID) bool {
		_, member := m.Member(ring.NodeID(n))
		return !member || !r.world.Up(n)
	})
	if len(up) < 2 || r.excuses(exempt.SampledDrill, r.plan.Drill != "" || !chance.Chance(linkReportChance)) {
		return
	}
	i := chance.IntN(len(up))
	from, to := up[i], up[(i+1+chance.IntN(len(up)-1))%len(up)]
	want := status.Link{From: uint64(from), To: uint64(to), State: status.LinkOneWay}
	cut := network.Cut{From: []actors.NodeID{from}, To: []actors.NodeID{to}}
	if chance.Chance(0.5) {
		want = status.Link{From: uint64(min(from, to)), To: uint64(max(from, to)), State: status.LinkCut}
		cut = network.Cut{From: []actors.NodeID{from, to}, To: []actors.NodeID{from, to}}
	}
	r.world.Note("cut for the status check: " + want.Describe())
	defer r.network.Add("reported link", cut)()
	r.awaitSilence(cut, 2*r.settings().Raft.ElectionTimeout)

	s := status.Summarize(status.View{Answers: r.collectStatus(up)}.WithMap(m))
	if r.over() {
		return
	}
	silent := slices.DeleteFunc(s.Links, func(l status.Link) bool { return l.State != status.LinkCut && l.State != status.LinkOneWay })
	if !slices.Equal(silent, []status.Link{want}) || s.Sound() {
		r.failf(check.StatusTrue, "%s, but status reports the links %v and the warnings %q", want.Describe(), silent, s.Warnings)
	}
}

// awaitSilence waits until nothing has crossed a cut for some time. Packets that were sent before the cut may arrive seconds
// later, and their receiver then rightly reports that it hears their sender.
func (r *run) awaitSilence(cut network.Cut, silence time.Duration) {
	crossedAt := r.world.Now()
	r.world.Observe(sim.KindsOf(sim.Delivered), func(e *sim.Event) {
		if e.From.Node != e.To.Node && slices.Contains(cut.From, e.From.Node) && slices.Contains(cut.To, e.To.Node) {
			crossedAt = r.world.Now()
		}
	})
	for !r.over() && r.world.Now() < crossedAt+silence {
		r.waitFor(func() bool { return false }, crossedAt+silence-r.world.Now())
	}
}

// collectStatus asks servers for their status, bypassing the network.
func (r *run) collectStatus(servers []actors.NodeID) map[ring.NodeID]wire.NodeStatus {
	answers, over := map[ring.NodeID]wire.NodeStatus{}, false
	defer func() { over = true }()
	r.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if s, is := e.Message.(wire.NodeStatus); is && !over && e.To == (actors.Ref{}) {
			answers[ring.NodeID(e.Node)] = s
		}
	})
	for _, n := range servers {
		r.world.Send(actors.Ref{Node: n, Name: wire.Name}, wire.StatusRequest{})
	}
	if !r.waitFor(func() bool { return len(answers) == len(servers) }, healLimit) {
		r.failf(check.StatusTrue, "only %d of %d status requests were answered within %v", len(answers), len(servers), healLimit)
	}
	return answers
}
