package simulate

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/sim/library"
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
		"lossy-network", "partitioned", "slow-links", "thin-links", "unequal-servers", "wrong-clocks", "slewed-clocks",
		"clocks-and-members",
	}},
	{"Elections and leadership", []string{
		"deposed-leaders", "returning-leaders", "fallen-leaders", "hand-overs", "dead-successors", "waking-groups",
		"idle-groups", "placed-leaders", "frozen-masters", "moving-fences", "planned-switches",
	}},
	{"Availability under lasting faults", []string{
		"ordinary-failovers", "lasting-faults", "healthy-cores", "idle-cores", "loaded-cores", "ailing-nodes",
		"roles-of-three", "roles-of-five", "roles-of-six", "roles-with-spares",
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
		"overloaded-clients", "small-thresholds", "small-logs", "working-memory", "dead-clients",
		"evicting-caches", "evicting-moves",
	}},
	{"Data types and commands", []string{
		"all-types", "typed-pipelines", "large-commands", "expiring-keys", "expiry-and-clocks", "expiring-fields",
		"blocking-pops", "lua-scripts", "streams", "databases", "restored-keys", "changing-users", "lost-replies", "moving-jobs",
	}},
	{"Pub/sub and notifications", []string{
		"subscribers", "key-events", "long-outages",
	}},
	{"Sessions and replica reads", []string{
		"short-sessions", "sessions", "leaderless-reads", "contested-sessions",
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
		"changing-partitions", "moving-keys", "moving-values", "moving-channels", "moving-events", "rising-keys",
		"automatic-counts", "crowded-resizes", "damaged-resizes", "changing-rules",
	}},
	{"Drills with exact outcomes", []string{
		"drills", "elastic-drills", "leader-drills",
	}},
	{"All faults together", []string{
		"everything", "combined", "elastic-everything", "resizing-everything", "large-cluster",
	}},
}

func newSimList() *cobra.Command {
	var names bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the built-in scenarios",
		Args:  cli.Exactly(0),
		Run: func(cmd *cobra.Command, _ []string) {
			if !names {
				printScenarioGroups(cmd.OutOrStdout())
				return
			}
			for _, s := range library.All() {
				fmt.Fprintln(cmd.OutOrStdout(), s.Name)
			}
		},
	}
	cmd.Flags().BoolVar(&names, "names", false, "print only the names")
	return cmd
}

// printScenarioGroups prints each group's title, and the name and claim of its scenarios. Scripts rely on a name
// being at the start of its line.
func printScenarioGroups(out io.Writer) {
	claims, nameWidth := map[string]string{}, 0
	for _, s := range library.All() {
		claims[s.Name] = s.Claim
		nameWidth = max(nameWidth, len(s.Name))
	}
	for i, group := range scenarioGroups {
		if i > 0 {
			fmt.Fprintln(out)
		}
		fmt.Fprintf(out, "%s\n%s\n", group.title, strings.Repeat("-", len(group.title)))
		for _, name := range group.names {
			label := name
			for _, line := range folded(claims[name], claimWidth) {
				fmt.Fprintf(out, "%-*s  %s\n", nameWidth, label, line)
				label = ""
			}
		}
	}
}

// claimWidth leaves room for the names of scenarios in a terminal of 80 columns.
const claimWidth = 58

// folded wraps a text into lines of at most width bytes. A longer word gets its own line.
func folded(text string, width int) (lines []string) {
	line := ""
	for _, word := range strings.Fields(text) {
		if line != "" && len(line)+1+len(word) > width {
			lines, line = append(lines, line), ""
		}
		line = strings.TrimSpace(line + " " + word)
	}
	return append(lines, line)
}
