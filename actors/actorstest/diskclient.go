package actorstest

import (
	"errors"
	"fmt"

	"github.com/understudy-kv/understudy/actors"
)

// A diskClient is an actor that runs jobs on its disk and records the answers.
type diskClient struct{ probe }

// newDiskClient starts a disk client on a node.
func newDiskClient(w World, node actors.NodeID) *diskClient {
	c := &diskClient{}
	c.script = func(ctx actors.Context, from actors.Ref, m actors.Message) {
		if j, ok := m.(job); ok {
			j(ctx.Disk())
		} else if _, ok := m.(actors.Started); !ok && from != (actors.Ref{}) {
			c.fail("the disk answered from %v, want no sender", from)
		}
	}
	w.Spawn(node, "disk-client", c)
	return c
}

// restartDiskClient crashes and restarts a node, and starts a new disk client there.
func restartDiskClient(w World, node actors.NodeID) *diskClient {
	w.Crash(node)
	w.Restart(node)
	return newDiskClient(w, node)
}

// ask runs j on a node, waits until the client has received n answers of type M in total, and returns them.
func ask[M actors.Message](w World, c *diskClient, node actors.NodeID, n int, j job) ([]M, error) {
	w.Post(actors.Ref{Node: node, Name: "disk-client"}, j)
	err := settle(w, fmt.Sprintf("%d answers of type %T", n, *new(M)), func() bool {
		return len(received[M](&c.probe)) >= n
	})
	return received[M](&c.probe), errors.Join(err, c.err())
}

// one runs j on node 1 and returns the next answer of type M.
func one[M actors.Message](w World, c *diskClient, j job) (M, error) {
	n := len(received[M](&c.probe)) + 1
	answers, err := ask[M](w, c, 1, n, j)
	if err != nil {
		return *new(M), err
	}
	return answers[n-1], nil
}
