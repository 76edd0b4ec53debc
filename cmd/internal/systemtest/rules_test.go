package systemtest

import (
	"context"
	"encoding/json"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/server/status"
)

func TestOperatorChangesRules(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const keys, odd = 200, "secret\x1b[2J\xff"
	cluster, err := server.StartLocal(t.Context(), server.LocalConfig{Partitions: 4, DataDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cluster.Shutdown(context.Background()) }()
	m := &testMachine{t: t, address: cluster.Addrs()[0]}
	c := dialNode(t, m.address)
	fillKeys(t, c, keys)
	wantSpread := func(want int) {
		t.Helper()
		v, total, used := status.Observe(t.Context(), c), uint64(0), 0
		for p := range v.Span() {
			if r, _ := v.Answers[v.Leader(p)].Replica(p); r.Summary.Items > 0 {
				total, used = total+r.Summary.Items, used+1
			}
		}
		if total != keys || used != want {
			t.Errorf("%d keys are in %d partitions, want %d in %d", total, used, keys, want)
		}
	}

	m.ask(`"size":{"keys":200,`, "rules", "add", "key", "--dry-run", "--json")
	m.ask("Automatic rules are off.\nThere are no rules.", "rules")
	m.ask(`"prefixHex":"7365637265741b5b324aff"`, "rules", "add", "key", strconv.Quote(odd), "--wait", "60", "--json")
	m.ask(`"secret\x1b[2J\xff"  operator  active`, "status")
	wantSpread(1)
	if public, _ := json.Marshal(status.Summarize(status.Observe(t.Context(), c))); strings.Contains(string(public), `"prefix`) {
		t.Errorf("the summary for the status page has prefixes: %s", public)
	}
	if code, _, errs := understudy(t, "rules", "add", "key1", "--addr", m.address); code != cli.ExitFailure || !strings.Contains(errs, "overlap") {
		t.Errorf("an overlapping prefix: exit code %d, %s", code, errs)
	}
	m.ask("the cluster has 3 partitions", "partitions", "3", "--wait", "1m")
	wantSpread(1)
	m.ask("There are no rules.", "rules", "remove", "key*", strings.Trim(strconv.Quote(odd), `"`), "--wait", "60")
	wantSpread(3)

	group := strings.Fields("key0 key1 key2 key3 key4 key5 key6 key7 key8 key9")
	m.ask("active", append([]string{"rules", "add", "--wait=60s"}, group[:4]...)...)
	m.ask(`"state":"active","group":1`, append([]string{"rules", "add", "--together", "--wait=60s", "--json"}, group...)...)
	wantSpread(1)
	m.ask(`"forbidden":[{"prefix":"app:","callsPerSecond":0,"nested":true}]`, "rules", "forbid", "app:", "--nested", "--json")
	backup := filepath.Join(t.TempDir(), "backup.rdb")
	m.ask("", "backup", backup)
	m.ask("There are no rules.", append([]string{"rules", "remove", "--wait=60s"}, group...)...)
	m.ask(`"rules":[]}`, "rules", "allow", "app:", "--json")
	m.ask("", "import", "--settings", backup+".json")
	m.ask(`"app:" and all longer prefixes`, "rules", "--wait=60s")
	m.ask("the cluster has 4 partitions", "partitions", "4", "--wait", "1m")
	wantSpread(1)
	m.ask("Automatic rules are on.", "rules", "auto", "on")
}

func TestRulesWrongUse(t *testing.T) {
	for want, args := range map[string][]string{
		"no prefix was given": {"add"}, "is empty": {"add", ""}, "overlap": {"add", "a", "ab"},
		"patterns are not supported": {"add", "bull:*:id*"}, "on or off": {"auto"},
		"at least two": {"add", "--together", "a", "a"}, "specify one": {"forbid"},
	} {
		if code, _, errs := understudy(t, append([]string{"rules"}, args...)...); code != cli.ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("rules %q: exit code %d, want %q: %s", args, code, want, errs)
		}
	}
}
