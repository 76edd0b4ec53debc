package tuning

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/server/setup"
)

func TestBudgetSources(t *testing.T) {
	const gib = 1024 * mib
	for _, c := range []struct {
		sizes        memorySizes
		wantMiB      int64
		source       string
		availableMiB int64
	}{
		{memorySizes{flag: gib, variable: 2 * gib, container: 3 * gib, machine: 8 * gib}, 1024, "--memory-budget", 3072},
		{memorySizes{variable: 2 * gib, container: 3 * gib, machine: 8 * gib}, 2048, "GOMEMLIMIT", 3072},
		{memorySizes{container: 3 * gib, machine: 8 * gib}, 3072, "container", 3072},
		{memorySizes{container: 3 * gib}, 3072, "container", 3072},
		{memorySizes{container: 100 * gib, machine: 10 * gib}, 9216, "machine", 10240},
		{memorySizes{machine: 4 * gib}, 3584, "machine", 4096},
		{memorySizes{machine: gib}, 768, "machine", 1024},
		{memorySizes{}, 0, "machine", 0},
	} {
		got := c.sizes.budget()
		if got.Bytes != c.wantMiB*mib || !strings.Contains(got.Source, c.source) || got.Available != c.availableMiB*mib {
			t.Errorf("%+v: got %+v, want %d MiB from %s", c.sizes, got, c.wantMiB, c.source)
		}
	}
}

func TestGarbageMakesWayForSockets(t *testing.T) {
	l := newMemoryLimit(memorySizes{flag: 512 * mib, machine: 8192 * mib}.budget())
	l.AddNode(setup.NodeMemory{DataBytes: func() uint64 { return 0 }, SocketBytes: func() int64 { return 50 * mib }})
	usual, headroom, command := l.shares.RuntimeLimit(), l.shares.Garbage, l.shares.CommandBytes()
	for needed, want := range map[int64]int64{300 * mib: usual - 50*mib - command, 420 * mib: 420*mib + headroom, usual: usual} {
		if got := l.choose(setup.ProcessMemory{Needed: needed}); got != want {
			t.Errorf("with %d MiB in use, the limit is %d MiB, want %d MiB", needed/mib, got/mib, want/mib)
		}
	}
}

func TestRuntimeLimit(t *testing.T) {
	shares := setup.DivideMemory(512 * mib)
	usual := shares.RuntimeLimit()
	withReserve := usual - shares.CommandBytes()
	for _, c := range []struct {
		name                  string
		container             int64
		data, needed, outside int64
		want                  int64
	}{
		{"idle", 0, 0, 10 * mib, 20 * mib, withReserve},
		{"little headroom", 0, shares.Data, usual - shares.Garbage - 20*mib, 20 * mib, usual - 10*mib},
		{"full buffers and a burst of writes", 0, shares.Data + 20*mib, usual, 20 * mib, usual},
		{"huge pages", 0, shares.Data, 300 * mib, shares.Process*3/4 + 5*mib, withReserve - 5*mib},
		{"many huge pages", 0, shares.Data, 300 * mib, 500 * mib, withReserve - shares.Garbage/2},
		{"too much data that still leaves headroom", 0, 300 * mib, 320 * mib, 0, usual},
		{"too much data", 0, 400 * mib, 440 * mib, 0, 550 * mib},
		{"data that is still loading", 0, 0, 800 * mib, 0, 1000 * mib},
		{"too much data for the container", 512 * mib, 400 * mib, 440 * mib, 0, usual},
		{"too much data in a larger container", 1024 * mib, 800 * mib, 880 * mib, 0, setup.DivideMemory(1024 * mib).RuntimeLimit()},
	} {
		l := newMemoryLimit(memorySizes{flag: shares.Total, container: c.container, machine: 8192 * mib}.budget())
		l.AddNode(setup.NodeMemory{Shares: shares, DataBytes: func() uint64 { return uint64(c.data) }})
		if got := l.choose(setup.ProcessMemory{Needed: c.needed, Outside: c.outside}); got != c.want {
			t.Errorf("%s: the limit is %d MiB, want %d MiB", c.name, got/mib, c.want/mib)
		}
	}
}
