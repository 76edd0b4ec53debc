package cluster

import (
	"time"

	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// decisions reports to the checks what controllers learn and decide, and the events that concern feature levels.
type decisions struct {
	*monitor
	controller *check.Controller
	levels     *check.Levels
	counts     *check.Counts
	command    directory.Command // the last command that the directory group has committed
}

// controllerTimes are fractions of the production defaults, so that a lot happens in a short run.
var controllerTimes = func() controller.Config {
	c := controller.Default()
	c.Interval, c.Debounce, c.Stable, c.MoveTimeout, c.Backoff = c.Interval/2, c.Debounce/6, c.Stable/5, c.MoveTimeout/15, c.Backoff/90
	return c
}()

// expectedTimes are the same fractions of the documented times. They are not computed from the defaults, so the
// checks notice a default that has changed.
var expectedTimes = check.ControllerTimes{
	Down: 2 * time.Second / 2, Round: 2 * time.Second / 2, Stable: 10 * time.Second / 5,
	Retry: time.Minute / 5, MasterRetry: 5 * time.Second / 5,
}

func (o *monitor) watchDecisions() *decisions {
	d := &decisions{monitor: o, controller: check.NewController(o.directory, o.detector, expectedTimes), levels: check.NewLevels(o.directory)}
	d.counts = check.NewCounts(o.directory)
	o.world.Observe(sim.KindsOf(sim.Sent), d.sent)
	o.world.Observe(sim.KindsOf(sim.Spawned, sim.Received), d.received)
	o.world.Observe(sim.KindsOf(sim.Shown), d.shown)
	return d
}

func (d *decisions) sent(e *sim.Event) {
	n, byController := check.Node(e.Node), e.From.Name == controller.Name
	switch m := e.Message.(type) {
	case raft.Message:
		d.levels.TakesPart(n)
	case wire.NodeStatus:
		d.levels.Supports(n, m.Level)
		d.diskReports[e.Node] = diskReport{e.At, m.SyncStalls}
	case wire.StatusRequest:
		if byController {
			d.controller.Asked(n, m.ID)
		}
	case message.TransferRequest:
		if byController {
			d.controller.TransferRequested(n, groupOf(e.To.Name), m.To)
		}
	case message.Request:
		switch g, isPeer := message.GroupOf(e.To.Name); {
		case g == wire.DirectoryGroup && byController:
			c, _ := directory.DecodeCommand(m.Body) // an invalid command has no steps
			d.controller.StepsProposed(n, c.Steps)
			if newest := d.directory.Map(); c.Steps.Epoch == newest.Epoch && c.Steps.Level > newest.Level {
				d.levels.RiseProposed(c.Steps.Level, d.controller.Serving(n)...)
			}
		case isPeer && g != wire.DirectoryGroup && e.Node.IsClient():
			d.levels.RequestSent(check.Group(g), m.Body, m.Wait != nil)
		}
	}
}

func (d *decisions) received(e *sim.Event) {
	if e.To.Name != controller.Name {
		return
	}
	n := check.Node(e.Node)
	if e.Kind == sim.Spawned {
		d.controller.Started(n)
	}
	switch m := e.Message.(type) {
	case wire.NodeStatus:
		d.controller.Answered(n, m)
	case ring.Map:
		d.controller.MapReceived(n, m)
	case controller.Liveness:
		d.controller.LivenessChanged(n, check.Node(m.Node), m.Silent)
	}
}

func (d *decisions) shown(e *sim.Event) {
	switch m := e.Message.(type) {
	case MapChange:
		d.controller.MapChanged(m.Before, m.After, d.command)
		d.levels.MapChanged(m.Before, m.After)
		d.counts.MapChanged(m.Before, m.After, d.command)
	case Applied:
		switch g := check.Group(m.Group); {
		case int(m.Entry.Index) <= d.consensus.Committed(g):
		case g == check.DirectoryGroup:
			d.command, _ = directory.DecodeCommand(m.Entry.Data)
		case d.newest[g] != nil:
			d.levels.EntryCommitted(g, m.Entry, d.newest[g].Summary().Level)
		}
	}
}
