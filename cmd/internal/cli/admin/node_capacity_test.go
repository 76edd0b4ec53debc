package admin

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// In a limitedCluster each replica takes 10 MiB, and each node has the same memory limit.
type limitedCluster struct {
	*scriptedCluster
	limit uint64
}

func (c limitedCluster) Status(ctx context.Context, node actors.NodeID) (wire.NodeStatus, error) {
	s, err := c.scriptedCluster.Status(ctx, node)
	for i := range s.Replicas {
		s.Replicas[i].Summary.MemoryBytes = 10 << 20
	}
	s.MaxMemory, s.Full = c.limit, s.DataBytes() >= c.limit
	return s, err
}

func TestChangesThatDoNotFit(t *testing.T) {
	const sizes = "would need 40 MiB, but its --max-memory is 34 MiB (it holds 30 MiB now)"
	for _, c := range []struct {
		name            string
		command         directory.Command
		limit           uint64
		dryRun, refused bool
		says            string
	}{
		{"remove", directory.Command{Kind: directory.Remove}, 34 << 20, false, true, sizes},
		{"dry run", directory.Command{Kind: directory.Remove}, 34 << 20, true, true, sizes},
		{"drain", directory.Command{Kind: directory.Drain}, 34 << 20, false, true, sizes},
		{"fits", directory.Command{Kind: directory.Remove}, 41 << 20, false, false, "to copy"},
		{"factor", directory.Command{Kind: directory.Configure, Settings: ring.Settings{Replicas: 4}}, 34 << 20, false, false, sizes},
	} {
		cluster := limitedCluster{newScriptedCluster(t), c.limit}
		var out strings.Builder
		r := adminRun{adminFlags{dryRun: c.dryRun}, cluster, &out, &out}
		r.Timeout = time.Second
		err := r.change(t.Context(), c.command, []string{"4"})
		if err != nil {
			out.WriteString(err.Error())
		}
		if changed := cluster.m.Epoch > 2; (err != nil) != c.refused || changed == c.refused || !strings.Contains(out.String(), c.says) {
			t.Errorf("%s: map changed: %v\n%s", c.name, changed, &out)
		}
	}
}

func TestStatusNamesWhatBlocksTheLevel(t *testing.T) {
	for _, c := range []struct {
		level       uint64
		silent, old []ring.NodeID
		says, lacks string
	}{
		{store.FirstLevel, []ring.NodeID{4}, nil, "is blocked by node 4 (no answer", "reject writes"},
		{store.FirstLevel, []ring.NodeID{4}, nil, "WARNING  --max-memory is not enforced on nodes 1, 2 and 3", "NOTE"},
		{store.TypesLevel - 1, nil, []ring.NodeID{2}, "is blocked by node 2 (older release", "WARNING  feature level"},
		{store.Level, []ring.NodeID{4}, nil, "reject writes", "feature level"},
	} {
		cluster := limitedCluster{newScriptedCluster(t), 1 << 20}
		cluster.m.Level, cluster.silent, cluster.old = c.level, c.silent, c.old
		var out strings.Builder
		err := printStatus(&out, status.Summarize(status.Observe(t.Context(), cluster)), false)
		if err != nil || !strings.Contains(out.String(), c.says) || strings.Contains(out.String(), c.lacks) {
			t.Errorf("want %q and no %q (%v):\n%s", c.says, c.lacks, err, &out)
		}
	}
}
