package main

import (
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/ring"
)

func TestSettingsReachNode(t *testing.T) {
	var s settings
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	s.add(flags)
	args := []string{"--leases=false", "--clock-drift=0.1", "--election-timeout=3s", "--heartbeat=500ms",
		"--snapshot-every=8", "--snapshot-rate=2", "--journal-generation=32"}
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	c := s.apply(node.Default(ring.Map{}))
	if err := s.validate(); err != nil {
		t.Error(err)
	}
	if c.Raft.Leases || c.Raft.ClockDrift != 0.1 || c.Raft.ElectionTimeout != 3*time.Second || c.Raft.HeartbeatInterval != time.Second/2 {
		t.Errorf("the settings of groups are %+v", c.Raft)
	}
	if c.Logs != (node.LogLimits{}) {
		t.Errorf("snapshots come earlier than was asked for: %+v", c.Logs)
	}
	if c.SnapshotBytes != 8*mib || c.Raft.TrailingBytes != 2*mib || c.Snapshots.BytesPerSecond != 2*mib || c.GenerationBytes != 32*mib {
		t.Errorf("snapshots after %d bytes, and %d are kept; %d a second; generations of %d",
			c.SnapshotBytes, c.Raft.TrailingBytes, c.Snapshots.BytesPerSecond, c.GenerationBytes)
	}
}

func TestDefaultSettings(t *testing.T) {
	want := node.Default(ring.Map{})
	if c := defaults().apply(want); c.Raft.ElectionTimeout != want.Raft.ElectionTimeout || c.Raft.TrailingBytes != want.Raft.TrailingBytes ||
		c.SnapshotBytes != want.SnapshotBytes || c.GenerationBytes != want.GenerationBytes || c.Snapshots != want.Snapshots || c.Logs != want.Logs {
		t.Errorf("%+v, want %+v", c, want)
	}
}

// A follower whose vote lease is shorter than its leader assumes would break reads.
func TestElectionTimeoutsDiffer(t *testing.T) {
	mine := serverConfig{settings: defaults()}
	other := mine
	other.settings.election *= 2
	if mine.network() == other.network() {
		t.Error("they would talk to each other")
	}
	other = mine
	other.settings.rate, other.settings.leases = 1, false
	if mine.network() != other.network() {
		t.Error("what each node may choose for itself keeps them apart")
	}
}

func TestMemorySize(t *testing.T) {
	const refused = -1
	for text, want := range map[string]memorySize{
		"0": 0, "512": 512 * mib, "100mb": 100 * mib, "2G": 2 << 30, "2Gi": 2 << 30, " 1.5 GiB\r": 3 << 29, "2048kb": 2 * mib,
		"": refused, "-1": refused, "1kb": refused, "100b": refused, "2147483648": refused, "1gg": refused, "NaN": refused, "50%": refused,
	} {
		got := memorySize(refused)
		if err := got.Set(text); got != want || (err != nil) != (want == refused) {
			t.Errorf("%q is %d, %v; want %d", text, got, err, want)
		}
	}
}
