package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
)

// Sweep measures the rate of every data command. Its fields are the flags of "bench commands".
type Sweep struct {
	Commands       []string // from [SweptCommands]
	Sizes          []int
	Duration       time.Duration // for each command, size and server
	Rounds         int
	Slowest        int // how many rows of each kind the table shows; zero shows all
	RedisServer    string
	AgainstProgram string
	Options
}

// The kinds of a [SweepRow].
const (
	sweptRead     = "read"
	sweptWrite    = "write"
	sweptUnsynced = "unsynced"
	sweptAlone    = "alone"
)

// A SweepRow is the rate of one command for one size of data.
type SweepRow struct {
	Command       string  `json:"command"`
	Size          int     `json:"size"`
	Kind          string  `json:"kind"`
	PerSecond     float64 `json:"perSecond"`
	PeerPerSecond float64 `json:"peerPerSecond,omitempty"`
	Ratio         float64 `json:"ratio,omitempty"`
}

// Measure runs the benchmark and prints its report to out.
func (f *Sweep) Measure(ctx context.Context, out, progress io.Writer) error {
	groups, err := selectCases(f.Commands)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var servers []*sweepServer
	for _, name := range []string{"understudy", f.peerName()} {
		if name == "" {
			continue
		}
		system, err := f.startSystem(ctx, name)
		if err != nil {
			return err
		}
		defer system.remove()
		master, err := system.master(ctx)
		if err != nil {
			return err
		}
		s, err := connectSweep(ctx, name, master)
		if err != nil {
			return err
		}
		servers = append(servers, s)
	}
	rows, err := f.measureGroups(groups, servers, progress)
	f.print(out, rows)
	return err
}

// selectCases returns the groups with only the cases of some commands. It fails if a command has no case.
func selectCases(commands []string) (groups []sweepGroup, err error) {
	missing := slices.Clone(commands)
	for _, g := range sweepGroups() {
		g.cases = slices.DeleteFunc(g.cases, func(c sweepCase) bool { return !slices.Contains(commands, c.name) })
		for _, c := range g.cases {
			missing = slices.DeleteFunc(missing, func(name string) bool { return name == c.name })
		}
		if len(g.cases) > 0 {
			groups = append(groups, g)
		}
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("cmd/internal/bench/sweep_cases.txt has no case for %s", strings.Join(missing, ", "))
	}
	return groups, nil
}

func (f *Sweep) peerName() string {
	switch {
	case f.RedisServer != "":
		return "redis"
	case f.AgainstProgram != "":
		return "other"
	}
	return ""
}

func (f *Sweep) startSystem(ctx context.Context, name string) (replicatedSystem, error) {
	options := f.Options
	switch name {
	case "redis":
		return startReplicatedRedis(ctx, f.RedisServer, f.Data, 0)
	case "other":
		options.Program = f.AgainstProgram
	}
	return options.startThreeNodes(ctx)
}

func (f *Sweep) measureGroups(groups []sweepGroup, servers []*sweepServer, progress io.Writer) (rows []SweepRow, err error) {
	bar := terminal.NewStepBar(progress, len(f.Commands)*len(f.Sizes), "commands")
	defer bar.Finish()
	for _, g := range groups {
		for _, size := range f.Sizes {
			for _, s := range servers {
				if err := s.load(g, newSweepValues(size)); err != nil {
					return rows, fmt.Errorf("%s: creating data of size %d: %w", s.name, size, err)
				}
			}
			for _, c := range g.cases {
				row, err := f.measureCase(c, servers)
				if err != nil {
					return rows, fmt.Errorf("%s with size %d: %w", c.name, size, err)
				}
				rows = append(rows, row)
				_ = bar.Add(1)
			}
		}
	}
	return rows, nil
}

// measureCase lets the servers take turns. The peer, which is the second server, is left out if it lacks the command.
func (f *Sweep) measureCase(c sweepCase, servers []*sweepServer) (SweepRow, error) {
	row := SweepRow{Command: c.name, Size: servers[0].values.size}
	var counts []int
	length := f.Duration / time.Duration(f.Rounds)
	for i, s := range servers {
		count, err := s.calibrate(c, length)
		if err == nil {
			counts = append(counts, count)
		} else if i == 0 || !strings.Contains(err.Error(), "unknown command") {
			return row, fmt.Errorf("%s: %w", s.name, err)
		}
	}
	var totals [2]sweepTurn
	for round := range f.Rounds {
		for place := range counts {
			i := (round + place) % len(counts)
			t, err := servers[i].turn(c, counts[i])
			if err != nil {
				return row, fmt.Errorf("%s: %w", servers[i].name, err)
			}
			totals[i].add(t)
		}
	}
	peer := totals[1]
	row.PerSecond, row.PeerPerSecond = totals[0].perSecond(), peer.perSecond()
	switch {
	case peer.commands == 0:
		row.Kind = sweptAlone
		return row, nil
	case !c.writes:
		row.Kind = sweptRead
	case f.RedisServer != "" && 10*peer.changes < peer.commands:
		row.Kind = sweptUnsynced
	default:
		row.Kind = sweptWrite
	}
	row.Ratio = row.PerSecond / row.PeerPerSecond
	return row, nil
}

// print lists the rows of each kind, the slowest first.
func (f *Sweep) print(out io.Writer, rows []SweepRow) {
	slices.SortFunc(rows, func(a, b SweepRow) int {
		return cmp.Or(cmp.Compare(a.Ratio, b.Ratio), cmp.Compare(a.PerSecond, b.PerSecond))
	})
	if f.JSON {
		for _, r := range rows {
			_ = json.NewEncoder(out).Encode(r) // a failed write cancels the benchmark
		}
		return
	}
	for _, section := range []struct{ kind, title string }{
		{sweptRead, "Reads"},
		{sweptWrite, "Writes"},
		{sweptUnsynced, "Writes that rarely change data, so that Redis has little to sync"},
		{sweptAlone, "Commands without a comparison"},
	} {
		listed := slices.DeleteFunc(slices.Clone(rows), func(r SweepRow) bool { return r.Kind != section.kind })
		if len(listed) == 0 {
			continue
		}
		const format = "  %-22s %7v %10s %11s %6s\n"
		fmt.Fprintf(out, "%s\n"+format, section.title, "command", "size", "op/s", cmp.Or(f.peerName(), "peer")+" op/s", "ratio")
		for _, r := range listed[:min(cmp.Or(f.Slowest, len(listed)), len(listed))] {
			name := strings.ToUpper(strings.ReplaceAll(r.Command, "|", " "))
			fmt.Fprintf(out, format, name, r.Size, figure("%.0f", r.PerSecond), figure("%.0f", r.PeerPerSecond), figure("%.2f", r.Ratio))
		}
		fmt.Fprintf(out, format+"\n", fmt.Sprintf("median of all %d", len(listed)), "", "", "", figure("%.2f", listed[len(listed)/2].Ratio))
	}
}
