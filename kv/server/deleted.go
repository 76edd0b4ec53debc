package server

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// dispensablePause is the interval at which a node whose data directory was deleted checks whether the cluster still
// needs it.
const dispensablePause = time.Second

// diskFailed stops the node, because its writes are no longer durable. If its data directory was deleted, its memory may
// hold the last copy of the data. The node then refuses new data and stays available for a backup, until the other nodes
// can do without it.
func (s *Server) diskFailed(err error) {
	c := &s.config
	refusing := false
	for errors.Is(err, disk.ErrDeleted) && s.life.Err() == nil && !isDispensable(status.Observe(s.life, s.router), c.self.ID) {
		if !refusing {
			refusing = true
			s.engine.Send(actors.Ref{Node: actors.NodeID(c.self.ID), Name: wire.Name}, node.DiskLost{})
			c.log.Error("the data directory is gone, and no majority of other nodes has the data on disk: rejecting new data; "+
				"run 'understudy backup' now, before this node stops", "error", err)
		}
		sleep(s.life, dispensablePause)
	}
	c.failed(fmt.Errorf("data directory %s: %w", c.dir, err))
}

// isDispensable reports whether each group of a node keeps a majority of intact replicas without that node.
func isDispensable(v status.View, self ring.NodeID) bool {
	return len(v.GroupsWhere(func(p int) bool {
		intact := slices.DeleteFunc(slices.Clone(v.OwnersOf(p)), func(id ring.NodeID) bool {
			process := v.Answers[id].Process
			return id == self || !v.Works(id, p) || process.DirectoryDeleted || process.MissingFile != ""
		})
		return v.Owns(self, p) && 2*len(intact) <= len(v.OwnersOf(p))
	})) == 0
}
