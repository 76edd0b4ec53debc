package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// An old copy of a data directory may be a majority by itself, and only another node can detect that it is outdated. A
// supervisor restarts the process, perhaps while that node is unreachable. So the node seals one of these files before
// it halts. Only the name counts; the content is the reason, for people.
//
// Until another node's heartbeat reaches such a node, it serves old data. It loses the writes that it accepts meanwhile, and the
// changes of users or members that other nodes forward to it. It refuses forwarded data commands.
const (
	outdatedFile = "outdated"
	removedFile  = "removed"
)

// outdated notifies a node that its data directory must never serve again.
type outdated struct{ Reason error }

// markTimeout ends the wait for a disk that does not seal the file.
type markTimeout struct{}

// CheckUsable returns why the node id must not start on a disk, if an earlier process has recorded that.
func CheckUsable(files FileReader, id ring.NodeID) error {
	names, _ := files.List() // a disk that cannot be listed fails with a better message when it is opened
	switch {
	case slices.Contains(names, removedFile):
		return RemovedError(id)
	case slices.Contains(names, outdatedFile):
		return fmt.Errorf("node %d: its data directory is an older copy, as another node reported during an earlier run. Start it with the "+
			"directory that it used most recently, or leave it stopped. See docs/operate/troubleshooting.md#older-copy", id)
	}
	return nil
}

// MarkRemoved records on a stopped node's disk that the node is no longer a member.
func MarkRemoved(files FileWriter, id ring.NodeID) error {
	_, err := files.Write(removedFile, []byte(RemovedError(id).Error()))
	if err == nil {
		_, err = files.Seal(removedFile)
	}
	return err
}

// retire stops all replicas at once, and halts the node when its disk has recorded the reason.
func (n *Node) retire(ctx actors.Context, reason error) {
	n.retired = reason
	ctx.Stop(n.local(heartbeatsName))
	if n.directory.leads {
		ctx.Stop(n.local(controller.Name))
	}
	for _, p := range n.peers {
		ctx.Stop(p.ref)
	}
	for _, g := range n.removed {
		ctx.Stop(n.local(message.PeerName(g)))
	}
	file := outdatedFile
	if errors.Is(reason, ErrRemoved) {
		file = removedFile
	}
	ctx.Disk().WriteFile(file, []byte(reason.Error()))
	ctx.Disk().SealFile(file)
	ctx.After(n.config.Raft.ElectionTimeout, markTimeout{})
}

// receiveRetired handles a message after [Node.retire].
func (n *Node) receiveRetired(ctx actors.Context, m actors.Message) {
	const unrecorded = "%w. The disk has not recorded this (%v), so do not start the node on this directory again"
	switch m := m.(type) {
	case actors.FileSealed:
		if m.Err != nil {
			n.endRetired(ctx, fmt.Errorf(unrecorded, n.retired, m.Err))
		} else {
			n.endRetired(ctx, n.retired)
		}
	case markTimeout:
		n.endRetired(ctx, fmt.Errorf(unrecorded, n.retired, "the disk is not responding"))
	}
}

// endRetired halts the node, or leaves that to [Config.OnRemoved].
func (n *Node) endRetired(ctx actors.Context, reason error) {
	if errors.Is(reason, ErrRemoved) && n.config.OnRemoved != nil {
		n.config.OnRemoved(reason)
		return
	}
	ctx.Halt(reason)
}
