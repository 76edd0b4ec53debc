package serve

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server"
)

func TestFlagsReachTuning(t *testing.T) {
	for args, want := range map[string]server.Tuning{
		"": {
			Heartbeat: 100 * time.Millisecond, ClockDrift: 0.2, SnapshotRate: 64 * cli.MiB, CompactionBytes: 256 * cli.MiB,
			CompareInterval: cli.Day,
		},
		"--leases --clock-drift=0.1 --election-timeout=3s --heartbeat=500ms --snapshot-every=8 --snapshot-rate=0 --journal-generation=32 " +
			"--compare-every=never": {
			Leases: true, ClockDrift: 0.1, ElectionTimeout: 3 * time.Second, Heartbeat: time.Second / 2,
			SnapshotBytes: 8 * cli.MiB, SnapshotRate: -1, CompactionBytes: 32 * cli.MiB, CompareInterval: -1,
		},
	} {
		var s settings
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		s.add(flags)
		if err := errors.Join(flags.Parse(strings.Fields(args)), s.validate()); err != nil || s.tuning() != want {
			t.Errorf("%q: %+v, %v", args, s.tuning(), err)
		}
	}
}
