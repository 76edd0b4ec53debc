package cluster

import (
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// decisions show the checks what controllers are told and decide, and what concerns feature levels.
type decisions struct {
	*monitor
	controller *check.Controller
	levels     *check.Levels
	command    directory.Command // that the directory has committed last
}

func (o *monitor) watchDecisions() *decisions {
	t := controllerTimes
	times := check.ControllerTimes{
		Down: 2 * t.Interval, Debounce: t.Debounce, Stable: t.Stable, Round: 2 * t.Interval, Retry: 6 * t.Stable, Move: t.MoveTimeout,
	}
	d := &decisions{monitor: o, controller: check.NewController(o.directory, o.detector, times), levels: check.NewLevels(o.directory)}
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
			c, _ := directory.DecodeCommand(m.Body) // what is none has no steps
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
	case controller.Liveness:
		d.controller.LivenessChanged(n, check.Node(m.Node), m.Silent)
	}
}

func (d *decisions) shown(e *sim.Event) {
	switch m := e.Message.(type) {
	case MapChange:
		d.controller.MapChanged(m.Before, m.After, d.command)
		d.levels.MapChanged(m.Before, m.After)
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
