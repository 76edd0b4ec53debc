package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

func newPartitions() *cobra.Command {
	c := directory.Command{Kind: directory.Resize}
	cmd := &cobra.Command{
		Use:   "partitions [COUNT | auto]",
		Short: "Show or change the number of partitions",
		Long: `Show the number of partitions, or change it to COUNT while clients keep working. One
partition is fastest for transactions, scripts and pipelines. More partitions spread the
data over more nodes than the replication factor.

The command checks that the nodes have enough memory and disk space, and records the new
count. The cluster then moves the keys in the background. It is safe to interrupt or
repeat the command. To reverse a change that is under way, give the count from before it.

A cluster that was created without a count grows by itself when it has more nodes than
replicas. It returns to one partition when you remove nodes or raise the replication factor
so that every node holds all the data. Giving any COUNT, even the present one, turns that
off. 'auto' turns it on, and changes the count at once if it does not suit the nodes.

A change waits while Go clients of a release without this command are connected. With
--force it starts anyway, and their calls fail until those programs are restarted.`,
		Example: `  understudy partitions
  understudy partitions 16 --wait
  understudy partitions 1 --dry-run
  understudy partitions auto --wait`,
	}
	cmd.Flags().BoolVar(&c.Force, "force", false, "start the change even if Go clients of an earlier release are connected")
	cli.NotFromEnvironment(cmd.Flags(), "force")
	return adminCommand{
		until: "the change is complete",
		parse: func(args []string) (err error) {
			c.Automatic = len(args) == 1 && strings.EqualFold(args[0], "auto")
			if c.Automatic && c.Force {
				return errors.New("--force does not apply to auto: specify a partition count")
			}
			if c.Automatic {
				return nil
			}
			c.Partitions, err = parseCount(args)
			if err == nil && c.Partitions == 0 && (c.Force || cmd.Flags().Changed("dry-run")) {
				return errors.New("--force and --dry-run apply only to a change: specify a partition count")
			}
			return err
		},
		do: func(ctx context.Context, r adminRun, _ []string) error {
			if c.Partitions == 0 && !c.Automatic {
				return r.showPartitions(ctx)
			}
			return r.resize(ctx, c)
		},
	}.command(cmd)
}

// parseCount returns the partition count in the arguments, or zero if there are no arguments.
func parseCount(args []string) (int, error) {
	if len(args) == 0 {
		return 0, nil
	}
	if len(args) > 1 {
		return 0, fmt.Errorf("wrong number of arguments for partitions: expected at most 1, got %d", len(args))
	}
	count, err := strconv.Atoi(args[0])
	if err != nil || count < 1 || count > ring.Slots {
		return 0, fmt.Errorf("invalid partition count %q: choose 1 to %d, or auto", args[0], ring.Slots)
	}
	return count, nil
}

func (r adminRun) showPartitions(ctx context.Context) error {
	v, err := r.await(ctx, clusterView.untilResized)
	result := newPartitionsStatus(v, v.untilResized())
	return r.report(ctx, err, result, result.print)
}

// resize requests a partition count, and waits for it if asked to.
func (r adminRun) resize(ctx context.Context, c directory.Command) error {
	m, err := r.upgradedMap(ctx, c)
	if err != nil {
		return err
	}
	if m.ChangingRules() { // such a change is usually short, and may have started by itself
		patient := r
		patient.wait = max(r.wait, waitLimit(r.Timeout))
		v, err := patient.await(ctx, clusterView.untilResized)
		if err != nil {
			return fmt.Errorf("the partition count was not changed: %w", err)
		}
		m = v.Map
	}
	next, refusal := directory.Apply(m, c)
	if refusal != nil {
		return refusal
	}
	v := observe(ctx, r.cluster)
	if count := requestedCount(next); count != m.Partitions() && !m.Resizing() {
		if err := checkResizeCapacity(m, count, v); err != nil {
			return err
		}
	}
	if old := controller.OldClients(m, v.Answers); old != "" && next.Resizing() && next.Resize.Epoch == 0 {
		consequence := "The change waits until they are upgraded or stopped; to start it anyway, add --force"
		if next.Resize.Forced {
			consequence = "Their calls will fail until they are restarted"
		}
		fmt.Fprintf(r.errs, "understudy: %s. %s\n", old, consequence)
	}
	remains := func(v clusterView) backlog { return v.untilCount(c.Partitions) }
	if c.Automatic {
		remains = clusterView.untilResized
	}
	if r.dryRun {
		r.warnOfDeaths(v.withMap(next))
		result := newPartitionsStatus(v.withMap(next), remains(v.withMap(next)))
		result.DryRun = true
		return r.report(ctx, nil, result, func(out io.Writer) error {
			_, err := fmt.Fprintf(out, "dry run: nothing was changed\n%s", describeResize(m, next))
			return err
		})
	}
	if next, err = r.send(ctx, c); err != nil {
		return err
	}
	if !r.json {
		fmt.Fprint(r.out, describeResize(m, next))
	}
	v, failure := r.await(ctx, remains)
	result := newPartitionsStatus(v, remains(v))
	return r.report(ctx, failure, result, func(out io.Writer) (err error) {
		if result.Done {
			_, err = fmt.Fprintf(out, "the cluster has %s\n", directory.CountName(result.Partitions))
		} else if failure == nil {
			_, err = fmt.Fprintln(out, "the change continues in the background; follow it with 'understudy partitions --wait'")
		}
		return err
	})
}

// requestedCount returns the partition count that the cluster is going to have.
func requestedCount(m ring.Map) int {
	switch {
	case m.AutoShrink:
		return 1
	case m.Resizing():
		return m.Resize.Partitions
	}
	return cmp.Or(directory.GrowthDue(m), m.Partitions())
}

