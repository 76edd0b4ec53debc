package blackbox

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/listappend"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
)

// slots is the state of the workload of cluster connections. Its clients behave like cluster libraries. They append to lists
// as in appends.go, where a redirected append counts as refused. The other checks are in slots_check.go.
type slots struct {
	tags       []*appends // the keys of each share a hash tag
	redirected bool
}

// A slotLibrary has a connection to each node that it has used, and its own map of the slots.
type slotLibrary struct {
	*slots
	*client // draws the choices, and has no connection
	clients map[string]*client
	masters slotMap
}

var slotMapCommands = []string{"SLOTS", "SHARDS", "NODES"}

func runSlots(w *workload) {
	s := &slots{}
	for range 3 {
		a, tag := &appends{}, w.rand.IntN(1000)*3+len(s.tags)
		for i := range 2 {
			a.active = append(a.active, a.newKey(fmt.Sprintf("%s:{%d}%d", w.name, tag, i), w.rand.IntN(2) == 0))
		}
		s.tags = append(s.tags, a)
	}
	for range 2 {
		w.spawn(options{}, func(c *client) {
			l := &slotLibrary{slots: s, client: c, clients: map[string]*client{}}
			for c.pause() {
				l.operate()
			}
			for _, address := range slices.Sorted(maps.Keys(l.clients)) {
				l.clients[address].disconnect()
			}
		})
	}
	w.join()
	w.spawn(options{}, s.checkAll)
	w.join()
}

// connectionTo returns the library's client for an address. Each of its connections becomes a cluster connection in some way.
func (l *slotLibrary) connectionTo(address string) *client {
	if l.clients[address] == nil {
		l.clients[address] = l.newClient(options{address: func() string { return address }, setup: func() []command {
			return []command{pick(l.rand, []command{read("CLUSTER", pick(l.rand, slotMapCommands)), read("CLIENT", "CAPA", "redirect")})}
		}})
		l.clients[address].trickles = true // only on a cluster connection can a read finish before an earlier write
	}
	return l.clients[address]
}

func keyOfTag(a *appends) string { return a.active[0].name }

// operate sends a group of commands to the master of their slot or to any node, and follows one redirect.
func (l *slotLibrary) operate() {
	a, address := pick(l.rand, l.tags), pick(l.rand, l.nodes()).Address
	if l.masters == nil || l.rand.IntN(8) == 0 {
		if masters := readSlotMap(l.connectionTo(address), pick(l.rand, slotMapCommands)); masters != nil {
			l.masters = masters
		}
	}
	if master := l.masters.masterOf(keyOfTag(a)); master != "" && l.rand.IntN(2) == 0 {
		address = master
	}
	c := l.connectionTo(address)
	switch l.rand.IntN(8) {
	case 0:
		l.crossSlots(c)
	case 1, 2, 3:
		l.interleave(c)
	case 4:
		l.avoidRedirect(c, a)
	default:
		if next := l.send(c, a); next != "" {
			l.masters = nil
			l.send(l.connectionTo(next), a)
		}
	}
}

func drawSlotStep(c *client, a *appends) appendStep {
	step := a.drawRead(c)
	if c.rand.IntN(3) > 0 {
		step = a.drawAppend(c)
	}
	step.command = step.mayFail()
	return step
}

// send runs commands on one slot in some way. It returns the address to which they were redirected, if any.
func (l *slotLibrary) send(c *client, a *appends) (next string) {
	w, steps := c.drawWay(), make([]appendStep, 1+c.rand.IntN(3))
	for i := range steps {
		steps[i] = drawSlotStep(c, a)
	}
	results := c.send(w, commandsOf(steps)...)
	if w.atomic() {
		a.record(c, string(w), steps, results)
	} else {
		a.recordEach(c, string(w), steps, results)
	}
	for i, r := range results {
		next = l.redirectIn(c, steps[i].command, r)
	}
	return next
}

// redirectIn returns the address in a redirect, or the empty string. No other error is allowed for the command.
func (s *slots) redirectIn(c *client, one command, r result) string {
	if r.outcome != Rejected {
		return ""
	}
	address, problem := parseRedirect(string(r.Text), int(ring.Slot([]byte(firstKey(one)))), c.connectedTo)
	if problem != "" {
		c.failf(RedirectsCorrect, "%s returned %s, %s", one, show(r.Value), problem)
	}
	s.redirected = true
	return address
}

// interleave sends a pipeline on all slots, which keeps its order only within each slot. A node leads few of
// the slots, so some commands follow ASKING. They are forwarded, and later commands may finish before them.
func (l *slotLibrary) interleave(c *client) {
	var steps []appendStep
	tags := map[int]*appends{} // by the index of a step
	for range 2 + c.rand.IntN(7) {
		if c.rand.IntN(3) == 0 {
			steps = append(steps, appendStep{command: read("ASKING")})
		}
		a := pick(c.rand, l.tags)
		tags[len(steps)] = a
		steps = append(steps, drawSlotStep(c, a))
	}
	results := c.send(pipelined, commandsOf(steps)...)
	for _, a := range l.tags {
		var ownSteps []appendStep
		var ownResults []result
		for i, r := range results {
			if tags[i] == a {
				l.redirectIn(c, steps[i].command, r)
				ownSteps, ownResults = append(ownSteps, steps[i]), append(ownResults, r)
			}
		}
		a.recordEach(c, "pipeline", ownSteps, ownResults)
	}
}

