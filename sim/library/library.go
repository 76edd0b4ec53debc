// Package library provides the built-in scenarios, and loads other scenarios from files.
package library

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/scenarios"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/plan"
)

// order is the order in which the scenarios are listed: from the simplest to the harshest, with the elastic scenarios
// after those that have a fixed map.
var order = []string{
	"calm", "busy", "pipelines", "deep-pipelines", "lossy-network", "leader-crash", "rolling-crash", "rolling-restart",
	"long-replays", "slow-starts", "stopped-leaders", "partitioned", "wrong-clocks", "slewed-clocks", "suspended-leaders",
	"clocks-and-members",
	"short-sessions", "torn-disks", "real-files", "long-values", "small-windows", "compacted-logs",
	"heavy-journals", "slow-captures", "slow-snapshots", "slow-links", "thin-links", "busy-catch-up",
	"dead-clients", "stalled-disks", "exhausted-files",
	"stuck-leaders", "unequal-servers", "deposed-leaders", "returning-leaders",
	"fallen-leaders", "crowded-leaders", "hand-overs", "deaf-leaders", "dead-successors", "moving-members",
	"quick-returns", "early-hosts", "slow-joiners", "dying-members", "crashing-leavers",
	"full-disks",
	"damaged-disks", "rotten-snapshots", "absent-and-damaged", "stale-disks", "failing-disks", "waking-groups", "idle-groups",
	"all-types", "typed-pipelines", "large-commands", "full-memory", "tight-memory", "expiring-keys", "expiry-and-clocks", "blocking-pops",
	"expiring-fields", "lua-scripts", "streams", "databases", "subscribers", "key-events", "evicting-caches",
	"sessions", "leaderless-reads", "quickest-replica", "contested-sessions",
	"mirrors", "troubled-mirrors", "transfers", "ordered-pipelines", "hot-queues", "uneven-memory",
	"full-minorities", "full-minority-disks", "restricted-clients",
	"small-thresholds", "small-logs", "working-memory", "heavy-writes",
	"tiny-ceilings", "overloaded-clients", "drills", "store-bugs", "everything", Combined,
	"calm-features", "long-outages", "single-backups", "dropped-states", "resized-backups", "archives", "resized-archives",
	"growing-clusters", "leaving-nodes", "lost-nodes", "lost-volumes", "replaced-nodes", "old-copies", "short-absences", "long-absences", "ailing-nodes", "split-witnesses",
	"ordinary-failovers", "lasting-faults", "healthy-cores", "idle-cores", "loaded-cores",
	"roles-of-three", "roles-of-five", "roles-of-six", "roles-with-spares",
	"filled-volumes", "troubled-disks", "troubled-links", "lossy-minorities", "healing-zones", "healing-volumes", "shrinking-zones",
	"directory-zones", "predicted-losses", "reported-outages",
	"balanced-memory", "balanced-volumes", "balanced-leaders", "balancing-everything",
	"fallen-controllers", "fallen-coordinators", "backups", "changing-factors", "changing-users", "static-beginnings", "damaged-upgrades", "late-members", "rising-levels", "trial-upgrades", "restored-keys", "late-old-members", "damaged-moves", "slow-moves", "crowded-moves", "elastic-drills", "damaged-replicas", "placed-leaders", "leader-drills", "elastic-everything",
	"changing-partitions", "moving-keys", "watched-keys",
	"moving-values", "long-keys", "moving-channels", "moving-events", "rising-keys", "evicting-moves", "automatic-counts",
	"lost-replies", "moving-jobs", "moving-mirrors", "restricted-resizes",
	"frozen-masters", "moving-fences", "planned-switches",
	"crowded-resizes", "growing-full-memory", "growing-full-disks",
	"damaged-resizes", "changing-rules", "resizing-everything", Large,
}

// Combined is the scenario that merges other scenarios with a fixed map.
const Combined = "combined"

// Large is the scenario with 100 nodes. A run of it takes as long as dozens of other runs.
const Large = "large-cluster"

