package status

import (
	"slices"

	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// StoppedOn returns the nodes whose replica of the group p has stopped, for example after a panic.
func (v View) StoppedOn(p int) []ring.NodeID {
	return slices.DeleteFunc(slices.Clone(v.Holders(p)), func(id ring.NodeID) bool {
		s, _ := v.Answers[id].Replica(p)
		return s.Stopped == "" || s.Stopped == message.Restoring
	})
}
