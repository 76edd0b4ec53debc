package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
)

func newRoot() *cobra.Command { return root.New(newGen()) }

// understudy runs a command line in this process.
func understudy(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	return clitest.Run(t, newRoot(), args...)
}

func TestWrongUse(t *testing.T) {
	foreign := filepath.Join(t.TempDir(), "bad.yaml")
	if err := os.WriteFile(foreign, []byte("name: bad\nduration: soon\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	members := "1=127.0.0.1:1/127.0.0.1:2"
	cases := []struct {
		args []string
		want string
	}{
		{[]string{"bogus"}, `unknown command "bogus"`},
		{[]string{"sim", "bogus"}, "unknown command \"bogus\"\nSee 'understudy sim --help'"},
		{[]string{"sim", "rnu"}, "unknown command \"rnu\"; did you mean \"run\"?\nSee"},
		{[]string{"sim", "run", "--sedes", "3"}, "did you mean \"--seeds\"?\nSee"},
		{[]string{"sim", "run", "--seeds", "many"}, "--seeds must be an integer, not \"many\"\nSee"},
		{[]string{"sim", "run", "--for", "10"}, `--for must be a duration, such as 500ms or 1m30s, not "10"`},
		{[]string{"sim", "replay"}, "takes one scenario or plan, not 0"},
		{[]string{"sim", "run", "nosuch"}, `unknown scenario "nosuch"; valid names are calm`},
		{[]string{"sim", "run", "./nosuch.yaml"}, "file ./nosuch.yaml does not exist"},
		{[]string{"sim", "run", foreign}, "bad.yaml:2: duration must be a duration"},
		{[]string{"sim", "run", "calm", "--seeds", "0"}, "--seeds 0: must be at least 1"},
		{[]string{"sim", "run", "calm", "everything", "calm"}, "scenario calm is listed twice"},
		{[]string{"sim", "run", "calm", "nosuch"}, `unknown scenario "nosuch"`},
		{[]string{"sim", "run", "calm", "--for", "-1s"}, "--for -1s: must be positive"},
		{[]string{"sim", "run", "calm", "--for", "long"}, "See 'understudy sim run --help'"},
		{[]string{"sim", "run", "calm", "--workers", "0"}, "--workers 0: must be at least 1"},
		{[]string{"sim", "run", "calm", "--stop-after", "-1"}, "--stop-after -1: must be positive"},
		{[]string{"sim", "run", "calm", "--repeat", "2"}, "--repeat 2: must be between 0 and 1"},
		{[]string{"sim", "run", "calm", "--repeat", "NaN"}, "--repeat NaN: must be between"},
		{[]string{"sim", "run", "calm", "--seeds", "9223372036854775807"}, "at most 1099511627776 seeds"},
		{[]string{"sim", "run", "calm", "--seed", "18446744073709551615"}, "below 18446744073709551615"},
		{[]string{"sim", "run", "calm", "--shard", "3/9223372036854775807"}, "must be at most 1048576"},
		{[]string{"sim", "run", "calm", "--shard", "3"}, `shard "3" is not of the form 3/16`},
		{[]string{"sim", "run", "calm", "--shard", "16/16"}, "numbered from 0/16 to 15/16"},
		{[]string{"sim", "run", "calm", "--shard", "3/16", "--seeds", "3"}, "--shard 3/16 is empty with --seeds 3"},
		{[]string{"sim", "run", "calm", "--junit", t.TempDir()}, "is a directory"},
		{[]string{"sim", "run", "calm", "--save-plans", foreign}, "not a directory"},
		{[]string{"sim", "run", "calm", "--cpuprofile", t.TempDir()}, "--cpuprofile: open"},
		{[]string{"sim", "run", "calm", "--nodes", "129"}, "--nodes 129: must be 1 to 128"},
		{[]string{"sim", "replay", "calm", "--nodes", "-1"}, "--nodes -1: must be 1 to 128"},
		{[]string{"sim", "repeat"}, "standard input"},
		{[]string{"sim", "run", "calm", "--seeds", "many"}, "See 'understudy sim run --help'"},
		{[]string{"sim", "replay", "calm", "--html", t.TempDir()}, "is a directory"},
		{[]string{"dev", "--nodes", "0"}, "--nodes 0: choose 1 to 100"},
		{[]string{"dev", "--port", "70000"}, "must be between 1 and 65535"},
		{[]string{"dev", "--log-level", "loud"}, `--log-level "loud"`},
		{[]string{"dev", "--data", t.TempDir(), "--partitions", "0"}, "partitions"},
		{[]string{"dev", "--replication-factor", "4"}, "--replication-factor 4: choose 1 to 3, the number of nodes"},
		{[]string{"serve", "--members", members, "--node", "1", "--replication-factor", "2"}, "choose 1 to 1"},
		{[]string{"serve"}, "--data-dir is missing"},
		{[]string{"serve", "--members", "one"}, `"one" is not of the form ID=ADDRESS/REDIS`},
		{[]string{"serve", "--members", members}, "--node is missing"},
		{[]string{"serve", "--members", members, "--node", "2"}, "--node 2 is not listed in --members"},
		{[]string{"serve", "--members", members, "--node", "1"}, "--data-dir is missing"},
		{[]string{"dev", "--clock-drift", "1"}, "--clock-drift 1: choose a fraction that is at least 0 and less than 1"},
		{[]string{"dev", "--pipeline-order", "tag"}, `--pipeline-order "tag": choose connection or key`},
		{[]string{"dev", "--clock-drift", "NaN"}, "--clock-drift NaN: choose a fraction"},
		{[]string{"dev", "--heartbeat", "0s"}, "--heartbeat 0s: choose 1ms or more"},
		{[]string{"dev", "--election-timeout", "150ms"}, "--election-timeout 150ms: choose at least twice the --heartbeat of 100ms"},
		{[]string{"dev", "--snapshot-every", "0"}, "--snapshot-every 0: choose 1 to 1048576 MiB"},
		{[]string{"dev", "--snapshot-rate", "-1"}, "--snapshot-rate -1: choose 0 to"},
		{[]string{"dev", "--journal-generation", "2000000"}, "--journal-generation 2000000: choose 1 to"},
		{[]string{"serve", "--members", members, "--node", "1", "--data-dir", "d", "--heartbeat", "2s"}, "choose at least twice"},
		{[]string{"get"}, "wrong number of arguments for get: expected 1, got 0"},
		{[]string{"incr", "n", "many"}, "many"},
		{[]string{"get", "k", "--timeout", "0s"}, "--timeout must be greater than 0"},
		{[]string{"get", "k", "--db", "16"}, "--db is 16; it must be from 0 to 15"},
		{[]string{"bench", "--mix", "writes"}, `--mix "writes": choose put, get`},
	}
	for _, c := range cases {
		code, _, errs := understudy(t, c.args...)
		if code != cli.ExitUsage || !strings.Contains(errs, c.want) {
			t.Errorf("%q: exit code %d, %q; want 2 and %q", c.args, code, errs, c.want)
		}
	}
}
