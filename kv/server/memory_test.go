package server

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

func TestDataDirectoryKeepsItsChoiceOfMemoryLimit(t *testing.T) {
	const small, large = 512 * mib, 4096 * mib
	type step func(dir string) nodeConfig
	binary := func(budget, limit int64, choice setup.LimitChoice) step {
		return func(string) nodeConfig {
			return nodeConfig{memoryBudget: budget, maxMemory: limit, process: &setup.Process{MemoryLimit: choice}}
		}
	}
	plain, auto, off := binary(small, 0, setup.LimitAsBefore), binary(small, 0, setup.LimitFromBudget), binary(small, 0, setup.NoLimit)
	sized := binary(small, 7*mib, setup.LimitAsBefore)
	// Like an earlier release, an embedded node neither reads nor writes the note.
	embedded := func(string) nodeConfig { return nodeConfig{memoryBudget: small} }
	damaged := func(dir string) nodeConfig {
		if err := os.Truncate(filepath.Join(dir, memoryNote), 3); err != nil {
			t.Fatal(err)
		}
		return plain(dir)
	}
	share := budget.Divide(small).Data
	for _, c := range []struct {
		name   string
		starts []step
		want   int64
	}{
		{"new", []step{plain}, share},
		{"a larger budget", []step{plain, binary(large, 0, setup.LimitAsBefore)}, large / 2},
		{"a size", []step{plain, sized}, 7 * mib},
		{"a size for the first start", []step{sized, plain}, share},
		{"explicit zero", []step{off}, 0},
		{"explicit zero, remembered", []step{plain, off, plain}, 0},
		{"embedded", []step{embedded}, 0},
		{"existing", []step{embedded, plain, plain}, 0},
		{"existing, then auto", []step{embedded, auto, plain}, share},
		{"a rollback in between", []step{plain, embedded, plain}, share},
		{"a damaged note", []step{plain, damaged, plain}, share},
	} {
		dir := t.TempDir()
		var config nodeConfig
		for _, next := range c.starts {
			config = next(dir)
			config.dir, config.log = dir, slog.New(slog.DiscardHandler)
			store, err := disk.Open(dir, disk.Identity{Cluster: 1, Node: 1})
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(config.chooseMemoryLimit(store), store.Close()); err != nil {
				t.Fatal(err)
			}
		}
		if config.maxMemory != c.want {
			t.Errorf("%s: the limit is %d, want %d", c.name, config.maxMemory, c.want)
		}
	}
}
