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

func TestMemorySize(t *testing.T) {
	const refused = -1
	for text, want := range map[string]memorySize{
		"0": 0, "512": 512 * cli.MiB, "100mb": 100 * cli.MiB, "2G": 2 << 30, "2Gi": 2 << 30, " 1.5 GiB\r": 3 << 29, "2048kb": 2 * cli.MiB,
		"": refused, "-1": refused, "1kb": refused, "100b": refused, "2147483648": refused, "1gg": refused, "NaN": refused, "50%": refused,
	} {
		got := memorySize(refused)
		if err := got.Set(text); got != want || (err != nil) != (want == refused) {
			t.Errorf("%q is %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestFlagsReachTuning(t *testing.T) {
	for args, want := range map[string]server.Tuning{
		"": {Heartbeat: 100 * time.Millisecond, ClockDrift: 0.2, SnapshotRate: 64 * cli.MiB, CompactionBytes: 256 * cli.MiB},
		"--leases=false --clock-drift=0.1 --election-timeout=3s --heartbeat=500ms --snapshot-every=8 --snapshot-rate=0 --journal-generation=32": {
			DisableLeases: true, ClockDrift: 0.1, ElectionTimeout: 3 * time.Second, Heartbeat: time.Second / 2,
			SnapshotBytes: 8 * cli.MiB, SnapshotRate: -1, CompactionBytes: 32 * cli.MiB,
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
