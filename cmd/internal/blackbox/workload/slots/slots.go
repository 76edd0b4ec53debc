// Package slots is the workload for cluster connections, whose clients behave like cluster libraries. They append to
// lists with package appends, and a redirected append counts as refused. The checks of redirects and slot maps are in
// check.go and counts.go, and the checks of the strict cluster mode in sums.go.
package slots

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends/listappend"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// slots is the state of the workload.
type slots struct {
	tags       []*appends.Lists // each has keys with one hash tag
	redirected bool
}

// A slotLibrary has a connection to each node that it has used, and its own map of the slots.
type slotLibrary struct {
	*slots
	*driver.Client // draws the choices, and has no connection
	clients        map[string]*driver.Client
	masters        slotMap
}

var slotMapCommands = []string{"SLOTS", "SHARDS", "NODES"}

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	s := &slots{}
	for range 3 {
		a, tag := &appends.Lists{}, w.Rand.IntN(1000)*3+len(s.tags)
		for i := range 2 {
			a.Active = append(a.Active, a.NewKey(fmt.Sprintf("%s:{%d}%d", w.Name, tag, i), w.Rand.IntN(2) == 0))
		}
		s.tags = append(s.tags, a)
	}
	for range 2 {
		w.Spawn(driver.Options{}, func(c *driver.Client) {
			l := &slotLibrary{slots: s, Client: c, clients: map[string]*driver.Client{}}
			for c.TakePause() {
				l.operate()
			}
			for _, address := range slices.Sorted(maps.Keys(l.clients)) {
				l.clients[address].Disconnect()
			}
		})
	}
	w.Join()
	var ordinary driver.Options
	if w.Conditions.StrictCluster {
		ordinary.Address = func() string { return driver.Pick(w.Rand, w.Nodes()).StandaloneAddress }
	}
	w.Spawn(ordinary, s.checkAll)
	w.Join()
}

// connectionTo returns the library's client for an address. Each new connection sends a random one of the commands that
// make it a cluster connection, unless the nodes are in strict mode.
func (l *slotLibrary) connectionTo(address string) *driver.Client {
	if l.clients[address] == nil {
		l.clients[address] = l.NewClient(driver.Options{Address: func() string { return address }, Setup: func() []driver.Command {
			if l.Conditions.StrictCluster {
				return nil
			}
			askForMap := driver.Read("CLUSTER", driver.Pick(l.Rand, slotMapCommands))
			return []driver.Command{driver.Pick(l.Rand, []driver.Command{askForMap, driver.Read("CLIENT", "CAPA", "redirect")})}
		}})
		l.clients[address].Trickles = true // only on a cluster connection can a read finish before an earlier write
	}
	return l.clients[address]
}

func keyOfTag(a *appends.Lists) string { return a.Active[0].Name }

