package frontend

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// conditions are the workloads and errors with which a complete campaign must combine every way to write.
var conditions = []string{"pubsub", "events", "caches", "expiry", "replicas", "users", "OOM", "MISCONF"}

// alwaysRejected are the commands that have no successful reply at the Redis port (docs/use/redis.md).
var alwaysRejected = []string{"ACL LOAD", "ACL SAVE", "FUNCTION KILL", "OBJECT FREQ", "SCRIPT KILL", "SENTINEL"}

// gaps describes the commands that have never succeeded, and the combinations of features that were never tried.
func (t *tally) gaps() (gaps []string) {
	if t.table == nil {
		gaps = append(gaps, "no run has read the command table")
	}
	if missing := t.missingCommands(); missing != nil {
		gaps = append(gaps, "these commands never succeeded: "+strings.Join(missing, ", "))
	}
	for _, condition := range conditions {
		ways := slices.DeleteFunc(driver.Ways(), func(way string) bool { return t.met[condition][way] > 0 })
		if len(ways) > 0 {
			gaps = append(gaps, fmt.Sprintf("these ways to write never met %s: %s", condition, strings.Join(ways, ", ")))
		}
	}
	return gaps
}

// missingCommands returns the commands of the table that have never succeeded.
func (t *tally) missingCommands() (missing []string) {
	for _, name := range t.table {
		rejectedAsExpected := slices.Contains(alwaysRejected, name) && t.rejected[name] > 0
		if t.succeeded[name] == 0 && !rejectedAsExpected {
			missing = append(missing, name)
		}
	}
	return missing
}

// TestEveryCommandIsSent runs the workloads on a small cluster until they have sent every command of the table.
func TestEveryCommandIsSent(t *testing.T) {
	const maxSeeds = 10
	if !simtest.Strict {
		t.Skip("needs the strict build of simtest; run 'make commands'")
	}
	defer func(workloads string) { *workloadsFlag = workloads }(*workloadsFlag)
	all := newTally()
	run := func(workloads string, seed uint64) {
		*workloadsFlag = workloads
		o := job{scenario: "testdata/one-node.yaml", seed: seed}.execute(t.Context())
		if o.kind != "" {
			t.Fatal(o.output)
		}
		all.add(o)
	}
	run("flushes", 1)
	for seed := uint64(1); seed <= maxSeeds; seed++ {
		run("twins,keyspace,connections,pubsub,caches,users,backups,slots,functions", seed)
		missing := slices.DeleteFunc(all.missingCommands(), func(name string) bool { return all.rejected[name] > 0 })
		if all.table != nil && len(missing) == 0 {
			return
		}
		t.Logf("not sent after seed %d: %s", seed, strings.Join(missing, ", "))
	}
	t.Errorf("some commands were not sent in %d seeds", maxSeeds)
}

func TestGapsAreNamed(t *testing.T) {
	all := newTally()
	run := summary{
		Table: []string{"GET", "SET", "SCRIPT KILL"}, Succeeded: map[string]int{"GET": 1},
		Rejected: map[string]int{"SET": 1, "SCRIPT KILL": 1}, Met: map[string]map[string]int{},
	}
	for _, condition := range conditions {
		for _, way := range driver.Ways() {
			addMeeting(run.Met, condition, way, 1)
		}
	}
	delete(run.Met["OOM"], "script")
	all.add(outcome{summary: run})
	want := []string{"these commands never succeeded: SET", "these ways to write never met OOM: script"}
	if got := all.gaps(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	all.add(outcome{summary: summary{Succeeded: map[string]int{"SET": 1}, Met: map[string]map[string]int{"OOM": {"script": 1}}}})
	if got := all.gaps(); got != nil {
		t.Errorf("a complete campaign has the gaps %q", got)
	}
}
