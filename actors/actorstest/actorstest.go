// Package actorstest is a conformance test suite for implementations of package actors.
//
// Every observable guarantee of that package has a [Check]. An implementation under test is called a world. Worlds that
// pass all checks are interchangeable, so the results of a simulation also hold in production.
package actorstest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/actors"
)

// A World is an implementation of package actors. It starts with nodes 1, 2 and 3 running and connected, without actors
// or data. The suite calls it from one goroutine.
type World interface {
	// Spawn starts the actor a on a running node. Its Started message has no sender.
	Spawn(node actors.NodeID, name string, a actors.Actor)
	// Post delivers m to the actor to, without a sender.
	Post(to actors.Ref, m actors.Message)
	// Settle runs the world until done returns true, and reports whether that happened. A simulation calls done after
	// each event, and a real implementation polls it. The time limit must be generous: seconds of real time, or minutes
	// of simulated time.
	Settle(done func() bool) bool
	// Crash stops a running node immediately. Its actors are lost, and its disk may lose unsynced data.
	Crash(node actors.NodeID)
	// Restart starts a crashed or halted node with its existing disk, and without actors.
	Restart(node actors.NodeID)
	// Damage flips a bit on the disk of a stopped node. content is the synced record or sealed piece to damage, in the
	// named log or file.
	Damage(node actors.NodeID, name string, content []byte)
	// Halted returns the error that an actor of the node passed to Halt, or nil if the node has not halted. A halted
	// node is stopped, as after a crash.
	Halted(node actors.NodeID) error
	// Marked returns how many times the node's actors have reached the named mark since the node started.
	Marked(node actors.NodeID, name string) int
}

// A Check tests one guarantee of package actors.
type Check struct {
	Name string
	// Run takes a new world, and returns an error if the world violates the guarantee.
	Run func(w World) error
}

// Checks returns the whole suite, which ends with the [DiskChecks].
func Checks() []Check {
	return slices.Concat(lifeChecks, messageChecks, flushChecks, timerChecks, nodeChecks, markChecks, DiskChecks())
}

// DiskChecks returns the checks of [actors.Disk]. They neither set timers nor send
// messages between nodes.
func DiskChecks() []Check { return slices.Concat(diskChecks, logChecks, fileChecks) }

// Run runs every check, each with a new world.
func Run(t *testing.T, newWorld func(t *testing.T) World) { run(t, Checks(), newWorld) }

// RunDisk is like [Run], but runs only the [DiskChecks].
func RunDisk(t *testing.T, newWorld func(t *testing.T) World) { run(t, DiskChecks(), newWorld) }

func run(t *testing.T, checks []Check, newWorld func(t *testing.T) World) {
	for _, check := range checks {
		t.Run(check.Name, func(t *testing.T) {
			if err := check.Run(newWorld(t)); err != nil {
				t.Error(err)
			}
		})
	}
}

// settle lets the world run until done reports true. The error names what did not happen.
func settle(w World, what string, done func() bool) error {
	if !w.Settle(done) {
		return fmt.Errorf("timed out waiting for %s", what)
	}
	return nil
}