// avoidRedirect sends a command that any node must run: a read after READONLY, or anything after ASKING.
func (l *slotLibrary) avoidRedirect(c *client, a *appends) {
	step := a.drawRead(c)
	commands := []command{read("READONLY"), step.mayFail(), read("READWRITE")}
	if c.rand.IntN(2) == 0 {
		step = drawSlotStep(c, a)
		commands = []command{read("ASKING"), step.command}
	}
	results := c.pipeline(commands...)
	if results[0].ok() && results[1].outcome == Rejected {
		c.failf(RedirectsCorrect, "%s returned %s after %s", step.command, show(results[1].Value), commands[0])
	}
	a.record(c, "plain", []appendStep{step}, results[1:2])
}

// crossSlots uses two slots in one command or transaction, which must fail.
func (l *slotLibrary) crossSlots(c *client) {
	first, second := l.tags[0], l.tags[1]
	keys := []string{keyOfTag(first), keyOfTag(second)}
	if ring.Slot([]byte(keys[0])) == ring.Slot([]byte(keys[1])) {
		return
	}
	if c.rand.IntN(2) == 0 {
		one := pick(c.rand, []command{write("DEL", keys), read("MGET", keys), write("EVAL", "return 1", 2, keys), write("BLPOP", keys, 1)})
		if r := c.do(one.mayFail()); r.ok() || (r.outcome == Rejected && errorCode(r.Value) != "CROSSSLOT") {
			c.failf(RedirectsCorrect, "%s returned %s on a cluster connection", one, show(r.Value))
		}
		return
	}
	steps := []appendStep{drawSlotStep(c, first), drawSlotStep(c, second)}
	results := c.send(transaction, commandsOf(steps)...)
	if code := errorCode(results[0].Value); results[0].ok() || (results[0].outcome == Rejected && code != "CROSSSLOT" && code != "MOVED") {
		c.failf(RedirectsCorrect, "a transaction on two slots returned %s on a cluster connection", show(results[0].Value))
	}
	first.record(c, "transaction", steps[:1], results[:1])
	second.record(c, "transaction", steps[1:], results[1:])
}

// readSlotMap asks for the map with CLUSTER and a subcommand. It returns nil if that fails.
func readSlotMap(c *client, subcommand string) slotMap {
	r := c.do(read("CLUSTER", subcommand))
	if !r.ok() {
		return nil
	}
	m := parseSlotMap(subcommand, r.Value)
	if problem := m.problem(); problem != "" {
		c.failf(SlotsCovered, "CLUSTER %s at %s %s: %v", subcommand, c.connectedTo, problem, m)
		return nil
	}
	return m
}

// checkAll checks the appends, and waits until the nodes of the healed cluster agree on the masters.
func (s *slots) checkAll(c *client) {
	var keys []string
	for _, a := range s.tags {
		a.readAll(c)
		c.fail(listappend.Check(a.history)...)
		keys = append(keys, keyOfTag(a))
	}
	var violations []check.Violation
	c.eventually(func() bool {
		c.sleep(surveyPause)
		violations = checkSlotViews(surveySlots(c, keys), keys, c.now())
		return violations == nil
	})
	c.fail(violations...)
	c.require(s.redirected || len(c.nodes()) == 1, "no command was redirected")
}

// surveySlots asks each running node for its maps, and where it sends commands on some keys.
func surveySlots(surveyor *client, keys []string) (views []slotView) {
	for _, node := range surveyor.nodes() {
		master := surveyor.newClient(options{steady: true, address: func() string { return node.Address }})
		replica := surveyor.newClient(options{steady: true, address: func() string { return node.ReplicaAddress }})
		view := slotView{Node: node, isStatic: surveyor.Conditions.Static, redirects: map[string][]string{}}
		if view.readMaps(master) && view.readMaps(replica) {
			view.readRedirects(master, replica, keys)
			views = append(views, view)
		}
		master.disconnect()
		replica.disconnect()
	}
	return views
}

// readMaps adds what one port says about the cluster and about itself. It reports whether the port has answered.
func (v *slotView) readMaps(c *client) bool {
	results := c.pipeline(
		read("CLUSTER", "SLOTS"), read("CLUSTER", "SHARDS"), read("CLUSTER", "NODES"),
		read("CLUSTER", "INFO"), read("CLUSTER", "MYID"), read("CLUSTER", "MYSHARDID"))
	if slices.ContainsFunc(results, func(r result) bool { return !r.ok() }) {
		return false
	}
	for i, subcommand := range slotMapCommands {
		v.maps = append(v.maps, parseSlotMap(subcommand, results[i].Value))
	}
	v.replicas = append(v.replicas, replicasInSlots(results[0].Value), replicasInShards(results[1].Value))
	v.ports = append(v.ports, slotPort{
		nodes: strings.TrimPrefix(string(results[2].Text), "txt:"), // RESP3 names the format
		info:  string(results[3].Text), id: string(results[4].Text), shard: string(results[5].Text),
	})
	return true
}

// readRedirects sends commands on cluster connections to both ports.
func (v *slotView) readRedirects(master, replica *client, keys []string) {
	for _, key := range keys {
		// Neither READONLY nor ASKING exempts any of these from redirects.
		look, change := read("EXISTS", key+":absent").mayFail(), write("DEL", key+":absent").mayFail()
		results := master.exchange(look, read("READONLY"), change, read("READWRITE"), look, read("ASKING"), read("PING"), change)
		for _, i := range []int{0, 2, 4, 7} {
			target := v.Address
			if !results[i].ok() {
				target, _ = parseRedirect(string(results[i].Text), int(ring.Slot([]byte(key))), v.Address)
			}
			v.redirects[key] = append(v.redirects[key], target)
		}
		if r := replica.exchange(change)[0]; r.outcome == Rejected {
			replica.failf(RedirectsCorrect, "%s returned %s at a replica port", change, show(r.Value))
		}
	}
}
