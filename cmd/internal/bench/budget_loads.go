package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// A budgetLoad is one load of the [Budget] benchmark.
type budgetLoad struct {
	name, summary string
	run           func(*budgetRun, context.Context) error

	empty   bool // it starts with a new, empty cluster instead of a filled cluster
	last    bool // it leaves the cluster unfit for other loads
	mayFail bool // clients may get errors
}

// basicLoads are the loads of a default run.
var basicLoads = []budgetLoad{
	{name: "fill", summary: "Write values of 100 KB up to 94% of the data limit.", run: (*budgetRun).firstFill, empty: true},
	{name: "paused-follower", summary: "20 writers, while a follower is paused and then catches up.", run: (*budgetRun).pauseFollower},
	{name: "writes", summary: "200 writers with pipelines of 8.", run: (*budgetRun).manyWrites},
	{name: "follower-reads", summary: "500 readers with pipelines of 16, at a follower.", run: (*budgetRun).followerReads},
	{name: "large-values", summary: "Two concurrent SETs of 40 MB, and then two GETs.", run: (*budgetRun).largeValues},
	{name: "too-large", summary: "An MSET of 480 MiB, which must be refused without effect.", run: (*budgetRun).tooLarge, mayFail: true},
	{name: "slow-readers", summary: "200 connections request 10 MB each, and read it late.", run: (*budgetRun).slowReaders, mayFail: true},
	{name: "connections", summary: "10,000 connections at a follower read and write.", run: (*budgetRun).manyConnections},
	{name: "backup", summary: "A backup, with 20 writers.", run: (*budgetRun).backUp},
	{name: "catch-up", summary: "A follower restarts after half of the data was overwritten.", run: (*budgetRun).catchUp},
	{name: "restart", summary: "All nodes are killed and restarted.", run: (*budgetRun).restartAll},
	{name: "partitions", summary: "The partition count doubles, with 4 writers.", run: (*budgetRun).doublePartitions, last: true},
}

// BudgetLoads returns the names of the basic loads of [Budget], and of the extra loads.
func BudgetLoads() (basic, extra []string) {
	for _, load := range basicLoads {
		basic = append(basic, load.name)
	}
	for _, load := range extraLoads {
		extra = append(extra, load.name)
	}
	return basic, extra
}

// DescribeBudgetLoads returns a line of help for each of the named loads.
func DescribeBudgetLoads(names []string) string {
	var text strings.Builder
	for _, name := range names {
		fmt.Fprintf(&text, "  %s %s\n", loadName(name), findBudgetLoad(name).summary)
	}
	return text.String()
}

func findBudgetLoad(name string) budgetLoad {
	all := slices.Concat(basicLoads, extraLoads)
	return all[slices.IndexFunc(all, func(l budgetLoad) bool { return l.name == name })]
}

func (r *budgetRun) firstFill(ctx context.Context) error {
	if err := r.fill(ctx); err != nil {
		return err
	}
	r.tally.succeed(r.keys())
	return nil
}

func (r *budgetRun) pauseFollower(ctx context.Context) error {
	// With several partitions the follower leads some of them, and their clients wait for an election.
	return r.during(ctx, func() error {
		r.cluster.Freeze(r.follower)
		sleep(ctx, r.Duration)
		err := r.cluster.Commands[r.follower].Process.Signal(syscall.SIGCONT)
		sleep(ctx, r.Duration)
		return err
	}, r.writers(r.leader, 20, 1))
}

func (r *budgetRun) manyWrites(ctx context.Context) error {
	return r.drive(ctx, r.writers(r.leader, 200, 8))
}

func (r *budgetRun) followerReads(ctx context.Context) error {
	return r.drive(ctx, r.readers(r.follower, 500, 16))
}

func (r *budgetRun) largeValues(ctx context.Context) error {
	value := randomValue(40_000_000)
	if err := r.freeMemory(ctx, 2*int64(len(value)), "large:1", "large:2"); err != nil {
		return err
	}
	if err := r.once(ctx, r.follower, words("SET", "large:1", value), words("SET", "large:2", value)); err != nil {
		return err
	}
	return r.once(ctx, r.follower, words("GET", "large:1"), words("GET", "large:2"))
}

// refusalTime is the time in which a command that can never fit must be sent and refused.
const refusalTime = 10 * time.Second

