package blackbox

import (
	"slices"
	"time"
)

// idleWorkers are the clients of the applications workload that block without a timeout, with any blocking command and at
// any port. Each has a queue of its own, which receives one job after idleTime. A real worker would have left a node that
// stopped serving meanwhile. These workers stay connected, as a worker seems to be whose last packets were lost.
type idleWorkers struct {
	*applications
	queues queues
	all    []*idleWorker
}

type idleWorker struct {
	*client
	idleWait
	set *queueSet
}

const (
	idleTime = staleTime + 3*time.Second
	// idleInterval is the time between the arrivals of two workers at one node.
	idleInterval = 1500 * time.Millisecond
)

// employ starts workers at the nodes in turn, and disconnects those that are still blocked at the end.
func (all *idleWorkers) employ(c *client) {
	for turn := 0; all.continues(c); turn++ {
		nodes := c.nodes()
		node := nodes[turn%len(nodes)]
		address := pick(c.rand, []string{node.Address, node.ReplicaAddress, node.StandaloneAddress})
		worker := &idleWorker{idleWait: idleWait{node: node.Address}}
		o := options{steady: true, address: func() string { return address }}
		o.onBreak = func() { all.noteBreak(worker.client, brokenConnection{who: "a blocked client"}) }
		c.spawn(o, func(c *client) {
			worker.client = c
			all.block(worker)
		})
		c.sleep(idleInterval / time.Duration(len(nodes)))
	}
	for _, worker := range all.all {
		worker.disconnect()
	}
}

// block sends the blocking command of a worker, and has its job pushed later.
func (all *idleWorkers) block(w *idleWorker) {
	w.timeout = impatient
	if !w.connect() {
		return
	}
	w.set = all.queues.newSet(w.client)
	if w.set == nil || w.conn == nil || all.over {
		return
	}
	w.timeout = 0
	all.all = append(all.all, w)
	step := w.set.drawBlockingPop(w.client, w.set.keys, 1, 0)
	w.text = step.String()
	w.spawn(options{steady: true}, func(c *client) {
		c.sleep(idleTime)
		if w.arrived > 0 || w.ended == 0 {
			all.push(c, w, pick(c.rand, step.pop.keys))
		}
	})
	// The reply to the write shows that the node serves, and that it has received the blocking command.
	results := w.exchange(write("DEL", step.pop.keys[0]+":absent"), step.command)
	if results[0].ok() {
		w.arrived = results[0].ended
	}
	w.ended, w.received = results[1].ended, results[1].ok() && !results[1].Null
}

// push sends the job of a worker through another node, until it may have arrived.
func (all *idleWorkers) push(c *client, w *idleWorker, key string) {
	c.timeout = impatient
	c.address = func() string {
		nodes := c.nodes()
		if len(nodes) > 1 {
			nodes = slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Address == w.node })
		}
		return pick(c.rand, nodes).Address
	}
	step := all.queues.drawPush(c, w.set, key, 1)
	for !w.push.mayHaveRun() && all.continues(c) {
		w.push = timingOf(c.do(step.command), 0)
		c.disconnect()
	}
}

// findJobs adds the waits to the history. It looks for each job that must have stayed in its queue.
func (all *idleWorkers) findJobs(c *client) {
	for _, w := range all.all {
		if _, isStale := all.staleAfter(w.idleWait); isStale && w.push.ok() {
			if !w.set.readRest(c) {
				return
			}
			w.vanished = !slices.ContainsFunc(w.set.pops, func(rest *queuePop) bool { return len(rest.taken) > 0 })
		}
		all.waits = append(all.waits, w.idleWait)
	}
}
