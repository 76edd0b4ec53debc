package node_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
)

func manyUsers(prefix string, n int) (users []directory.User) {
	for i := range n {
		users = append(users, directory.User{Name: fmt.Sprint(prefix, i), Rules: "on\n~" + strings.Repeat("k", 100)})
	}
	return users
}

// changeUsers commits a change, and lets the nodes save it.
func (c *elastic) changeUsers(change directory.UserChange) {
	c.t.Helper()
	change.ID, change.Base = c.newest.UsersVersion+1, c.newest.UsersVersion
	c.command(directory.Command{Kind: directory.ChangeUsers, Users: change})
	c.world.Run(50 * time.Millisecond)
}

func (c *elastic) mapFiles(id actors.NodeID) []string {
	return slices.DeleteFunc(c.disks[id].Files(), func(name string) bool { return !strings.HasPrefix(name, "map-") })
}

// wantSavedUsers checks that a node's disk holds the newest users, and that there are n of them.
func (c *elastic) wantSavedUsers(id actors.NodeID, n int) {
	c.t.Helper()
	users, damaged := node.LoadUsers(c.disks[id].Offline())
	if files := c.mapFiles(id); damaged || users.Version != c.newest.UsersVersion || len(users.List) != n || len(files) > 2 {
		c.t.Fatalf("node %v has %d users of version %d in %v, damaged: %v; want %d of version %d",
			id, len(users.List), users.Version, files, damaged, n, c.newest.UsersVersion)
	}
}

func TestChangeOfOneUserSendsAndWritesLittle(t *testing.T) {
	const existing, changes = 1000, 100
	c := newElastic(t, 7) // some nodes have no replica of the directory group
	c.changeUsers(directory.UserChange{Set: manyUsers("old", existing)})
	c.world.Run(time.Second)
	all, _ := node.LoadUsers(c.disks[1].Offline())
	var sent, written int
	c.world.Observe(sim.KindsOf(sim.Sent, sim.DiskDone), func(e *sim.Event) {
		switch m := e.Message.(type) {
		case wire.ClusterMap:
			sent += e.Size
		case actors.FileSealed:
			if strings.HasPrefix(m.File, "map-") {
				written += len(bytes.Join(c.disks[e.Node].Pieces(m.File), nil))
			}
		}
	})
	for i, user := range manyUsers("new", changes) {
		c.changeUsers(directory.UserChange{Set: []directory.User{user}, Delete: []string{fmt.Sprint("old", i)}})
	}
	for id := range actors.NodeID(7) {
		c.wantSavedUsers(id+1, existing)
	}
	if limit := 7 * changes * all.Size() / 10; sent > limit || written > limit {
		t.Errorf("the nodes sent %d bytes and wrote %d; the limit is %d, a tenth of all users for each change", sent, written, limit)
	}
}

func TestUsersInTwoFiles(t *testing.T) {
	c := newElastic(t, 3)
	c.changeUsers(directory.UserChange{Set: manyUsers("old", 100)})
	base := c.mapFiles(3)[0]
	c.changeUsers(directory.UserChange{Delete: []string{"old1"}})
	c.world.Crash(3)
	c.world.Restart(3)
	c.world.Run(3 * time.Second)
	c.wantSavedUsers(3, 99)

	c.world.Crash(3)
	c.disks[3].FlipPiece(base, 0, 9)
	_, err := node.LoadMap(c.disks[3].Offline())
	if _, damaged := node.LoadUsers(c.disks[3].Offline()); !damaged || !strings.Contains(fmt.Sprint(err), base) {
		t.Errorf("with a damaged base: damaged %v, %v", damaged, err)
	}
}

// No field of a cluster map may be mistaken for a map file's reference to another file.
func TestMapFileWithEveryField(t *testing.T) {
	c := newElastic(t, 1)
	c.changeUsers(directory.UserChange{Set: manyUsers("old", 100)})
	c.command(directory.Command{Kind: directory.RecordBackup, Time: 1 << 31})
	c.command(directory.Command{Kind: directory.RecordArchive, Time: 1 << 32})
	c.world.Run(time.Second)
	c.wantSavedUsers(1, 100)
	if m, err := node.LoadMap(c.disks[1].Offline()); err != nil || m.LastBackup != 1<<31 || m.LastArchive != 1<<32 {
		t.Errorf("last backup %d, archive %d, %v", m.LastBackup, m.LastArchive, err)
	}
}

func TestDirectoryDigest(t *testing.T) {
	s := directory.State{Map: ring.Map{Epoch: 2}, Users: directory.Users{Version: 1, List: manyUsers("u", 10)}}
	for _, s.Map.Level = range []uint64{directory.UsersDeltaLevel - 1, directory.UsersDeltaLevel} {
		other := s
		other.Users.List = slices.Clone(s.Users.List)
		other.Users.List[3].Rules = "off"
		if node.NewDirectoryOf(s).Summary().Hash == node.NewDirectoryOf(other).Summary().Hash {
			t.Errorf("level %d: the hash ignores a user's rules", s.Map.Level)
		}
	}
	machine := node.NewDirectoryOf(s)
	many := testing.AllocsPerRun(1, func() { machine.Summary() })
	s.Users.List = s.Users.List[:1]
	machine = node.NewDirectoryOf(s)
	if few := testing.AllocsPerRun(1, func() { machine.Summary() }); many > few {
		t.Errorf("a status takes %v allocations with one user, and %v with ten", few, many)
	}
}
