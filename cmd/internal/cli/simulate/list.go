package simulate

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/scenarios"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// scenarioGroups arranges the built-in scenarios by purpose for 'sim list'. Every scenario is in exactly one group.
var scenarioGroups = []struct {
	title string
	names []string
}{
	{"No faults", []string{
		"calm", "busy", "pipelines", "deep-pipelines", "calm-features",
	}},
	{"Crashes and restarts", []string{
		"leader-crash", "rolling-crash", "rolling-restart", "long-replays", "slow-starts", "stopped-leaders",
	}},
	{"Networks and clocks", []string{
		"lossy-network", "partitioned", "slow-links", "thin-links", "busy-catch-up",
		"unequal-servers", "wrong-clocks", "slewed-clocks",
		"suspended-leaders", "clocks-and-members",
	}},
	{"Elections and leadership", []string{
		"deposed-leaders", "returning-leaders", "fallen-leaders", "hand-overs", "deaf-leaders", "dead-successors",
		"waking-groups", "idle-groups", "placed-leaders", "frozen-masters", "moving-fences", "planned-switches",
	}},
	{"Availability under lasting faults", []string{
		"ordinary-failovers", "lasting-faults", "healthy-cores", "idle-cores", "loaded-cores", "ailing-nodes",
		"roles-of-three", "roles-of-five", "roles-of-six", "roles-with-spares",
		"filled-volumes", "troubled-disks", "troubled-links", "lossy-minorities", "healing-zones", "healing-volumes", "shrinking-zones",
		"directory-zones", "predicted-losses", "reported-outages",
		"split-witnesses",
	}},
	{"Disk faults", []string{
		"torn-disks", "real-files", "stalled-disks", "stuck-leaders", "exhausted-files", "damaged-disks",
		"rotten-snapshots", "absent-and-damaged", "stale-disks", "failing-disks",
	}},
	{"Logs and snapshots", []string{
		"long-values", "small-windows", "compacted-logs", "heavy-journals", "slow-captures", "slow-snapshots",
		"dropped-states",
	}},
	{"Limits on memory, disk space and load", []string{
		"full-disks", "tiny-ceilings", "full-memory", "tight-memory", "uneven-memory", "full-minorities", "full-minority-disks",
		"growing-full-memory", "growing-full-disks", "crowded-leaders",
		"overloaded-clients", "small-thresholds", "small-logs", "working-memory", "heavy-writes", "dead-clients",
		"evicting-caches", "evicting-moves",
	}},
	{"Balancing", []string{
		"balanced-memory", "balanced-volumes", "balanced-leaders", "balancing-everything",
	}},
	{"Data types and commands", []string{
		"all-types", "typed-pipelines", "large-commands", "expiring-keys", "expiry-and-clocks", "expiring-fields",
		"blocking-pops", "lua-scripts", "streams", "databases", "restored-keys", "changing-users", "lost-replies", "moving-jobs",
		"restricted-clients", "restricted-resizes",
	}},
	{"Pub/sub and notifications", []string{
		"subscribers", "key-events", "long-outages",
	}},
	{"Sessions and replica reads", []string{
		"short-sessions", "sessions", "leaderless-reads", "quickest-replica", "contested-sessions",
		"mirrors", "troubled-mirrors", "moving-mirrors",
	}},
	{"Transactions across partitions", []string{
		"transfers", "ordered-pipelines", "hot-queues", "fallen-coordinators",
	}},
	{"Backups", []string{
		"backups", "single-backups", "resized-backups", "archives", "resized-archives",
	}},
	{"Members of a Raft group", []string{
		"moving-members", "quick-returns", "early-hosts", "slow-joiners", "dying-members", "crashing-leavers",
	}},
	{"Adding, removing and replacing nodes", []string{
		"growing-clusters", "leaving-nodes", "lost-nodes", "lost-volumes", "replaced-nodes", "old-copies",
		"short-absences", "long-absences", "late-members", "fallen-controllers", "changing-factors", "damaged-moves",
		"slow-moves", "crowded-moves",
	}},
	{"Upgrades", []string{
		"static-beginnings", "damaged-upgrades", "rising-levels", "trial-upgrades", "late-old-members",
	}},
	{"Changing the partition count", []string{
		"changing-partitions", "moving-keys", "watched-keys",
		"moving-values", "long-keys", "moving-channels", "moving-events", "rising-keys",
		"automatic-counts", "crowded-resizes", "damaged-resizes", "changing-rules",
	}},
	{"Drills with exact outcomes", []string{
		"drills", "store-bugs", "damaged-replicas", "elastic-drills", "leader-drills",
	}},
	{"All faults together", []string{
		"everything", "combined", "elastic-everything", "resizing-everything", "large-cluster",
	}},
}