// tooLarge sends a command that is within the built-in limits, but that no budget up to 4 GiB can hold.
func (r *budgetRun) tooLarge(ctx context.Context) error {
	value := randomValue(60 * mib)
	command := []any{"MSET"}
	var keys []string
	for n := range 8 {
		keys = append(keys, fmt.Sprint(largeTag, n))
		command = append(command, keys[n], value)
	}
	r.scratch = keys
	r.began = time.Now()
	if err := r.once(ctx, r.follower, words(command...)); err != nil {
		return err
	}
	took := time.Since(r.began)
	written, err := r.ask(ctx, r.leader, "EXISTS "+strings.Join(keys, " "))
	_, refusals := r.tally.result()
	switch {
	case err != nil:
		return err
	case len(refusals) == 0 && r.Budget.Budget > 4<<30:
		return nil
	case written != "0":
		return fmt.Errorf("the command wrote %s keys", written)
	case len(refusals) == 0 || !strings.Contains(refusals[0].Example, "--memory-budget"):
		return errors.New("no error names --memory-budget")
	case took > refusalTime:
		return fmt.Errorf("the refusal took more than %v", refusalTime)
	}
	return nil
}

// slowReaders lets half of the stalled connections read at the leader and half at a follower. A few ordinary clients
// run beside them.
func (r *budgetRun) slowReaders(ctx context.Context) error {
	atLeader, atFollower := r.readers(r.leader, 100, 100), r.readers(r.follower, 100, 100)
	atLeader.stalls, atFollower.stalls = true, true
	return r.drive(ctx, atLeader, atFollower, r.readers(everyNode, 3, 1))
}

func (r *budgetRun) manyConnections(ctx context.Context) error {
	return r.drive(ctx, r.readers(r.follower, 8000, 1), r.writers(r.follower, 2000, 1))
}

func (r *budgetRun) backUp(ctx context.Context) error {
	file := filepath.Join(r.cluster.Data, "backup.rdb")
	defer os.Remove(file)
	return r.during(ctx, func() error { return r.operate(ctx, "backup", file) }, r.writers(r.leader, 20, 1))
}

// compare accepts a comparison that the nodes cancel, because that is how they keep their budget.
func (r *budgetRun) compare(ctx context.Context) error {
	const exitIncomplete = 3
	return r.during(ctx, func() error {
		err := r.operate(ctx, "compare")
		if exit, exited := errors.AsType[*exec.ExitError](err); exited && exit.ExitCode() == exitIncomplete {
			return nil
		}
		return err
	}, r.writers(r.leader, 20, 1))
}

// operate runs a subcommand against the cluster.
func (r *budgetRun) operate(ctx context.Context, args ...string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	args = slices.Concat(args, []string{"--addr", r.cluster.PeerAddress(r.leader)}, r.TLSFlags)
	_, _, err = timeProcess(exec.CommandContext(ctx, cmp.Or(r.Program, program), args...))
	return err
}

// catchUp makes a follower load its old data, and then replace it with the leader's log or snapshot.
func (r *budgetRun) catchUp(ctx context.Context) error {
	r.kill(r.follower)
	writer := keyWriter{addresses: r.cluster.Redis[r.leader : r.leader+1], keys: r.keys(), valueBytes: budgetValueBytes, tls: r.TLS}
	if err := writer.write(ctx, r.keys()/2, r.progress); err != nil {
		return err
	}
	return r.during(ctx, func() error {
		if err := r.revive(r.follower); err != nil {
			return err
		}
		for ctx.Err() == nil && !r.views(ctx)[r.follower].CaughtUp {
			sleep(ctx, 100*time.Millisecond)
		}
		return nil
	}, r.writers(r.leader, 1, 1))
}

func (r *budgetRun) restartAll(ctx context.Context) error {
	before, err := r.client.DBSize(ctx)
	if err != nil {
		return err
	}
	for i := range budgetNodes {
		r.kill(i)
	}
	for i := range budgetNodes {
		if err := r.revive(i); err != nil {
			return err
		}
	}
	if err := r.awaitFollowers(ctx); err != nil {
		return err
	}
	if after, err := r.client.DBSize(ctx); err != nil || after != before {
		return cmp.Or(err, fmt.Errorf("the cluster holds %d keys after the restart, but held %d before", after, before))
	}
	return nil
}

func (r *budgetRun) doublePartitions(ctx context.Context) error {
	return r.during(ctx, func() error { return changeCount(ctx, r.client, 2*r.Partitions) }, r.writers(everyNode, 4, 1))
}
