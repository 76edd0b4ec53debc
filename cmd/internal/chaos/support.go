package chaos

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/plan"
)

// MaxNodes is how many nodes a run may have, including those that faults add.
const MaxNodes = 16

// Check returns an error if the plan cannot run on real processes, or not with the named workloads.
func (c Config) Check() error {
	if err := blackbox.CheckChoice(c.Only, c.conditions()); err != nil {
		return fmt.Errorf("--workloads: %w", err)
	}
	p := c.Plan
	if p.Servers() <= MaxNodes {
		return nil
	}
	needed := campaign.FormatCount(p.Cluster.Nodes, "node")
	if p.Elastic.Spare > 0 {
		needed += " and " + campaign.FormatCount(p.Elastic.Spare, "spare node")
	}
	return fmt.Errorf("the plan needs %s, but at most %d can run on one machine; choose fewer with --nodes, or edit the file", needed, MaxNodes)
}

// CheckOldBinary returns an error unless a run can upgrade from the binary at path.
func CheckOldBinary(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, "serve", "--help")
	cmd.WaitDelay = time.Second
	isolateCommand(cmd)
	help, err := cmd.Output()
	switch {
	case cmd.Process == nil:
		return err
	case err != nil || !bytes.Contains(help, []byte("--members")):
		return fmt.Errorf("%s is not an Understudy binary: it has no serve subcommand with --members", path)
	case !bytes.Contains(help, []byte("--advertise-replica")):
		return fmt.Errorf("%s is too old for the clients, which need scripts and replica reads; use release 0.3 or later, "+
			"or run 'understudy bench rolling --from %s'", path, path)
	}
	return nil
}

const mib = 1 << 20

// wholeMiB rounds bytes up to the unit of serve's flags.
func wholeMiB(bytes int) int { return (bytes + mib - 1) / mib }

// serveFlags returns the flags for the plan's settings.
func serveFlags(p plan.Plan) []string {
	flags := []string{"--log-level", "info", fmt.Sprint("--leases=", p.Cluster.Leases)}
	add := func(flag string, size int) {
		if size > 0 {
			flags = append(flags, flag, fmt.Sprint(wholeMiB(size)))
		}
	}
	add("--snapshot-every", p.Limits.Snapshot)
	add("--journal-generation", p.Limits.Generation)
	add("--snapshot-rate", p.Limits.Pace)
	add("--max-memory", p.Limits.Memory)
	return flags
}

// An Omission is a part of a plan that a run on real processes does not carry out.
type Omission struct {
	Name   string `json:"name"` // a fault kind, or a field of the scenario
	Reason string `json:"reason"`
}

// The reasons for an omission.
const (
	needsDisk      = "needs a simulated disk"
	needsClock     = "all nodes share this machine's clock"
	needsInside    = "cannot be controlled from outside a node"
	needsFlag      = "serve has no such setting"
	needsSimulator = "only the simulator supports it"
)

// whyNot returns why a kind of fault cannot be injected, or "" if it can.
func (c Config) whyNot(k plan.FaultKind) string {
	switch {
	case k == plan.RollBack && c.From == "":
		return "needs --from"
	case (k == plan.ExhaustFiles || k == plan.FailAppend) && !canLimit:
		return "needs Linux"
	case injectors[k] != nil:
		return ""
	case k.Family() == plan.Clocks:
		return needsClock
	case k.Family() == plan.SlowDisks || k.Family() == plan.FailingDisks:
		return needsDisk
	case k == plan.Trial:
		return "needs simulated releases"
	case k == plan.Upgrade:
		return "real clusters are elastic from the start"
	}
	return needsInside
}

// Omissions lists the fault kinds and conditions of the plan that the run cannot inject.
func (c Config) Omissions() (list []Omission) {
	p := c.Plan
	add := func(applies bool, name, reason string) {
		if applies && !slices.Contains(list, Omission{name, reason}) {
			list = append(list, Omission{name, reason})
		}
	}
	for _, s := range p.Strikes {
		add(c.whyNot(s.Kind) != "", string(s.Kind), c.whyNot(s.Kind))
		add(s.Target.Phase != "", "the coordinator's phase", needsInside)
		add(s.Kind == plan.Crash && s.At == 0, "the late start of an initial member", "faults begin once the cluster has formed")
		add(s.Kind == plan.LoseVolume && s.Reverts, "the return of a lost volume", needsDisk)
	}
	for _, a := range p.Absent {
		add(whyNotAbsent(a) != "", "absent: "+string(a.Kind), whyNotAbsent(a))
		add(a.Role == plan.Companion, "episodes.companions", needsSimulator)
	}
	add(p.Cluster.Zones > 0, "cluster.zones", needsSimulator)
	add(p.Cluster.Fill > 0, "cluster.fill", needsSimulator)
	add(p.Cluster.Large > 0, "cluster.large", needsSimulator)
	add(p.Work.Skewed > 0, "workload.skewed", needsSimulator)
	add(p.Work.Users > 0, "workload.users", needsSimulator)
	add(p.Drill != "", "drill "+string(p.Drill), needsInside)
	add(p.Network.Duplicate > 0, "network.duplicate", "TCP delivers data once and in order")
	add(p.Network.Reorder > 0, "network.reorder", "TCP delivers data once and in order")
	add(p.Disk.Open > 0, "disk.open", needsDisk)
	add(p.Disk.Torn > 0, "disk.torn", needsDisk)
	add(len(p.Clocks) > 0, "clock", needsClock)
	add(len(p.Machines) > 0, "hardware.cost", needsInside)

	sizes := plan.Plan{Limits: p.Limits}
	l := &sizes.Limits
	l.Snapshot, l.Generation, l.Pace, l.Memory, l.Bandwidth, l.Volume = 0, 0, 0, 0, 0, 0
	add(p.Limits.Volume > 0, "sizes.volume", needsDisk)
	for _, condition := range sizes.Conditions() {
		name, _, _ := strings.Cut(condition, " ")
		add(true, name, needsFlag)
	}
	return list
}
