package serve

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/ring"
)

// understudy runs a command line in this process.
func understudy(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	return clitest.Run(t, clitest.Root(Commands()...), args...)
}

// Variables often come from files, so they may contain spaces and line ends.
func TestMembersWithSpaces(t *testing.T) {
	t.Setenv("UNDERSTUDY_MEMBERS", " 1=[fd00::1]:7100/[fd00::1]:7000,\n 2=db-2.example:7100/db_2:7000,\r\n")
	cmd := newServe()
	if err := cli.FromEnvironment(cmd.Flags()); err != nil {
		t.Fatal(err)
	}
	got, err := cli.ParseMembers(strings.Split(cmd.Flag("members").Value.String(), ","))
	want := []ring.Member{
		{ID: 1, Address: "[fd00::1]:7100", Redis: "[fd00::1]:7000"}, {ID: 2, Address: "db-2.example:7100", Redis: "db_2:7000"},
	}
	if err != nil || len(got) != 2 || got[0] != want[0] || got[1] != want[1] {
		t.Errorf("read %+v, %v", got, err)
	}
}

// Kubernetes sets variables that look like flags.
func TestServiceLinks(t *testing.T) {
	t.Setenv("UNDERSTUDY_PORT", "tcp://10.0.0.1:7000")
	t.Setenv("UNDERSTUDY_PORT_7000_TCP", "tcp://10.0.0.1:7000")
	t.Setenv("UNDERSTUDY_SERVICE_HOST", "10.0.0.1")
	cmd := newDev()
	if err := cli.FromEnvironment(cmd.Flags()); err != nil || cmd.Flag("port").Value.String() != "7000" {
		t.Errorf("port %s, %v", cmd.Flag("port").Value, err)
	}
	t.Setenv("UNDERSTUDY_PORT", "7200")
	if err := cli.FromEnvironment(cmd.Flags()); err != nil || cmd.Flag("port").Value.String() != "7200" {
		t.Errorf("port %s, %v", cmd.Flag("port").Value, err)
	}
}

func TestJoinWrongUse(t *testing.T) {
	for args, want := range map[string]string{
		"serve":                                "create a cluster with 'understudy init'",
		"serve --node 2":                       "--members is missing",
		"serve --join 127.0.0.1:1":             "--advertise is missing",
		"serve --join 127.0.0.1":               "write 127.0.0.1:7100",
		"serve --advertise 0.0.0.0:1":          "is a wildcard address",
		"serve --advertise 127.0.0.1:7000":     "different ports",
		"serve --zone a\x1b[2J":                "use printable text",
		"serve --members 1=a:1/a:2 --join a:1": "omit --members and --node",
		"init --join 127.0.0.1:1":              "--expect is missing",
		"init --expect 3":                      "--join is missing",
		"init --partitions 0":                  "partitions",
		"init --replication-factor 1000":       "choose 1 to",
		"init --grace 0s":                      "choose 1s or more",
	} {
		code, _, errs := understudy(t, append(strings.Fields(args), "--data-dir", t.TempDir())...)
		if code != cli.ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("%q: exit code %d, %q; want 2 and %q", args, code, errs, want)
		}
	}
}

func TestHTTPPortOfMember(t *testing.T) {
	for _, arguments := range [][]string{
		{"dev", "--port", "7300", "--http", "127.0.0.1:7398"}, // the peer ports begin at 7400, which the third node would use for HTTP
		{"serve", "--node", "1", "--members", "1=127.0.0.1:7100/127.0.0.1:7000", "--data-dir", t.TempDir(), "--http", "127.0.0.1:7000"},
		{"serve", "--node", "1", "--members", "1=a:7100/a:7000", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:7300", "--http", "127.0.0.1:7300"},
	} {
		var errs strings.Builder
		if code := cli.Run(t.Context(), clitest.Root(Commands()...), arguments, io.Discard, &errs); code != cli.ExitUsage || !strings.Contains(errs.String(), "choose another port") {
			t.Errorf("%v: exit code %d, %s", arguments, code, errs.String())
		}
	}
}

func TestPasswordMissing(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"":               "the file name is empty",
		empty:            "is empty",
		empty + "/other": "--password-file: open",
		t.TempDir():      "is a directory",
	} {
		for _, verb := range []string{"dev", "serve --node 1 --members 1=127.0.0.1:1/127.0.0.1:2 --data-dir x"} {
			code, _, errs := understudy(t, append(strings.Fields(verb), "--password-file", path)...)
			if code != cli.ExitUsage || !strings.Contains(errs, want) {
				t.Errorf("%s with %q: exit code %d, %s", verb, path, code, errs)
			}
		}
	}
}

func TestExitCodeOfServer(t *testing.T) {
	for cause, want := range map[error]int{server.ErrPanic: 2, server.ErrInvalidConfig: cli.ExitUsage, server.ErrRemoved: cli.ExitFailure} {
		var errs strings.Builder
		exit := cli.AsExit(serverExit(fmt.Errorf("node 1: %w", cause), &errs))
		exit.Print(&errs)
		if exit.Code != want || strings.Count(errs.String(), cause.Error()) != 1 {
			t.Errorf("%v: exit code %d, %q", cause, exit.Code, &errs)
		}
	}
}
