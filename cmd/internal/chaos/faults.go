package chaos

import (
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/plan"
)

// An injector injects a fault into a node. It returns the function that lifts the fault, or nil if the fault does not
// apply. Each kind of fault has the same meaning as in sim/cluster.
type injector func(r *run, f *Fault, n *node) (lift func())

var injectors = map[plan.FaultKind]injector{
	plan.Crash:            (*run).crash,
	plan.Stop:             (*run).stop,
	plan.Pause:            (*run).pause,
	plan.Stall:            (*run).stall,
	plan.SlowNode:         (*run).slowNode,
	plan.CrashClient:      (*run).crashClient,
	plan.CloseClient:      (*run).crashClient,
	plan.Isolate:          (*run).isolate,
	plan.Split:            (*run).split,
	plan.CutLink:          (*run).cutLink,
	plan.CutPair:          (*run).cutPair,
	plan.CutClient:        (*run).cutClient,
	plan.Swizzle:          (*run).swizzle,
	plan.Clog:             (*run).clog,
	plan.ClogLink:         (*run).clogLink,
	plan.ExhaustFiles:     (*run).exhaustFiles,
	plan.FailAppend:       (*run).failAppend,
	plan.Corrupt:          (*run).corrupt,
	plan.CorruptSnapshot:  (*run).corrupt,
	plan.RotSnapshot:      (*run).rotSnapshot,
	plan.Misdirect:        (*run).corrupt,
	plan.LoseLog:          (*run).corrupt,
	plan.LoseSnapshot:     (*run).corrupt,
	plan.Wipe:             (*run).wipe,
	plan.StaleDisk:        (*run).staleDisk,
	plan.Join:             (*run).join,
	plan.Drain:            (*run).drain,
	plan.Remove:           (*run).remove,
	plan.Keep:             (*run).keep,
	plan.Replace:          (*run).replace,
	plan.LoseNode:         (*run).loseNode,
	plan.LoseVolume:       (*run).loseVolume,
	plan.ChangeFactor:     (*run).changeFactor,
	plan.ChangePartitions: (*run).changePartitions,
	plan.ChangeUsers:      (*run).changeUsers,
	plan.Lead:             (*run).lead,
	plan.Avoid:            (*run).avoid,
	plan.RollBack:         (*run).rollBack,
}

// inject injects one fault of the plan, and records its outcome.
func (r *run) inject(s plan.Strike) {
	f := &Fault{Strike: s, Outcome: NoTarget, From: r.now(), Until: r.now()}
	r.faults = append(r.faults, f)
	if r.whyNot(s.Kind) != "" {
		f.Outcome = Unsupported
		return
	}
	for _, n := range r.targets(s) {
		f.Node, f.Subject = n.id, n.String()
		lift := injectors[s.Kind](r, f, n)
		if lift == nil {
			continue
		}
		f.Outcome = Injected
		r.logf("inject %v", f)
		r.liftAfter(s.For, func() {
			f.Until = r.now()
			lift()
		})
		return
	}
	f.Node, f.Subject = 0, ""
}

// targets returns the nodes on which a fault is tried, in order. If the plan's target is down, or another fault
// controls it, the next node takes its place. Membership changes and client faults do not skip such nodes.
func (r *run) targets(s plan.Strike) (candidates []*node) {
	members := r.members()
	if len(members) == 0 {
		return nil
	}
	id := ring.NodeID(s.Target.Node)
	if s.Target.Master {
		id = r.view.Map.SentinelMaster
	}
	if id == 0 {
		id = r.leaders[s.Target.Group()]
	}
	first := position(members, id)
	for _, n := range slices.Concat(members[first:], members[:first]) {
		if (n.process != nil && !n.held) || s.Kind.Family() == plan.Growth || s.Kind.OfClient() {
			candidates = append(candidates, n)
		}
	}
	if s.Kind.TriesAllServers() {
		return candidates
	}
	return candidates[:min(len(candidates), 1)]
}

// position returns the index of a node among the members. An ID that no member has is taken modulo their number.
func position(members []*node, id ring.NodeID) int {
	if i := slices.IndexFunc(members, func(n *node) bool { return n.id == id }); i >= 0 {
		return i
	}
	return int(max(id, 1)-1) % len(members)
}

// liftAfter lifts a fault after d, or earlier when everything is healed.
func (r *run) liftAfter(d time.Duration, lift func()) {
	lifted := false
	once := func() {
		if !lifted {
			lifted = true
			lift()
		}
	}
	r.lifts = append(r.lifts, once)
	r.after(d, once)
}

// hold keeps other faults away from the process of a node. The returned function releases the node, and starts it if
// it is down.
func (r *run) hold(n *node) (release func()) {
	n.held = true
	return func() {
		n.held = false
		r.start(n)
	}
}

func (r *run) crash(_ *Fault, n *node) func() {
	r.kill(n)
	return r.hold(n)
}

// stop shuts a node down gracefully, and kills it when the grace period is over.
func (r *run) stop(f *Fault, n *node) func() {
	p, release := n.process, r.hold(n)
	kill := func() {
		if n.process == p {
			r.kill(n)
		}
	}
	r.terminate(n)
	r.after(f.Grace, kill)
	return func() {
		kill()
		release()
	}
}