// operate sends a group of commands to the master of their slot or to any node, and follows one redirect.
func (l *slotLibrary) operate() {
	a, address := driver.Pick(l.Rand, l.tags), driver.Pick(l.Rand, l.Nodes()).Address
	if l.masters == nil || l.Rand.IntN(8) == 0 {
		if masters := readSlotMap(l.connectionTo(address), driver.Pick(l.Rand, slotMapCommands)); masters != nil {
			l.masters = masters
		}
	}
	if master := l.masters.masterOf(keyOfTag(a)); master != "" && l.Rand.IntN(2) == 0 {
		address = master
	}
	c := l.connectionTo(address)
	switch l.Rand.IntN(8) {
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

func drawSlotStep(c *driver.Client, a *appends.Lists) appends.Step {
	step := a.DrawRead(c)
	if c.Rand.IntN(3) > 0 {
		step = a.DrawAppend(c)
	}
	step.Command = step.MayFail()
	return step
}

// send runs commands on one slot in some way. It returns the address to which they were redirected, if any.
func (l *slotLibrary) send(c *driver.Client, a *appends.Lists) (next string) {
	w, steps := c.DrawWay(), make([]appends.Step, 1+c.Rand.IntN(3))
	for i := range steps {
		steps[i] = drawSlotStep(c, a)
	}
	results := c.Send(w, appends.CommandsOf(steps)...)
	if w.Atomic() {
		a.Record(c, string(w), steps, results)
	} else {
		a.RecordEach(c, string(w), steps, results)
	}
	for i, r := range results {
		next = l.redirectIn(c, steps[i].Command, r)
	}
	return next
}

// redirectIn returns the address in a redirect, or the empty string. No other error is allowed for the command.
func (s *slots) redirectIn(c *driver.Client, one driver.Command, r driver.Result) string {
	if r.Outcome != driver.Rejected {
		return ""
	}
	address, problem := parseRedirect(string(r.Text), int(ring.Slot([]byte(driver.FirstKey(one)))), c.ConnectedTo)
	if problem != "" {
		c.Failf(RedirectsCorrect, "%s returned %s, %s", one, driver.Show(r.Value), problem)
	}
	s.redirected = true
	return address
}

// interleave sends a pipeline on all slots, which keeps its order only within each slot. A node may have none of
// the slots, so some commands follow ASKING. They are forwarded, and later commands may finish before them.
func (l *slotLibrary) interleave(c *driver.Client) {
	var steps []appends.Step
	tags := map[int]*appends.Lists{} // by the index of a step
	for range 2 + c.Rand.IntN(7) {
		if c.Rand.IntN(3) == 0 {
			steps = append(steps, appends.Step{Command: driver.Read("ASKING")})
		}
		a := driver.Pick(c.Rand, l.tags)
		tags[len(steps)] = a
		steps = append(steps, drawSlotStep(c, a))
	}
	results := c.Send(driver.Pipelined, appends.CommandsOf(steps)...)
	for _, a := range l.tags {
		var ownSteps []appends.Step
		var ownResults []driver.Result
		for i, r := range results {
			if tags[i] == a {
				l.redirectIn(c, steps[i].Command, r)
				ownSteps, ownResults = append(ownSteps, steps[i]), append(ownResults, r)
			}
		}
		a.RecordEach(c, "pipeline", ownSteps, ownResults)
	}
}

// avoidRedirect sends a command that any node must run, except in strict mode: a read after READONLY, or anything after ASKING.
func (l *slotLibrary) avoidRedirect(c *driver.Client, a *appends.Lists) {
	step := a.DrawRead(c)
	commands := []driver.Command{driver.Read("READONLY"), step.MayFail(), driver.Read("READWRITE")}
	if c.Rand.IntN(2) == 0 {
		step = drawSlotStep(c, a)
		commands = []driver.Command{driver.Read("ASKING"), step.Command}
	}
	results := c.Pipeline(commands...)
	if c.Conditions.StrictCluster {
		l.redirectIn(c, step.Command, results[1])
	} else if results[0].OK() && results[1].Outcome == driver.Rejected {
		c.Failf(RedirectsCorrect, "%s returned %s after %s", step.Command, driver.Show(results[1].Value), commands[0])
	}
	a.Record(c, "plain", []appends.Step{step}, results[1:2])
}

// crossSlots uses two slots in one command or transaction, which must fail.
func (l *slotLibrary) crossSlots(c *driver.Client) {
	first, second := l.tags[0], l.tags[1]
	keys := []string{keyOfTag(first), keyOfTag(second)}
	if ring.Slot([]byte(keys[0])) == ring.Slot([]byte(keys[1])) {
		return
	}
	if c.Rand.IntN(2) == 0 {
		one := driver.Pick(c.Rand, []driver.Command{
			driver.Write("DEL", keys), driver.Read("MGET", keys), driver.Write("EVAL", "return 1", 2, keys), driver.Write("BLPOP", keys, 1),
		})
		if r := c.Do(one.MayFail()); r.OK() || (r.Outcome == driver.Rejected && driver.ErrorCode(r.Value) != "CROSSSLOT") {
			c.Failf(RedirectsCorrect, "%s returned %s on a cluster connection", one, driver.Show(r.Value))
		}
		return
	}
	steps := []appends.Step{drawSlotStep(c, first), drawSlotStep(c, second)}
	results := c.Send(driver.Transaction, appends.CommandsOf(steps)...)
	if code := driver.ErrorCode(results[0].Value); results[0].OK() || (results[0].Outcome == driver.Rejected && code != "CROSSSLOT" && code != "MOVED") {
		c.Failf(RedirectsCorrect, "a transaction on two slots returned %s on a cluster connection", driver.Show(results[0].Value))
	}
	first.Record(c, "transaction", steps[:1], results[:1])
	second.Record(c, "transaction", steps[1:], results[1:])
}

// readSlotMap asks for the map with CLUSTER and a subcommand. It returns nil if that fails.
func readSlotMap(c *driver.Client, subcommand string) slotMap {
	r := c.Do(driver.Read("CLUSTER", subcommand))
	if !r.OK() {
		return nil
	}
	m := parseSlotMap(subcommand, r.Value)
	if problem := m.problem(); problem != "" {
		c.Failf(SlotsCovered, "CLUSTER %s at %s %s: %v", subcommand, c.ConnectedTo, problem, m)
		return nil
	}
	return m
}

// checkAll checks the appends, and waits until the nodes of the healed cluster agree on the masters.
func (s *slots) checkAll(c *driver.Client) {
	var keys []string
	for _, a := range s.tags {
		a.ReadAll(c)
		c.Fail(listappend.Check(a.History)...)
		keys = append(keys, keyOfTag(a))
	}
	var violations []check.Violation
	c.Eventually(func() bool {
		c.Sleep(inspectionPause)
		violations = checkSlotViews(inspectSlots(c, keys), keys, c.Now())
		return violations == nil
	})
	c.Fail(violations...)
	if c.Conditions.StrictCluster {
		checkSums(c)
	}
	c.Require(s.redirected || len(c.Nodes()) == 1, "no command was redirected")
}

// inspectSlots asks each running node for its maps, and where it sends commands on some keys.
func inspectSlots(inspector *driver.Client, keys []string) (views []slotView) {
	for _, node := range inspector.Nodes() {
		master := inspector.NewClient(driver.Options{Steady: true, Address: func() string { return node.Address }})
		replica := inspector.NewClient(driver.Options{Steady: true, Address: func() string { return node.ReplicaAddress }})
		view := slotView{Node: node, isStatic: inspector.Conditions.Static, isStrict: inspector.Conditions.StrictCluster, redirects: map[string][]string{}}
		view.Tally, view.hasOneMaster = inspector.Tally, !view.isStrict && !inspector.Conditions.OldLevel
		if view.readMaps(master) && view.readMaps(replica) {
			view.counts = readReplicaCounts(master, view.ports[0])
			view.readRedirects(master, replica, keys)
			views = append(views, view)
		} else {
			inspector.Note(exempt.StoppedNode)
		}
		master.Disconnect()
		replica.Disconnect()
	}
	return views
}

// readMaps adds what one port says about the cluster and about itself. It reports whether the port has answered.
func (v *slotView) readMaps(c *driver.Client) bool {
	results := c.Pipeline(
		driver.Read("CLUSTER", "SLOTS"), driver.Read("CLUSTER", "SHARDS"), driver.Read("CLUSTER", "NODES"),
		driver.Read("CLUSTER", "INFO"), driver.Read("CLUSTER", "MYID"), driver.Read("CLUSTER", "MYSHARDID"))
	if slices.ContainsFunc(results, func(r driver.Result) bool { return !r.OK() }) {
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
func (v *slotView) readRedirects(master, replica *driver.Client, keys []string) {
	for _, key := range keys {
		// Neither READONLY nor ASKING exempts any of these from redirects.
		look, change := driver.Read("EXISTS", key+":absent").MayFail(), driver.Write("DEL", key+":absent").MayFail()
		results := master.Exchange(look, driver.Read("READONLY"), change, driver.Read("READWRITE"), look, driver.Read("ASKING"), driver.Read("PING"), change)
		for _, i := range []int{0, 2, 4, 7} {
			target := v.Address
			if !results[i].OK() {
				target, _ = parseRedirect(string(results[i].Text), int(ring.Slot([]byte(key))), v.Address)
			}
			v.redirects[key] = append(v.redirects[key], target)
		}
		r := replica.Exchange(change)[0]
		if v.isStrict {
			target, _ := parseRedirect(string(r.Text), int(ring.Slot([]byte(key))), v.ReplicaAddress)
			v.redirects[key] = append(v.redirects[key], target)
		} else if r.Outcome == driver.Rejected {
			replica.Failf(RedirectsCorrect, "%s returned %s at a replica port", change, driver.Show(r.Value))
		}
	}
}
