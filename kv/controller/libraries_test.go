package controller

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// Three nodes hold all partitions, so more partitions add only copies of the libraries.
func TestMorePartitionsNeedMemoryForLibraries(t *testing.T) {
	const mib = 1 << 20
	w := newModelOf(t, 1, "", "", "")
	for _, row := range []struct {
		keys, libraries uint64
		count           int
		want            string
	}{
		{190 * mib, 0, 16, ""},
		{10 * mib, 16 * mib, 4, ""},
		{10 * mib, 16 * mib, 16, "including 256 MiB for function libraries"},
		{150 * mib, 4 * mib, 16, "including 64 MiB for function libraries"},
	} {
		answers := map[ring.NodeID]wire.NodeStatus{}
		for _, member := range w.m.Members {
			status := w.status(actors.NodeID(member.ID), wire.StatusRequest{})
			status.MaxMemory = 200 * mib
			for i := range status.Replicas {
				if r := &status.Replicas[i]; r.Group == wire.Group(0) {
					r.Summary.MemoryBytes, r.Summary.LibraryBytes = row.keys+row.libraries, row.libraries
				}
			}
			answers[member.ID] = status
		}
		got := ResizeShortages(w.m, row.count, answers)
		if (len(got) == 0) != (row.want == "") || (len(got) > 0 && !strings.Contains(got[0].Sizes, row.want)) {
			t.Errorf("%+v: got %v", row, got)
		}
	}
}
