package setup

import (
	"cmp"
	"fmt"
	"hash/fnv"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// A Shape holds the settings on which the initial members of a cluster must agree, if they create it with --members or
// dev. The Shape of any other node has no members, and the settings that were not given are zero.
type Shape struct {
	Name        string // the cluster's name
	Members     []ring.Member
	Partitions  int
	Replication int // zero selects the default
}

// Replicas is the replication factor that the cluster begins with.
func (s Shape) Replicas() int {
	return cmp.Or(s.Replication, min(directory.DefaultReplicas, len(s.Members)))
}

// ID returns a hash of the shape, without the addresses. Nodes with different shapes would place partitions
// differently, so they must refuse each other's connections and data directories.
func (s Shape) ID() uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%s/%d/%d", s.Name, s.Partitions, s.Replicas())
	for _, m := range s.Members {
		fmt.Fprintf(h, "/%d %s", m.ID, m.Zone)
	}
	return max(h.Sum64(), 1)
}

// Listed returns the member with the given ID, or the zero Member.
func (s Shape) Listed(id ring.NodeID) ring.Member {
	m, _ := ring.Map{Members: s.Members}.Member(id)
	return m
}

// CheckReplication checks the replication factor of a new cluster with the given number of nodes. Zero selects the
// default.
func CheckReplication(asked, nodes int) error {
	if asked < 0 || asked > nodes {
		return fmt.Errorf("--replication-factor %d: choose 1 to %d, the number of nodes", asked, nodes)
	}
	return nil
}
