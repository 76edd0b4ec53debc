package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/kv/server"
)

// A leader that is told to end while clients write transfers its leadership first: its last
// line counts all that it led, and the terms say that no election failed. The election
// timeout is so long that a process without CPU for a second begins no election.
func TestShutdownTransfersLeadership(t *testing.T) {
	if testing.Short() {
		t.Skip("short: starts processes")
	}
	t.Setenv("UNDERSTUDY_TEST_PROCESS", "1")
	said := filepath.Join(t.TempDir(), "said")
	output, err := os.Create(said)
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	p := &localCluster{Data: t.TempDir(), Flags: []string{"--partitions", "8", "--election-timeout", "5s"}, Output: output, Errors: os.Stderr}
	defer p.Stop()
	if err := p.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	w := startWriters(t, p, 4)
	w.waitFor(t, 50)
	before := waitUntil(t, p, "all partitions are led", everyPartitionIsLed)
	victim := before.Partitions[0].Leader
	led := 0
	for _, p := range before.Partitions {
		if p.Leader == victim {
			led++
		}
	}
	p.End(int(victim-1), syscall.SIGTERM)
	w.waitFor(t, 50)
	words, err := os.ReadFile(said)
	if want := fmt.Sprintf("transferred leadership of %d partitions\n", led); !strings.Contains(string(words), want) {
		t.Errorf("of %d partitions, the nodes said (%v)\n%s", led, err, words)
	}
	after := waitUntil(t, p, "all partitions are led", everyPartitionIsLed)
	for i, p := range after.Partitions {
		was := before.Partitions[i]
		if (was.Leader == victim && (p.Leader == victim || p.Term != was.Term+1)) || (was.Leader != victim && p.Term != was.Term) {
			t.Errorf("partition %d was led by %d in term %d, and then by %d in term %d",
				i, was.Leader, was.Term, p.Leader, p.Term)
		}
	}
	w.stop()
	w.readBack(t)
}

func everyPartitionIsLed(s clusterStatus) bool {
	for _, p := range s.Partitions {
		if p.Leader == 0 {
			return false
		}
	}
	return len(s.Partitions) > 0
}

// waitUntil returns the first status, told by any node that runs, of which something is true.
func waitUntil(t *testing.T, p *localCluster, what string, is func(clusterStatus) bool) clusterStatus {
	t.Helper()
	var s clusterStatus
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if s = statusOf(t, runningAddress(t, p)); is(s) {
			return s
		}
	}
	t.Fatalf("waited in vain until %s: %+v", what, s)
	return s
}

// runningAddress is the address of some node that runs.
func runningAddress(t *testing.T, p *localCluster) string {
	t.Helper()
	for i, cmd := range p.Commands {
		if cmd != nil {
			member, err := parseMember(p.Members[i])
			if err != nil {
				t.Fatal(err)
			}
			return member.Address
		}
	}
	t.Fatal("no node runs")
	return ""
}

func TestFlagsReachTuning(t *testing.T) {
	for args, want := range map[string]server.Tuning{
		"": {Heartbeat: 100 * time.Millisecond, ClockDrift: 0.2, SnapshotRate: 64 * mib, CompactionBytes: 256 * mib},
		"--leases=false --clock-drift=0.1 --election-timeout=3s --heartbeat=500ms --snapshot-every=8 --snapshot-rate=0 --journal-generation=32": {
			DisableLeases: true, ClockDrift: 0.1, ElectionTimeout: 3 * time.Second, Heartbeat: time.Second / 2,
			SnapshotBytes: 8 * mib, SnapshotRate: -1, CompactionBytes: 32 * mib,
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

func TestExitCodeOfServer(t *testing.T) {
	for cause, want := range map[error]int{server.ErrPanic: 2, server.ErrInvalidConfig: exitUsage, server.ErrRemoved: exitFailure} {
		var errs strings.Builder
		exit := asExit(serverExit(fmt.Errorf("node 1: %w", cause), &errs))
		exit.print(&errs)
		if exit.code != want || strings.Count(errs.String(), cause.Error()) != 1 {
			t.Errorf("%v: exit code %d, %q", cause, exit.code, &errs)
		}
	}
}