// All returns the built-in scenarios, in reading order.
func All() []plan.Scenario {
	all := make([]plan.Scenario, len(order))
	for i, name := range order {
		text, err := scenarios.Files.ReadFile(name + ".yaml")
		if err != nil {
			panic(err) // the list and the folder disagree; a test compares them
		}
		if all[i], err = plan.ParseScenario(name+".yaml", text); err != nil {
			panic(err) // a test parses every built-in scenario
		}
	}
	joins := func(s plan.Scenario) bool { return s.Join != plan.Range{} }
	others := slices.DeleteFunc(slices.Clone(all), func(s plan.Scenario) bool {
		return joins(s) || s.Elastic.Enabled() || len(s.Drills) > 0
	})
	for i := range all {
		if joins(all[i]) {
			all[i].Joinable = others
		}
	}
	return all
}

// parse parses a scenario. If the scenario merges others, parse also sets its Joinable field.
func parse(name string, text []byte) (plan.Scenario, error) {
	s, err := plan.ParseScenario(name, text)
	if err == nil && s.Join != (plan.Range{}) {
		all := All()
		s.Joinable = all[slices.IndexFunc(all, func(s plan.Scenario) bool { return s.Name == Combined })].Joinable
	}
	return s, err
}

// Find returns the scenario of that name, or reads it from a file if the name looks like a path, which means that it
// contains a slash or ends in .yaml or .yml.
func Find(name string) (plan.Scenario, error) {
	if !isPath(name) {
		return builtIn(name)
	}
	text, err := read(name)
	if err != nil {
		return plan.Scenario{}, err
	}
	if plan.IsPlan(text) {
		return plan.Scenario{}, fmt.Errorf("%s is a plan, not a scenario; run it with 'understudy sim replay %s'", name, name)
	}
	return parse(name, text)
}

// Load returns the plan that a seed draws from a scenario. The scenario is named as for [Find], and vary may modify it
// first. If the name is the path of a plan file instead, Load returns that plan unchanged, with its own seed, and drawn
// is false.
func Load(name string, seed sim.Seed, vary func(*plan.Scenario)) (p plan.Plan, drawn bool, err error) {
	if isPath(name) {
		if text, err := read(name); err == nil && plan.IsPlan(text) {
			p, err = plan.Parse(name, text)
			return p, false, err
		}
	}
	s, err := Find(name)
	if err != nil {
		return plan.Plan{}, true, err
	}
	vary(&s)
	return plan.Draw(s, seed), true, nil
}

func isPath(name string) bool {
	return strings.ContainsRune(name, '/') || strings.HasSuffix(name, ".yaml") || strings.HasSuffix(name, ".yml")
}

func builtIn(name string) (plan.Scenario, error) {
	if !slices.Contains(order, name) {
		return plan.Scenario{}, fmt.Errorf(
			"unknown scenario %q%s (to use a file, give a path with a slash or a .yaml suffix, such as ./%s.yaml)",
			name, plan.SuggestOrList(name, order), name)
	}
	text, err := scenarios.Files.ReadFile(name + ".yaml")
	if err != nil {
		return plan.Scenario{}, err
	}
	return parse(name+".yaml", text)
}

// builtInInstead returns a hint that names the built-in scenario which a file path may have meant.
func builtInInstead(path string) string {
	if name, _, _ := strings.Cut(filepath.Base(path), "."); slices.Contains(order, name) {
		return fmt.Sprintf("; the built-in scenario is named %s", name)
	}
	return ""
}

// maxFileBytes is larger than any scenario or plan. The limit protects against a wrong path that names a huge file.
const maxFileBytes = 1 << 20

func read(path string) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("file %s does not exist%s", path, builtInInstead(path))
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file, so it cannot be a scenario or plan", path)
	case info.Size() > maxFileBytes:
		return nil, fmt.Errorf("%s is %d bytes; the limit for scenarios and plans is %d", path, info.Size(), maxFileBytes)
	}
	return os.ReadFile(path)
}