func newSimList() *cobra.Command {
	var names bool
	cmd := &cobra.Command{
		Use:   "list [WORD...]",
		Short: "List the built-in scenarios",
		Long: `List the built-in scenarios with the claim that each one tests. With words, list only the
scenarios that have all of them in their name, claim, group or kinds of faults.`,
		Example: `  understudy sim list clock
  understudy sim list --names full disk | xargs understudy sim run`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, words []string) error {
			out := cmd.OutOrStdout()
			found := slices.DeleteFunc(library.All(), func(s plan.Scenario) bool { return !matches(s, words) })
			switch {
			case len(found) == 0:
				return fmt.Errorf("no scenario matches %q; 'understudy sim list' lists all", strings.Join(words, " "))
			case names:
				for _, s := range found {
					fmt.Fprintln(out, s.Name)
				}
			case len(words) == 0:
				printScenarioGroups(out, found)
				suggestStart(out, "leader-crash")
				fmt.Fprintf(out, "To list only some scenarios:\n  %s\n", campaign.Command(cli.Program, "list", "clock"))
			default:
				printScenarioGroups(out, found)
				suggestStart(out, found[0].Name)
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&names, "names", false, "print only the names")
	return cmd
}

func matches(s plan.Scenario, words []string) bool {
	text := fmt.Sprintln(s.Name, s.Claim, s.Kinds())
	for _, group := range scenarioGroups {
		if slices.Contains(group.names, s.Name) {
			text += group.title
		}
	}
	text = strings.ToLower(text)
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, strings.ToLower(word)) })
}

func suggestStart(out io.Writer, name string) {
	fmt.Fprintf(out, "To begin:\n  %s\n", campaign.Command(cli.Program, "run", name, "--seeds", "10"))
	fmt.Fprintf(out, "To edit a scenario:\n  %s > mine.yaml\n", campaign.Command(cli.Program, "show", name))
}

func newSimShow() *cobra.Command {
	return &cobra.Command{
		Use:   "show SCENARIO",
		Short: "Print a built-in scenario, to read or edit it",
		Long:  "Print the YAML file of a built-in scenario. docs/simulate/scenarios.md explains its fields.",
		Example: `  understudy sim show leader-crash > mine.yaml
  understudy sim run mine.yaml`,
		Args:              cli.Exactly(1),
		ValidArgsFunction: completeScenario,
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := scenarios.Files.ReadFile(args[0] + ".yaml")
			if err != nil {
				_, err = library.Find(args[0]) // its error suggests a name
				return cli.Usage(cmp.Or(err, fmt.Errorf("%s is a file, not a built-in scenario", args[0])))
			}
			_, err = cmd.OutOrStdout().Write(text)
			return err
		},
	}
}

// printScenarioGroups prints the names and claims of some scenarios, under the titles of their groups. Scripts rely on a name
// being at the start of its line.
func printScenarioGroups(out io.Writer, shown []plan.Scenario) {
	claims, nameWidth := map[string]string{}, 0
	for _, s := range shown {
		claims[s.Name] = s.Claim
		nameWidth = max(nameWidth, len(s.Name))
	}
	for _, group := range scenarioGroups {
		names := slices.DeleteFunc(slices.Clone(group.names), func(name string) bool { return claims[name] == "" })
		if len(names) == 0 {
			continue
		}
		fmt.Fprintf(out, "%s\n%s\n", group.title, strings.Repeat("-", len(group.title)))
		for _, name := range names {
			fmt.Fprintln(out, terminal.Wrap(fmt.Sprintf("%-*s  ", nameWidth, name), claims[name], textWidth))
		}
		fmt.Fprintln(out)
	}
}
