package applications

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/queues"
)

// idleWorkers are the clients that block without a timeout, with any blocking command and at any port. Each has its own
// queue, which receives one job after idleTime. A real worker would have left a node that stopped serving meanwhile.
// These workers stay connected, which is how a worker looks to the node if its last packets were lost.
type idleWorkers struct {
	*applications
	jobs queues.Jobs
	all  []*idleWorker
}

type idleWorker struct {
	*driver.Client
	idleWait
	queue *queues.JobQueue
}

const (
	idleTime = staleTime + 3*time.Second
	// idleInterval is the time between the arrivals of two workers at one node.
	idleInterval = 1500 * time.Millisecond
)

// employ starts workers at the nodes in turn, and disconnects those that are still blocked at the end.
func (all *idleWorkers) employ(c *driver.Client) {
	for turn := 0; all.continues(c); turn++ {
		nodes := c.Nodes()
		node := nodes[turn%len(nodes)]
		ports := []string{node.Address, node.ReplicaAddress}
		if !all.oneLibrary {
			ports = append(ports, node.StandaloneAddress)
		}
		address := driver.Pick(c.Rand, ports)
		worker := &idleWorker{idleWait: idleWait{node: node.Address}}
		o := driver.Options{Steady: true, Address: func() string { return address }}
		began := c.Now()
		o.OnBreak = func() { all.noteBreak(worker.Client, brokenConnection{who: "a blocked client", idleSince: began}) }
		c.Spawn(o, func(c *driver.Client) {
			worker.Client = c
			all.block(worker)
		})
		c.Sleep(idleInterval / time.Duration(len(nodes)))
	}
	for _, worker := range all.all {
		worker.Disconnect()
	}
}

// block sends the blocking command of a worker, and schedules the push of its job.
func (all *idleWorkers) block(w *idleWorker) {
	w.Timeout = impatient
	if !w.Connect() {
		return
	}
	w.queue = all.jobs.NewQueue(w.Client)
	if w.queue == nil || w.Conn == nil || all.over {
		return
	}
	w.Timeout = 0
	all.all = append(all.all, w)
	wait, keys := w.queue.DrawWait(w.Client)
	w.text = wait.String()
	w.Spawn(driver.Options{Steady: true}, func(c *driver.Client) {
		c.Sleep(idleTime)
		if w.arrived > 0 || w.ended == 0 {
			all.push(c, w, driver.Pick(c.Rand, keys))
		}
	})
	// The reply to the write shows that the node serves, and that it has received the blocking command.
	results := w.Exchange(driver.Write("DEL", keys[0]+":absent"), wait)
	if results[0].OK() {
		w.arrived = results[0].Ended
	}
	w.ended, w.received = results[1].Ended, results[1].OK() && !results[1].Null
}

// push sends the job of a worker through another node. It retries until the push succeeds or has an unknown outcome.
func (all *idleWorkers) push(c *driver.Client, w *idleWorker, key string) {
	c.Timeout = impatient
	c.Address = func() string {
		nodes := c.Nodes()
		if len(nodes) > 1 {
			nodes = slices.DeleteFunc(slices.Clone(nodes), func(n driver.Node) bool { return n.Address == w.node })
		}
		return driver.Pick(c.Rand, nodes).Address
	}
	push := w.queue.DrawPush(c, key)
	for !w.push.MayHaveRun() && all.continues(c) {
		w.push = driver.TimingOf(c.Do(push), 0)
		c.Disconnect()
	}
}

// findJobs adds the waits to the history. It looks for each job that must have stayed in its queue.
func (all *idleWorkers) findJobs(c *driver.Client) {
	for _, w := range all.all {
		if _, isStale := all.staleAfter(w.idleWait); isStale && w.push.OK() {
			found, ok := w.queue.HasJob(c)
			if !ok {
				return
			}
			w.vanished = !found
		}
		all.waits = append(all.waits, w.idleWait)
	}
}
