package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

func newUpgrade() *cobra.Command {
	var without []string
	var finish bool
	cmd := adminCommand{
		until: "the upgrade is complete or on trial",
		validate: func() error {
			if finish && len(without) > 0 {
				return errors.New("--finish and --without cannot be used together")
			}
			return checkNodeNames(without)
		},
		do: func(ctx context.Context, r adminRun, _ []string) error {
			if finish {
				return r.finishUpgrade(ctx)
			}
			return r.upgrade(ctx, without)
		},
	}.command(&cobra.Command{
		Use:   "upgrade",
		Short: "Show the progress of a rolling upgrade, or finish a trial",
		Long: `Show which nodes still run an older release, and the cluster's feature level. The cluster
raises its feature level automatically once every member supports the next one. After
that, older releases can no longer start.

If a node runs with --hold-level, the level does not rise, and every node can still be
downgraded. Use --finish to end that trial. It cannot be undone.

A cluster at feature level 1 has no directory group, which 'understudy node' needs. The
group starts when every member has been upgraded. If a member is permanently lost, use
--without to start the group anyway.`,
		Example: `  understudy upgrade --wait
  understudy upgrade --finish --wait
  understudy upgrade --without 3`,
	})
	cmd.Flags().Var(cli.List(&without), "without", "comma-separated nodes that are down; the directory group starts without waiting for them")
	cmd.Flags().BoolVar(&finish, "finish", false, "raise the feature level although nodes run with --hold-level; this rules out a downgrade")
	cli.NotFromEnvironment(cmd.Flags(), "without")
	cli.NotFromEnvironment(cmd.Flags(), "finish")
	return cmd
}

func (r adminRun) upgrade(ctx context.Context, without []string) error {
	remains, note := clusterView.untilUpgradedOrHeld, ""
	if len(without) > 0 {
		v := observe(ctx, r.cluster)
		excepted, err := resolveNodes(v.Map, without)
		if err == nil && !v.Bootstrapped() {
			err = v.checkStartWithout(excepted)
		}
		switch {
		case err != nil:
			return err
		case v.Bootstrapped():
			note = "the directory group is already running\n\n"
		case r.dryRun:
			note = "dry run: the directory group would start without " + directory.NodeNames(excepted) + "\n\n"
		default:
			if _, err := r.send(ctx, directory.Command{Kind: directory.Upgrade, Nodes: excepted}); err != nil {
				return err
			}
			note = "the directory group has started without " + directory.NodeNames(excepted) + "\n\n"
		}
		remains = func(v clusterView) (b backlog) { // the feature level cannot rise while those nodes are members
			if !v.Bootstrapped() {
				b.activity = "the directory group is starting"
			}
			return b
		}
	}
	return r.reportUpgrade(ctx, remains, note)
}

// finishUpgrade raises the feature level of the cluster map, as the controller does unless a node holds the level.
func (r adminRun) finishUpgrade(ctx context.Context) error {
	for end := time.Now().Add(r.Timeout); ; {
		m, err := r.send(ctx, directory.Command{})
		if err != nil {
			return err
		}
		v := observe(ctx, r.cluster)
		v.Map = m // the client's own map may be older
		level := v.newestLevel()
		switch old, silent := v.Below(level); {
		case m.Level >= level:
			return r.reportUpgrade(ctx, clusterView.untilUpgraded, "no upgrade is on trial\n\n")
		case len(old) > 0:
			return fmt.Errorf("an older release is running on %s: upgrade there first", directory.NodeNames(old))
		case len(silent) > 0:
			return fmt.Errorf("no answer from %s: start, replace or remove the missing nodes first", directory.NodeNames(silent))
		case r.dryRun:
			return r.reportUpgrade(ctx, clusterView.untilUpgradedOrHeld, fmt.Sprintf("dry run: the feature level would rise to %d\n\n", level))
		}
		// The epoch ensures that no node has joined since the members were checked.
		_, err = r.cluster.Admin(ctx, directory.Command{Kind: directory.Reconcile, Steps: directory.Steps{Epoch: m.Epoch, Level: level}})
		if err == nil {
			return r.reportUpgrade(ctx, clusterView.untilUpgraded, "the trial has ended, and nodes can no longer be downgraded\n\n")
		}
		if refusal, refused := errors.AsType[*directory.Refusal](err); !refused || refusal.Code != directory.TryAgain || !pollPause(ctx, end) {
			return err
		}
	}
}

// reportUpgrade prints a note and the levels, after it has waited if that was requested.
func (r adminRun) reportUpgrade(ctx context.Context, remains func(clusterView) backlog, note string) error {
	v, err := r.await(ctx, remains)
	result := newUpgradeStatus(v)
	result.DryRun = r.dryRun
	return r.report(ctx, err, result, func(out io.Writer) error {
		fmt.Fprint(out, note)
		return result.print(out)
	})
}