func (r *run) pause(_ *Fault, n *node) func() {
	p, release := n.process, r.hold(n)
	p.signal(syscall.SIGSTOP)
	return func() {
		p.signal(syscall.SIGCONT)
		release()
	}
}

// stall isolates a node, and pauses it for the first half of that time.
func (r *run) stall(f *Fault, n *node) func() {
	r.liftAfter(f.For/2, r.pause(f, n))
	return r.isolate(f, n)
}

// A slow node runs for slowSlice in each slowPeriod.
const (
	slowSlice  = time.Millisecond
	slowPeriod = 100 * time.Millisecond
)

// slowNode throttles a process by pausing it repeatedly.
func (r *run) slowNode(f *Fault, n *node) func() {
	p, resume := n.process, r.pause(f, n)
	over := false
	var slice func()
	slice = func() {
		if over {
			return
		}
		p.signal(syscall.SIGCONT)
		time.Sleep(slowSlice)
		p.signal(syscall.SIGSTOP)
		r.after(slowPeriod-slowSlice, slice)
	}
	r.after(slowPeriod, slice)
	return func() {
		over = true
		resume()
	}
}

// crashClient closes the connections of a client, which is all that nodes see of its exit.
func (r *run) crashClient(f *Fault, _ *node) func() {
	if !r.network.disconnect(f.Target.Client) {
		return nil
	}
	f.Node, f.Subject = 0, f.Target.String()
	return func() {}
}

// linksOf selects the links between a node and all other nodes.
func linksOf(id ring.NodeID) func(link) bool {
	return func(l link) bool { return l.from == id || l.to == id }
}

func (r *run) isolate(f *Fault, n *node) func() {
	toNodes, clients := linksOf(n.id), f.Clients
	if clients {
		f.Subject += ", also from clients"
	}
	return r.network.cut(func(l link) bool { return toNodes(l) || (clients && l.machine == n.machine) })
}

func (r *run) split(f *Fault, _ *node) func() {
	sides := map[ring.NodeID]int{}
	for i, side := range f.Sides {
		for _, id := range side {
			sides[ring.NodeID(id)] = i + 1
		}
	}
	separates := func(l link) bool { return sides[l.from] != 0 && sides[l.to] != 0 && sides[l.from] != sides[l.to] }
	for _, a := range r.members() {
		if slices.ContainsFunc(r.members(), func(b *node) bool { return separates(link{from: a.id, to: b.id}) }) {
			f.Node, f.Subject = 0, fmt.Sprint("into ", f.Sides)
			return r.network.cut(separates)
		}
	}
	return nil
}

// otherEnd returns the ID of the node at the other end of the link that a fault hits, or zero if n is the only member.
func (r *run) otherEnd(f *Fault, n *node) ring.NodeID {
	members := r.members()
	if len(members) < 2 {
		return 0
	}
	i := position(members, ring.NodeID(f.To))
	if members[i] == n {
		i = (i + 1) % len(members)
	}
	f.Subject = fmt.Sprintf("%v to %v", n, members[i])
	f.To = int(members[i].id)
	return members[i].id
}

func (r *run) cutLink(f *Fault, n *node) func() {
	hit := link{from: n.id, to: r.otherEnd(f, n)}
	if hit.to == 0 {
		return nil
	}
	return r.network.cut(func(l link) bool { return l == hit })
}

func (r *run) cutPair(f *Fault, n *node) func() {
	hit := link{from: n.id, to: r.otherEnd(f, n)}
	if hit.to == 0 {
		return nil
	}
	return r.network.cut(func(l link) bool { return l == hit || l == link{from: hit.to, to: hit.from} })
}

func (r *run) cutClient(f *Fault, _ *node) func() {
	members := r.members()
	n := members[position(members, ring.NodeID(f.To))]
	f.Node, f.Subject = n.id, fmt.Sprintf("%v to %v", f.Target, n)
	hit := link{client: f.Target.Client, machine: n.machine}
	return r.network.cut(func(l link) bool { return l == hit })
}

// swizzle isolates nodes one after another in the first half of the fault, and reconnects them in another order.
func (r *run) swizzle(f *Fault, _ *node) func() {
	cuts, heals := f.Sides[0], f.Sides[1]
	step := f.For / time.Duration(2*len(cuts))
	over := false
	for i, id := range cuts {
		from := time.Duration(i) * step
		until := f.For/2 + time.Duration(slices.Index(heals, id)+1)*step
		r.after(from, func() {
			if !over {
				r.liftAfter(until-from, r.network.cut(linksOf(ring.NodeID(id))))
			}
		})
	}
	f.Node, f.Subject = 0, fmt.Sprint("nodes ", cuts)
	return func() { over = true }
}

func (r *run) clog(_ *Fault, n *node) func() {
	id := n.id
	return r.network.clog(func(l link) bool { return l.to == id })
}

func (r *run) clogLink(f *Fault, n *node) func() {
	hit := link{from: n.id, to: r.otherEnd(f, n)}
	if hit.to == 0 {
		return nil
	}
	return r.network.clog(func(l link) bool { return l == hit })
}
