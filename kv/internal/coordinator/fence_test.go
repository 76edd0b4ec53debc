package coordinator_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// doAsMaster runs a command under a master epoch. It uses a new router, which cannot know of other masters.
func (w *world) doAsMaster(epoch uint64, text, want string) {
	w.t.Helper()
	c := w.parse(text)
	c.MasterEpoch = epoch
	config := router.ActorConfig{Contacts: []actors.NodeID{1}, Once: true, PieceBytes: 1 << 10}
	master := w.Spawn(client.Node, fmt.Sprint("master/", int64(w.Now())), router.NewActor(config))
	w.Send(master, router.Submit{Calls: []*router.Call{&c.Call}})
	w.expect([]*command{c}, want)
}

func TestAnyAnswerOfANewMasterFencesItsKeys(t *testing.T) {
	w, epoch, long := newWorld(t), uint64(1), strings.Repeat("x", 10<<10)
	w.do("RPUSH {a}jobs job", "[1]")
	for _, answer := range [][2]string{
		{"GET a", "[nil]"},
		{"DEL a", "[0]"},
		{"MGET a c", "[nil nil]"},
		{"DEL a c", "[0]"},
		{"BLPOP a 0.1", "[nil]"},
	} {
		for _, abandoned := range []string{
			"SET a old", "SET a " + long, "BLPOP {a}jobs 1", "MSET a old d old", "MSET d old a " + long,
			"lua return redis.call('mset', 'a', 'old', 'd', 'old')",
		} {
			epoch++
			w.doAsMaster(epoch, answer[0], answer[1])
			w.doAsMaster(epoch-1, abandoned, "[Unavailable]")
		}
	}
	w.do("MGET a d", "[nil nil]")
	w.do("LPOP {a}jobs", "[job]")
}

func TestFenceFollowsMovedKeys(t *testing.T) {
	w := newWorld(t)
	w.doAsMaster(7, "SET a new", "[OK]")
	m := w.clusterMap
	m.Epoch, m.Resize = 2, ring.Resize{Partitions: 2, Epoch: 2, From: 4}
	for n := range actors.NodeID(3) {
		w.Send(actors.Ref{Node: n + 1, Name: wire.CoordinatorName}, wire.ClusterMap{Map: m})
	}
	w.Run(5 * time.Second)
	w.do("GET a", "[new]") // the client learns the layout, so its next command goes to the new partition
	abandoned := w.parse("SET a old")
	abandoned.MasterEpoch = 5
	w.Send(client, router.Submit{Calls: []*router.Call{&abandoned.Call}})
	w.expect([]*command{abandoned}, "[Unavailable]")
}
