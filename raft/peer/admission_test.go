package peer_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A storedTape needs disk space for the words that begin with a plus sign.
type storedTape struct{ tape }

func (*storedTape) SnapshotBytes() int                        { return 0 }
func (*storedTape) Grows(command []byte) bool                 { return command[0] == '+' }
func (*storedTape) WithoutDiskGrowth(c []byte) ([]byte, bool) { return c, false }

func TestWaitForDiskSpaceIsLimited(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &storedTape{} }, 1)
	s.elect()
	s.turn(post{node, peer.DiskLimits{Share: 1}})
	write, deletion := strings.Repeat("+", 1000), strings.Repeat("-", 1000)
	s.turn(command(1, write), command(2, write), command(3, deletion))
	s.pass(time.Second)
	s.turn(command(4, write))
	expect(t, "while the first waits for space", responses(s.take()))

	grant := post{node, peer.SpaceAnswer{Granted: true}}
	s.turn(grant)
	expect(t, "once it has space", responses(s.take()), "2 Overloaded ")
	s.turn(grant)
	s.turn(grant)
	s.saved()
	expect(t, "once all have space", responses(s.take()), "1 Done "+write+"@2", "3 Done "+deletion+"@3", "4 Done "+write+"@4")
}
