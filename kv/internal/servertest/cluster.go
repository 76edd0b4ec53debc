package servertest

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A Node is a process of the understudy binary, with its addresses.
type Node struct {
	Process    *os.Process
	Peer       string // for other nodes and the command line
	Address    string // for Redis clients
	Replica    string // the replica port's address, if the cluster has replica ports
	Standalone string // the standalone port's address, if the cluster has standalone ports
	Sentinel   string // the Sentinel port's address, if the cluster has Sentinel ports

	serve *exec.Cmd
}

// A ClusterConfig describes a cluster of processes.
type ClusterConfig struct {
	Program         string // the path of the understudy binary
	Nodes           int    // 3 if zero
	Init            bool   // create the cluster with init, and let the nodes join it, instead of listing its members
	ReplicaPorts    bool
	StandalonePorts bool
	SentinelPorts   bool     // implies StandalonePorts
	Flags           []string // further flags of serve
}

// StartCluster starts the processes, and returns once the cluster has settled.
func StartCluster(t *testing.T, c ClusterConfig) []Node {
	t.Helper()
	freeAddress := func() string { return "127.0.0.1:" + FreePort(t) }
	nodes := make([]Node, cmp.Or(c.Nodes, 3))
	var members, peers []string
	for i := range nodes {
		nodes[i].Address = freeAddress()
		nodes[i].Peer = freeAddress()
		members = append(members, fmt.Sprintf("%d=%s/%s", i+1, nodes[i].Peer, nodes[i].Address))
		peers = append(peers, nodes[i].Peer)
	}
	for i := range nodes {
		dir := t.TempDir()
		serve := exec.CommandContext(t.Context(), c.Program, "serve", "--data-dir", dir, "--http", "off", "--log-level", "error")
		if c.Init && i == 0 {
			check(t, exec.CommandContext(t.Context(), c.Program, "init", "--data-dir", dir).Run())
		}
		if c.Init {
			serve.Args = append(serve.Args, "--join", strings.Join(peers, ","), "--advertise", nodes[i].Peer, "--advertise-redis", nodes[i].Address)
		} else {
			serve.Args = append(serve.Args, "--node", strconv.Itoa(i+1), "--members", strings.Join(members, ","))
		}
		serve.Args = append(serve.Args, c.Flags...)
		if c.ReplicaPorts {
			nodes[i].Replica = freeAddress()
			serve.Args = append(serve.Args, "--advertise-replica", nodes[i].Replica)
		}
		if c.StandalonePorts || c.SentinelPorts {
			nodes[i].Standalone = freeAddress()
			serve.Args = append(serve.Args, "--advertise-standalone", nodes[i].Standalone)
		}
		if c.SentinelPorts {
			nodes[i].Sentinel = freeAddress()
			serve.Args = append(serve.Args, "--advertise-sentinel", nodes[i].Sentinel)
		}
		Start(t, serve)
		nodes[i].Process, nodes[i].serve = serve.Process, serve
	}
	nodes[0].awaitCluster(t, "--expect", strconv.Itoa(len(nodes)))
	return nodes
}

// Restart stops the node gracefully, starts it again after a downtime, and returns once the cluster has settled.
func (n *Node) Restart(t *testing.T, downtime time.Duration) {
	t.Helper()
	check(t, n.Process.Signal(os.Interrupt))
	check(t, n.serve.Wait())
	time.Sleep(downtime)
	n.serve = exec.CommandContext(t.Context(), n.serve.Path, n.serve.Args[1:]...)
	Start(t, n.serve)
	n.Process = n.serve.Process
	n.awaitCluster(t)
}

func (n *Node) awaitCluster(t *testing.T, flags ...string) {
	t.Helper()
	Await(t, "the cluster to settle", func() bool {
		return exec.Command(n.serve.Path, append([]string{"node", "list", "--addr", n.Peer, "--wait", "30s"}, flags...)...).Run() == nil
	})
}

// Start runs a command that was created with the test's context, and sends its errors to the test's output.
func Start(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	cmd.Stderr = t.Output()
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
}
