package main

import (
	"fmt"
	"io"

	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/kv/wire"
)

// openPortsOf names the ports of a node that accept clients without any credentials.
func openPortsOf(s wire.NodeStatus) (names []string) {
	if s.PeerPortOpen {
		names = append(names, "peer")
	}
	if s.RedisPortOpen {
		names = append(names, "redis")
	}
	return names
}

// printOpenPorts writes the lines of status about open ports. They are not warnings, so that a cluster on
// a trusted network passes --check. An unprotected cluster on the loopback interface gets no line.
func printOpenPorts(out io.Writer, nodes []nodeStatus) {
	var texts []string
	ids := map[string][]uint64{}
	for _, n := range nodes {
		local := setup.IsLoopback(n.Address) && setup.IsLoopback(n.Redis) && (!n.hasReplicaPort() || setup.IsLoopback(n.ReplicaAddress))
		if len(n.OpenPorts) == 0 || len(n.OpenPorts) == 2 && local {
			continue
		}
		text := setup.DescribeOpenPorts(n.OpenPorts)
		if ids[text] == nil {
			texts = append(texts, text)
		}
		ids[text] = append(ids[text], n.ID)
	}
	for _, text := range texts {
		fmt.Fprintf(out, "NOTE  %s: %s; see --secret-file\n", numbered("node", ids[text]), text)
	}
	if len(texts) > 0 {
		fmt.Fprintln(out)
	}
}

// printBypassedUsers warns about nodes on which users protect nothing. Like other open ports, they pass --check.
func printBypassedUsers(out io.Writer, nodes []nodeStatus) {
	var ids []uint64
	for _, n := range nodes {
		if n.UsersBypassed {
			ids = append(ids, n.ID)
		}
	}
	if len(ids) > 0 {
		printWarnings(out, []string{numbered("node", ids) + ": the cluster has users, but anyone who can reach the peer port bypasses them; " +
			"give all nodes --secret-file or certificates"})
	}
}
