package node_test

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/network"
)

// A servingCluster records the versions of the users with which the current process of each server has served.
type servingCluster struct {
	*elastic
	served map[actors.NodeID][]uint64
}

// newServingCluster starts n initial members. The members in old run a release without a directory group.
func newServingCluster(t *testing.T, n int, old ...actors.NodeID) servingCluster {
	c := servingCluster{&elastic{}, map[actors.NodeID][]uint64{}}
	c.cluster = newClusterOn(t, network.New(func(purpose string, keys ...uint64) network.Stream { return sim.Seed(1).Stream(purpose, keys...) }), n)
	first, err := directory.FirstMap(5, "test", c.places.Members, 1, ring.Settings{Grace: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	c.places, c.newest = first, first
	for _, member := range first.Members {
		id := actors.NodeID(member.ID)
		c.boot(id, func(config *node.Config) {
			delete(c.served, id)
			if stored, err := node.LoadMap(c.disks[id].Offline()); err == nil {
				config.Map = stored
				config.Users, config.UsersDamaged = node.LoadUsers(c.disks[id].Offline())
			}
			if slices.Contains(old, id) {
				config.Map = ring.Map{Cluster: first.Cluster, Epoch: 1, Members: first.Members, Owners: first.Owners}
				return
			}
			config.OnMap = func(m ring.Map) {
				if m.Epoch > c.newest.Epoch {
					c.newest = m
				}
			}
			config.OnUsers = func(users directory.Users, admission directory.Admission) {
				if admission == directory.Admitted {
					c.served[id] = append(c.served[id], users.Version)
				}
			}
		})
	}
	c.world.Run(5 * time.Second)
	return c
}

// restart starts servers again, and checks the versions with which each of them then serves.
func (c servingCluster) restart(ids []actors.NodeID, want ...uint64) {
	c.t.Helper()
	for _, id := range ids {
		c.world.Restart(id)
	}
	c.world.Run(10 * time.Second)
	for _, id := range ids {
		if !slices.Equal(c.served[id], want) {
			c.t.Fatalf("node %v has served with the versions %v of the users, want %v", id, c.served[id], want)
		}
	}
}

// outsiders returns the members that have no replica of the directory group.
func (c servingCluster) outsiders() (ids []actors.NodeID) {
	for _, member := range c.newest.Members {
		if !c.newest.Owns(member.ID, ring.Directory) {
			ids = append(ids, actors.NodeID(member.ID))
		}
	}
	return ids
}

func (c servingCluster) crashDirectory() {
	for _, id := range c.newest.DirectoryOwners {
		c.world.Crash(actors.NodeID(id))
	}
}

func TestNodesThatMissedTheFirstUsersDoNotServe(t *testing.T) {
	c := newServingCluster(t, 7)
	outsiders := c.outsiders()
	for _, id := range outsiders {
		c.world.Crash(id)
	}
	c.changeUsers(directory.UserChange{Set: manyUsers("user", 1)})
	c.crashDirectory()
	c.restart(outsiders[:1])
	c.restart(outsiders[1:]) // unconfirmed members confirm nothing

	var owners []actors.NodeID
	for _, id := range c.newest.DirectoryOwners {
		owners = append(owners, actors.NodeID(id))
	}
	c.restart(owners, 1)
	if got := c.served[outsiders[0]]; !slices.Equal(got, []uint64{1}) {
		t.Errorf("after the directory group's return, the node has served with the versions %v", got)
	}
}

func TestServingMemberConfirmsUsers(t *testing.T) {
	for _, version := range []uint64{0, 1} {
		c := newServingCluster(t, 7)
		absent := c.outsiders()[:1]
		c.world.Crash(absent[0])
		if version > 0 {
			c.changeUsers(directory.UserChange{Set: manyUsers("user", 1)})
		}
		c.crashDirectory()
		c.restart(absent, version)
	}
}

func TestClusterWithoutDirectoryGroupHasNoUsers(t *testing.T) {
	c := newServingCluster(t, 3, 2, 3)
	for id := range actors.NodeID(3) {
		c.world.Crash(id + 1)
	}
	c.restart([]actors.NodeID{1})

	c = newServingCluster(t, 3, 3)
	for id := range actors.NodeID(3) {
		c.world.Crash(id + 1)
	}
	c.restart([]actors.NodeID{1, 2}, 0)
}
