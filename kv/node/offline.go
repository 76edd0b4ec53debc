package node

import (
	"errors"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/ring"
)

// ReadRuns returns the run IDs on a stopped node's disk: all of the node's own runs, and the last run that it met of
// each other node. A disk that lacks a run which another node has met is an older copy.
func ReadRuns[ID ~uint64](self actors.NodeID, disk journal.LogReader) (map[ring.NodeID][]ID, error) {
	logs := runLogsIn(disk.Logs())
	for i := range logs {
		read := disk.ReadLog(logs[i].name())
		if read.Err != nil && !errors.Is(read.Err, actors.ErrCorrupt) {
			return nil, read.Err
		}
		logs[i].records = read.Records
	}
	known, err := loadRuns(self, logs)
	ids := map[ring.NodeID][]ID{}
	for _, of := range known.all(self) {
		for _, run := range of.Runs {
			ids[ring.NodeID(of.Node)] = append(ids[ring.NodeID(of.Node)], ID(run))
		}
	}
	return ids, err
}
