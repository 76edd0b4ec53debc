package status

import (
	"cmp"
	"fmt"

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

// OpenPortNotes names the ports that need no credentials. They are not warnings, so that a cluster on a trusted
// network is [Cluster.Sound]. An unprotected cluster on the loopback interface gets no note.
func (s Cluster) OpenPortNotes() (notes []string) {
	var texts []string
	ids := map[string][]uint64{}
	for _, n := range s.Nodes {
		local := setup.IsLoopback(n.Address) && setup.IsLoopback(n.Redis) && (!n.HasReplicaPort() || setup.IsLoopback(n.ReplicaAddress))
		local = local && (!n.HasStandalonePort() || setup.IsLoopback(n.StandaloneAddress))
		local = local && (n.SentinelAddress == "" || setup.IsLoopback(n.SentinelAddress))
		if len(n.OpenPorts) == 0 || (len(n.OpenPorts) == 2 && local) {
			continue
		}
		text := setup.DescribeOpenPorts(n.OpenPorts)
		if ids[text] == nil {
			texts = append(texts, text)
		}
		ids[text] = append(ids[text], n.ID)
	}
	for _, text := range texts {
		notes = append(notes, fmt.Sprintf("%s: %s; see --secret-file", Numbered("node", ids[text]), text))
	}
	return notes
}

// BypassWarnings reports how the users can be bypassed at the peer port. Like open ports, this leaves a cluster sound.
func (s Cluster) BypassWarnings() (warnings []string) {
	var ids []uint64
	var secretUser string
	for _, n := range s.Nodes {
		if n.UsersBypassed {
			ids = append(ids, n.ID)
		}
		secretUser = cmp.Or(secretUser, n.SecretUser)
	}
	if len(ids) > 0 {
		warnings = append(warnings, Numbered("node", ids)+": the cluster has users, but anyone who can reach the peer port bypasses them; "+
			"give all nodes --secret-file or certificates")
	}
	if secretUser != "" {
		warnings = append(warnings, fmt.Sprintf("the password of user %q is the cluster's secret, so it opens the peer port; "+
			"rotate the secret", secretUser))
	}
	return warnings
}
