package recovery

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
)

// A group that has lost entries may have older function libraries than the other groups, or none. So if any group may have lost
// entries, all stores adopt the newest libraries that any of them has, and no pending step changes them afterwards.
//
// Only partition 0 knows whether a pending step has committed. It takes part in every change of the libraries, so its own
// pending step is the only one that has to be considered.

// noteLibraries keeps a store's libraries for the report, and returns their [Replica.Libraries].
func (s *source) noteLibraries(libraries functions.Set) ID {
	if libraries.Version() == 0 {
		return 0
	}
	digest := libraries.Digest()
	id := ID(max(binary.BigEndian.Uint64(digest[:]), 1))
	if s.libraries[id] == nil {
		s.libraries[id] = libraries.Encode()
	}
	return id
}

// newestLibraries returns the newest libraries in the partition states that are kept, or nil. Other states may have changes
// that were never committed.
func (s reportSet) newestLibraries(partitions []Partition) (newest []byte, err error) {
	var version uint64
	isSeen := map[ID]bool{0: true}
	for _, p := range partitions {
		if len(p.Copies) == 0 {
			continue
		}
		report := s.reports[slices.IndexFunc(s.reports, func(r Report) bool { return r.Node == p.Copies[0] })]
		id := report.replica(p.Partition).Libraries
		if isSeen[id] {
			continue
		}
		isSeen[id] = true
		libraries, err := functions.Decode(report.Libraries[id], &functions.Set{})
		if err != nil || libraries.Version() == 0 {
			return nil, fmt.Errorf("the function libraries in the report of node %d are damaged or missing: inspect the node again", report.Node)
		}
		if libraries.Version() > version {
			newest, version = report.Libraries[id], libraries.Version()
		}
	}
	return newest, nil
}
