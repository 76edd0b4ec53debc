package chaos

import (
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/plan"
)

// TestChecksOfProcesses uses a node that ignores SIGTERM, does not ignore SIGHUP, and accepts any disk.
func TestChecksOfProcesses(t *testing.T) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // under nohup, the node would otherwise inherit that the signal is ignored
	defer signal.Stop(hangups)
	for want, act := range map[string]func(*run, *node){
		"exited unexpectedly (signal: hangup)": func(r *run, _ *node) { r.hangUp() },
		"a replica has panicked":               func(r *run, n *node) { r.kill(n) },
		"is still running 1ms after SIGTERM":   func(r *run, _ *node) { r.checkShutdown() },
		"is still running on an empty disk": func(r *run, n *node) {
			r.kill(n)
			r.began = time.Now().Add(-healLimit)
			r.startOnWrongDisk(n, "an empty disk", func() {})
		},
	} {
		line := "ready"
		if strings.Contains(want, "panicked") {
			line = want
		}
		program := script(t, "trap '' TERM; echo "+line+"; exec sleep 60")
		p := plan.Plan{Cluster: plan.Cluster{Nodes: 2}}
		r := newRun(t.Context(), Config{Plan: p, Program: program, Dir: t.TempDir(), Progress: func(string) {}})
		r.activity, r.shutdownLimit = func() string { return "" }, time.Millisecond
		machines, err := newMachines(2)
		if err != nil {
			t.Fatal(err)
		}
		n := r.addNode(machines[0], program)
		r.addNode(machines[1], program)
		n.id = 1
		r.start(n)
		r.until(func() bool {
			output, _ := os.ReadFile(r.logPath(n))
			return len(output) > 0
		}, time.Minute)
		r.view.asked, r.view.Answers = time.Now(), map[ring.NodeID]wire.NodeStatus{1: {Recovered: true}}

		act(r, n)
		r.until(func() bool { return n.process == nil }, time.Minute)
		r.close()
		if got := r.result.Violations; len(got) != 1 || !strings.Contains(got[0].Text, want) {
			t.Errorf("got %v (%v), want %q", got, r.failure, want)
		}
	}
}
