package server

import (
	"log/slog"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

func TestTuningReachesNode(t *testing.T) {
	c := Tuning{
		Leases: true, ClockDrift: 0.1, ElectionTimeout: 3 * time.Second, Heartbeat: time.Second / 2,
		SnapshotBytes: 8 * mib, SnapshotRate: 2 * mib, CompactionBytes: 32 * mib,
	}.apply(node.Default(ring.Map{}))
	if !c.Raft.Leases || c.Raft.ClockDrift != 0.1 || c.Raft.ElectionTimeout != 3*time.Second || c.Raft.HeartbeatInterval != time.Second/2 {
		t.Errorf("the settings of groups are %+v", c.Raft)
	}
	if c.Logs != (node.LogLimits{}) {
		t.Errorf("snapshots come earlier than was asked for: %+v", c.Logs)
	}
	if c.SnapshotBytes != 8*mib || c.Raft.TrailingBytes != 2*mib || c.Snapshots.BytesPerSecond != 2*mib || c.GenerationBytes != 32*mib {
		t.Errorf("snapshots after %d bytes, and %d are kept; %d a second; generations of %d",
			c.SnapshotBytes, c.Raft.TrailingBytes, c.Snapshots.BytesPerSecond, c.GenerationBytes)
	}
	if rate := (Tuning{SnapshotRate: -1}).apply(c).Snapshots.BytesPerSecond; rate != 0 {
		t.Errorf("an unlimited rate is %d", rate)
	}
}

func TestDefaultTuning(t *testing.T) {
	want := node.Default(ring.Map{})
	if c := (Tuning{}).withDefaults().apply(want); !reflect.DeepEqual(c, want) {
		t.Errorf("%+v, want %+v", c, want)
	}
}

// If a follower's election timeout were shorter than its leader assumes, the leader's lease would allow stale reads.
func TestElectionTimeoutsDiffer(t *testing.T) {
	mine := nodeConfig{tuning: Tuning{}.withDefaults()}
	other := mine
	other.tuning.ElectionTimeout *= 2
	if mine.network() == other.network() {
		t.Error("they would talk to each other")
	}
	other = mine
	other.tuning.SnapshotRate, other.tuning.Leases = mib, true
	if mine.network() != other.network() {
		t.Error("what each node may choose for itself keeps them apart")
	}
}

// Other machines cannot reach 0.0.0.0.
func TestWarnOfMembers(t *testing.T) {
	var said strings.Builder
	members := []ring.Member{{ID: 1, Address: "0.0.0.0:7100", Redis: "a:7000"}, {ID: 2, Address: "b:7100", Redis: "[::]:7000"}}
	nodeConfig{shape: setup.Shape{Members: members}, log: slog.New(slog.NewTextHandler(&said, nil))}.warnOfMembers()
	if got := said.String(); strings.Count(got, "\n") != 2 || !strings.Contains(got, "member=1 address=0.0.0.0:7100") ||
		!strings.Contains(got, "member=2 address=[::]:7000") {
		t.Errorf("said %s", got)
	}
}

// Without --http a node continues if the default port is taken.
func TestDefaultHTTPPortTaken(t *testing.T) {
	taken, err := net.Listen("tcp", loopback(0))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	log := slog.New(slog.DiscardHandler)
	if l, err := (httpAddress{taken.Addr().String(), true}).listen(log); l != nil || err != nil {
		t.Errorf("the default port is taken: %v, %v", l, err)
	}
	if _, err := (httpAddress{taken.Addr().String(), false}).listen(log); err == nil {
		t.Error("a port that was asked for is taken, and there is no error")
	}
}

func TestLocalHTTPPorts(t *testing.T) {
	members := []ring.Member{{Address: "127.0.0.1:7201", Redis: "127.0.0.1:7101"}}
	for first, want := range map[httpAddress][]string{
		{"127.0.0.1:7200", true}: {"127.0.0.1:7200", "127.0.0.1:7202", "127.0.0.1:7203"},
		{"0.0.0.0:7200", false}:  {"0.0.0.0:7200", "0.0.0.0:7201", "0.0.0.0:7202"},
		{}:                       {"", "", ""},
	} {
		for i, want := range want {
			if got := first.of(members, i).address; got != want {
				t.Errorf("%+v, node %d: %s, want %s", first, i+1, got, want)
			}
		}
	}
}
