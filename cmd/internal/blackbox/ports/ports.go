// Package ports ends every run with a visit to each port of each node. The workloads reconnect to another node when a command
// fails, so they would not notice one node that never serves again.
package ports

import (
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// EveryPortServes requires that every node of a healed cluster serves on every port.
const EveryPortServes = "every-port-serves"

// A port is a kind of port. Its probe returns an error unless the port serves.
type port struct {
	name    string
	address func(driver.Node) string
	probe   func(*driver.Client) error
}

var ports = []port{
	{"Redis", func(n driver.Node) string { return n.Address }, useKeys},
	{"replica", func(n driver.Node) string { return n.ReplicaAddress }, useKeys},
	{"standalone", func(n driver.Node) string { return n.StandaloneAddress }, useKeys},
	{"Sentinel", func(n driver.Node) string { return n.SentinelAddress }, askForMaster},
}

// Check visits the ports of a healed cluster.
func Check(w *driver.Workload) {
	var lost []string
	if w.Faults != nil {
		w.Wait(func() { lost = w.Faults().Lost })
	}
	for _, node := range w.Nodes() {
		for _, p := range ports {
			if address := p.address(node); address != "" && !slices.Contains(lost, node.Address) {
				w.Spawn(driver.Options{Steady: true, Address: func() string { return address }}, func(c *driver.Client) { p.await(c, node) })
			}
		}
	}
	w.Join()
}

// await repeats the probe until it succeeds, or the node has left the cluster.
func (p port) await(c *driver.Client, node driver.Node) {
	var err error
	c.Sleep(c.DrawRaceDelay())
	serves := c.Eventually(func() bool {
		defer c.Disconnect()
		err = p.probe(c)
		return err == nil || !slices.Contains(c.Nodes(), node)
	})
	if !serves {
		c.Failf(EveryPortServes, "the %s port of %s does not serve %v after the faults have ended: %v",
			p.name, node.Address, (c.Now() - c.HealedAt).Round(time.Second), err)
	}
}

// useKeys writes, reads and waits for keys in random partitions. It adds no data, so that it also works in a full cluster.
func useKeys(c *driver.Client) error {
	const blockTime = 10 * time.Millisecond
	key := func() string { return fmt.Sprint(c.Workload.Name, ":", c.Rand.Uint32()) }
	commands := []driver.Command{driver.Write("DEL", key()), driver.Read("GET", key())}
	if c.Conditions.AtNewestLevel() {
		commands = append(commands, driver.Write("BLPOP", key(), blockTime.Seconds()).Blocking(blockTime))
	}
	for _, command := range commands {
		r := c.Do(command.MayFail())
		isRedirect := c.Conditions.StrictCluster && driver.ErrorCode(r.Value) == "MOVED"
		if !r.OK() && !isRedirect {
			return unexpected(command, r)
		}
	}
	return nil
}

// askForMaster requires that a Sentinel names a node of the cluster.
func askForMaster(c *driver.Client) error {
	command := driver.Read("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster").MayFail()
	r := c.Do(command)
	master := driver.Texts(r.Value)
	if len(master) != 2 || c.NodeOf(net.JoinHostPort(master[0], master[1])).StandaloneAddress == "" {
		return unexpected(command, r)
	}
	return nil
}

func unexpected(command driver.Command, r driver.Result) error {
	if r.Kind == 0 {
		return fmt.Errorf("%s got no reply", command.Name())
	}
	return fmt.Errorf("%s returned %s", command.Name(), driver.Show(r.Value))
}
