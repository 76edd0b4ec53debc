// Package ports ends every run with a visit to each port of each node. The workloads reconnect to another node when a command
// fails, so they would not notice one node that never serves again.
package ports

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// EveryPortServes requires that every node of a healed cluster serves on every port. If a link is too slow, the node at one of its
// ends may refuse clients.
const EveryPortServes = "every-port-serves"

// A port is a kind of port. Its probe returns an error unless the port serves.
type port struct {
	name    string
	address func(driver.Node) string
	probe   func(*driver.Client) error
	// isRefusal reports whether a failure is how the port of a node that is out of service turns clients away.
	isRefusal func(failure) bool
}

var ports = []port{
	{"Redis", func(n driver.Node) string { return n.Address }, useKeys, failure.refusesToBlock},
	{"replica", func(n driver.Node) string { return n.ReplicaAddress }, useKeys, failure.refusesToBlock},
	{"standalone", func(n driver.Node) string { return n.StandaloneAddress }, useKeys, failure.lacksReply},
	{"Sentinel", func(n driver.Node) string { return n.SentinelAddress }, askForMaster, failure.lacksReply},
}

// Check visits the ports of a healed cluster.
func Check(w *driver.Workload) {
	faults := w.InjectedFaults()
	for _, node := range w.Nodes() {
		for _, p := range ports {
			if address := p.address(node); address != "" && !w.Excuses(exempt.StoppedNode, slices.Contains(faults.Lost, node.Address)) {
				o := driver.Options{Steady: true, Address: func() string { return address }}
				w.Spawn(o, func(c *driver.Client) { p.await(c, node, faults.TooFar[node.Address]) })
			}
		}
	}
	w.Join()
}

// await repeats the probe until it succeeds, or the node has left the cluster or withdrawn in favor of a node that is too far.
func (p port) await(c *driver.Client, node driver.Node, tooFar []string) {
	var err error
	c.Sleep(c.DrawRaceDelay())
	serves := c.Eventually(func() bool {
		defer c.Disconnect()
		err = p.probe(c)
		return err == nil || c.Excuses(exempt.StoppedNode, !slices.Contains(c.Nodes(), node)) ||
			c.Excuses(exempt.TooFar, p.hasWithdrawn(c, err, tooFar))
	})
	if !serves {
		c.Failf(EveryPortServes, "the %s port of %s does not serve %v after the faults have ended: %v",
			p.name, node.Address, (c.Now() - c.HealedAt).Round(time.Second), err)
	}
}

// hasWithdrawn reports whether the error of a probe is a refusal, while the same port serves at the other end of a link that is
// too slow.
func (p port) hasWithdrawn(c *driver.Client, err error, tooFar []string) bool {
	serves := func(peer string) bool {
		o := c.Options
		o.Address = func() string { return p.address(c.NodeOf(peer)) }
		visitor := c.SecondConnection(o, c.Timeout)
		defer visitor.Disconnect()
		return p.probe(visitor) == nil
	}
	var f failure
	return errors.As(err, &f) && p.isRefusal(f) && slices.ContainsFunc(tooFar, serves)
}

// useKeys writes, reads and waits for keys in random partitions. It adds no data, so that it also works in a full cluster.
func useKeys(c *driver.Client) error {
	const blockTime = 10 * time.Millisecond
	key := func() string { return fmt.Sprint(c.Workload.Name, ":", c.Rand.Uint32()) }
	commands := []driver.Command{driver.Write("DEL", key()), driver.Read("GET", key())}
	if !c.Excuses(exempt.OldLevelSkip, c.Conditions.OldLevel) {
		commands = append(commands, driver.Write("BLPOP", key(), blockTime.Seconds()).Blocking(blockTime))
	}
	for _, command := range commands {
		r := c.Do(command.MayFail())
		isRedirect := c.Conditions.StrictCluster && driver.ErrorCode(r.Value) == "MOVED"
		if !r.OK() && !isRedirect {
			return failure{command, r}
		}
	}
	return nil
}

// askForMaster requires that a Sentinel names a node of the cluster.
func askForMaster(c *driver.Client) error {
	command := driver.Read("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster").MayFail()
	r := c.Do(command)
	master := driver.Texts(r.Value)
	isMaster := func(n driver.Node) bool { return n.StandaloneAddress == net.JoinHostPort(master[0], master[1]) }
	if len(master) != 2 || !slices.ContainsFunc(c.Nodes(), isMaster) {
		return failure{command, r}
	}
	return nil
}

// A failure is the unexpected result of a probe's command.
type failure struct {
	command driver.Command
	result  driver.Result
}

func (f failure) Error() string {
	if f.lacksReply() {
		return fmt.Sprintf("%s got no reply", f.command.Name())
	}
	return fmt.Sprintf("%s returned %s", f.command.Name(), driver.Show(f.result.Value))
}

func (f failure) lacksReply() bool { return f.result.Kind == 0 }

func (f failure) refusesToBlock() bool {
	return f.command.Name() == "BLPOP" && driver.ErrorCode(f.result.Value) == "CLUSTERDOWN"
}