// checkStartWithout returns an error if the directory group cannot start without the excepted nodes, or if it would be
// unsafe.
func (v clusterView) checkStartWithout(excepted []ring.NodeID) error {
	old, silent := v.Below(store.FirstLevel + 1)
	if strangers := ring.Without(excepted, status.MemberIDs(v.Map)); len(strangers) > 0 {
		return fmt.Errorf("the cluster has no %s", directory.NodeNames(strangers))
	}
	if len(old) > 0 {
		return fmt.Errorf("an older release is running on %s: upgrade there first", directory.NodeNames(old))
	}
	if others := ring.Without(silent, excepted); len(others) > 0 {
		return fmt.Errorf("no answer from %s: start the missing nodes, or list them in --without", directory.NodeNames(others))
	}
	if v.LacksMajority(ring.Directory) {
		return fmt.Errorf("the directory group needs a majority of %s: start the missing nodes; if they are permanently lost, see "+
			"'understudy recover --help'",
			directory.NodeNames(v.DirectoryOwners))
	}
	return nil
}

// newestLevel returns the highest feature level that this binary or any node supports.
func (v clusterView) newestLevel() uint64 {
	level := uint64(store.Level)
	for _, s := range v.Answers {
		level = max(level, s.Level)
	}
	return level
}

// untilUpgradedOrHeld is [clusterView.untilUpgraded], but nothing remains once only the operator can continue.
func (v clusterView) untilUpgradedOrHeld() backlog {
	level := v.newestLevel()
	if old, silent := v.Below(level); len(old)+len(silent) == 0 && len(v.Holding(level)) > 0 {
		return backlog{}
	}
	return v.untilUpgraded()
}

// untilUpgraded returns what remains until all partitions are at the newest level.
func (v clusterView) untilUpgraded() backlog {
	level := v.newestLevel()
	old, silent := v.Below(level)
	behind := v.GroupsWhere(func(p int) bool {
		return p != ring.Directory && !slices.ContainsFunc(v.Holders(p), func(id ring.NodeID) bool {
			s, _ := v.Answers[id].Replica(p)
			return s.Summary.Level >= level
		})
	})
	noAnswer := "no answer from " + directory.NodeNames(silent) + ": start the missing nodes; if they are permanently lost, "
	switch {
	case len(old) > 0:
		return backlog{activity: "an older release is running on " + directory.NodeNames(old) + ": restart with the new release, one node at a time"}
	case len(behind) == 0:
		return backlog{}
	case len(silent) > 0 && !v.Bootstrapped():
		return backlog{activity: noAnswer + "list them in --without"}
	case len(silent) > 0:
		return backlog{activity: noAnswer + "replace or remove them"}
	case !v.Bootstrapped():
		return backlog{activity: "the directory group is starting"}
	case len(v.Holding(level)) > 0:
		return backlog{activity: status.DescribeTrial(v.Holding(level), v.Level)}
	}
	return backlog{activity: fmt.Sprintf("raising %s to feature level %d", status.GroupNames(behind), level)}
}

// An upgradeStatus is what upgrade prints as JSON.
type upgradeStatus struct {
	DryRun      bool        `json:"dryRun,omitempty"`
	Done        bool        `json:"done"`
	Pending     string      `json:"pending,omitempty"`
	Level       uint64      `json:"level"`
	NewestLevel uint64      `json:"newestLevel"`
	Directory   bool        `json:"directory"` // whether the directory group has started
	Nodes       []nodeLevel `json:"nodes"`
}

type nodeLevel struct {
	ID      uint64 `json:"id"`
	Address string `json:"address"`
	Level   uint64 `json:"level"` // the highest feature level that the node supports; zero if it does not answer
	Holds   bool   `json:"holdsLevel,omitempty"`
}

func newUpgradeStatus(v clusterView) upgradeStatus {
	b := v.untilUpgraded()
	s := upgradeStatus{
		Done: b == backlog{}, Pending: b.activity,
		Level: max(v.Level, store.FirstLevel), NewestLevel: v.newestLevel(), Directory: v.Bootstrapped(),
	}
	for _, m := range v.Members {
		n := nodeLevel{ID: m.ID, Address: m.Address}
		if answer, answered := v.Answers[m.ID]; answered {
			n.Level, n.Holds = max(answer.Level, store.FirstLevel), answer.HoldsLevel
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s
}

func (s upgradeStatus) print(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tADDRESS\tLEVEL\tRELEASE")
	for _, n := range s.Nodes {
		level, release := fmt.Sprint(n.Level), "older"
		switch n.Level {
		case 0:
			level, release = "-", status.NoAnswer
		case s.NewestLevel:
			release = "current"
		}
		if n.Holds {
			release += ", with --hold-level"
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\n", n.ID, textCell(n.Address), level, release)
	}
	fmt.Fprintf(w, "\nthe cluster is at feature level %d of %d\n%s\n", s.Level, s.NewestLevel, cmp.Or(s.Pending, "the upgrade is complete"))
	return w.Flush()
}