// upgradedMap returns the map of a cluster that supports the request c. It waits for a feature level that is about to
// rise, as in a new cluster.
func (r adminRun) upgradedMap(ctx context.Context, c directory.Command) (ring.Map, error) {
	feature, level := "changing the partition count", uint64(directory.ResizeLevel)
	if c.Automatic {
		feature, level = "'partitions auto'", directory.AvailabilityLevel
	}
	return r.requireLevel(ctx, feature, level)
}

// requireLevel is awaitLevel with an error that names the remedy.
func (r adminRun) requireLevel(ctx context.Context, feature string, level uint64) (ring.Map, error) {
	m, reached, err := r.awaitLevel(ctx, level)
	if err != nil || reached {
		return m, err
	}
	v, remedy := observe(ctx, r.cluster), "upgrade and start all nodes"
	if old, silent := v.Below(level); len(old)+len(silent) == 0 && len(v.Holding(level)) > 0 {
		remedy = "the upgrade is on trial, so make it permanent with 'understudy upgrade --finish'"
	}
	return m, fmt.Errorf("%s needs feature level %d, but the cluster is at level %d: %s. Nothing was changed; see 'understudy upgrade'",
		feature, level, m.Level, remedy)
}

// awaitLevel waits until the cluster reaches a feature level, and returns its map. It gives up after --timeout, or at
// once if a node is too old or does not answer.
func (r adminRun) awaitLevel(ctx context.Context, level uint64) (m ring.Map, reached bool, err error) {
	for end := time.Now().Add(r.Timeout); ; {
		m, err = r.send(ctx, directory.Command{})
		if err != nil || m.Level >= level {
			return m, err == nil, err
		}
		old, silent := observe(ctx, r.cluster).Below(level)
		if len(old)+len(silent) > 0 || !pollPause(ctx, end) {
			return m, false, nil
		}
	}
}

// checkResizeCapacity refuses a count for which a node has no capacity. The directory group cannot do that, because it knows
// no sizes.
func checkResizeCapacity(m ring.Map, count int, v clusterView) error {
	var sizes []string
	for _, s := range controller.ResizeShortages(m, count, v.Answers) {
		sizes = append(sizes, s.Sizes)
	}
	if len(sizes) == 0 {
		return nil
	}
	return fmt.Errorf("cannot change to %s: %s. Nothing was changed; free memory or disk space, or delete keys first",
		directory.CountName(count), strings.Join(sizes, "; "))
}

// describeResize lists the effects of a request that has turned the map m into next.
func describeResize(m, next ring.Map) string {
	var text strings.Builder
	switch {
	case m.AutoGrow && !next.AutoGrow:
		text.WriteString("turning automatic growth off\n")
	case next.AutoGrow && !m.AutoGrow:
		text.WriteString("turning automatic growth on\n")
	}
	if z := (status.View{Map: next}).ActiveResize(); z != nil {
		fmt.Fprintln(&text, z.Title())
	} else if m.Resizing() && next.Resize.Partitions == 0 {
		fmt.Fprintf(&text, "canceling the change to %s, which has not moved any keys\n", directory.CountName(m.Resize.Partitions))
	} else if pending := (clusterView{status.View{Map: next}}).untilResized(); pending.activity != "" {
		fmt.Fprintln(&text, pending.activity)
	}
	return text.String()
}

// untilResized returns what remains until the partition count is neither changing nor about to change.
func (v clusterView) untilResized() backlog {
	if z := v.ActiveResize(); z != nil {
		return backlog{activity: z.String()}
	}
	if count := directory.GrowthDue(v.Map); count != 0 {
		return backlog{activity: "the cluster is about to grow to " + directory.CountName(count)}
	}
	if v.AutoShrink {
		return backlog{activity: status.PendingReturn}
	}
	return backlog{}
}

// untilCount returns what remains until the cluster has count partitions.
func (v clusterView) untilCount(count int) backlog {
	goal := v.Partitions()
	if v.Resizing() {
		goal = v.Resize.Partitions
	}
	if goal != count {
		return backlog{activity: "canceled by another command, which has requested " + directory.CountName(goal), canceled: true}
	}
	return v.untilResized()
}

// A partitionsStatus is what partitions prints as JSON.
type partitionsStatus struct {
	DryRun bool `json:"dryRun,omitempty"`
	// Done is true if --wait would return at once. Otherwise Pending describes what it would wait for.
	Done    bool   `json:"done"`
	Pending string `json:"pending,omitempty"`
	// Partitions is the count before any change that is under way.
	Partitions      int            `json:"partitions"`
	AutomaticGrowth bool           `json:"automaticGrowth"`
	Change          *status.Resize `json:"change,omitempty"`
}

func newPartitionsStatus(v clusterView, b backlog) partitionsStatus {
	return partitionsStatus{
		Done: b == backlog{}, Pending: b.activity, Partitions: v.Partitions(), AutomaticGrowth: v.AutoGrow, Change: v.ActiveResize(),
	}
}

func (s partitionsStatus) print(out io.Writer) error {
	growth := "off"
	if s.AutomaticGrowth {
		growth = "on"
	}
	text := fmt.Sprintf("partitions        %d\nautomatic growth  %s\n", s.Partitions, growth)
	if s.Pending != "" {
		text += fmt.Sprintf("change            %s\n", s.Pending)
	}
	if s.Change != nil && s.Change.Reason != "" {
		text += fmt.Sprintf("reason            %s\n", terminal.Printable(s.Change.Reason))
	}
	_, err := fmt.Fprint(out, text)
	return err
}
