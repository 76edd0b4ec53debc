package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
)

// withoutEffect runs a command line, but replaces the action of its subcommand.
func withoutEffect(t *testing.T, args ...string) (code int, errs string) {
	root := newRoot()
	everyCommand(root, func(cmd *cobra.Command) { cmd.RunE = func(*cobra.Command, []string) error { return nil } })
	code, _, errs = clitest.Run(t, root, args...)
	return code, errs
}

func pathOf(cmd *cobra.Command) []string { return strings.Fields(cmd.CommandPath())[1:] }

func TestWordAfterABooleanFlagIsRefused(t *testing.T) {
	takeAnyWord := []string{"get", "put", "del", "incr", "cas", "rules auto"}
	everyCommand(newRoot(), func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "bool" || slices.Contains(takeAnyWord, cli.NameOf(cmd)) {
				return
			}
			line := append(pathOf(cmd), "--"+f.Name, "false")
			if code, errs := withoutEffect(t, line...); code != cli.ExitUsage || !strings.Contains(errs, "write --"+f.Name+"=false") {
				t.Errorf("%s: exit code %d, %s", line, code, errs)
			}
		})
	})
	for line, want := range map[string]int{
		"rules add --together true a: b:":    cli.ExitUsage,
		"rules forbid app: --nested No":      cli.ExitUsage,
		"put k v --secret-strict true":       cli.ExitUsage,
		"rules auto on --dry-run false":      cli.ExitUsage,
		"rules forbid app: --nested=false":   cli.ExitOK,
		"rules forbid false --nested":        cli.ExitOK,
		"rules forbid --nested -- false":     cli.ExitOK,
		"rules forbid -- --nested false":     cli.ExitOK,
		"rules add a: --wait false":          cli.ExitOK,
		"rules auto --json on":               cli.ExitOK,
		"put k --secret-strict true":         cli.ExitOK,
		"settings --json --redeliver on":     cli.ExitOK,
		"node remove 3 --wait 4":             cli.ExitUsage,
		"node remove 3 --lost --wait 4s":     cli.ExitOK,
		"rules add a*b --dry-run --wait 10m": cli.ExitOK,
	} {
		if code, errs := withoutEffect(t, strings.Fields(line)...); code != want {
			t.Errorf("%s: exit code %d, want %d: %s", line, code, want, errs)
		}
	}
}

func TestUnknownSubcommandsAreNamed(t *testing.T) {
	lines := [][]string{{"completion", "bogus"}, {"rules", "--wait", "10m", "bogus"}}
	everyCommand(newRoot(), func(cmd *cobra.Command) {
		if cmd.HasSubCommands() {
			lines = append(lines, append(pathOf(cmd), "bogus"), append(pathOf(cmd), "bogus", "1", "--lost"))
		}
	})
	for _, line := range lines {
		if code, _, errs := understudy(t, line...); code != cli.ExitUsage || !strings.Contains(errs, `unknown command "bogus"`) {
			t.Errorf("%s: exit code %d, %s", line, code, errs)
		}
	}
	for line, want := range map[string]string{
		"rules remvoe a:": `did you mean "remove"`, "rules --wait 10m --bogus": "unknown flag", "completion bash": "bash completion",
	} {
		if _, out, errs := understudy(t, strings.Fields(line)...); !strings.Contains(out+errs, want) {
			t.Errorf("%s: want %q, got %s%s", line, want, out, errs)
		}
	}
}

func TestWarningsAboutArguments(t *testing.T) {
	for _, c := range []struct{ variable, line, want string }{
		{"", "serve --compare-every 2", "means 2 seconds"},
		{"COMPARE_EVERY=24", "dev", "means 24 seconds"},
		{"", "serve --compare-every 2s --idle-timeout 300", ""},
		{"", "serve --compare-every 0", ""},
		{"USER=app", "put k v", "UNDERSTUDY_USER is ignored; use --user or UNDERSTUDY_LOGIN_USER"},
		{"USER=app", "put k v --user other", ""},
		{"USER=app", "serve", ""},
		{"LOST=true", "node remove 3", "UNDERSTUDY_LOST is ignored; use --lost"},
		{"REPLICATION_FACTOR=3", "settings", ""}, // it is meant for init
		{"PASSWORD_FILE=file", "put k v", ""},    // it is meant for serve
	} {
		t.Run(c.variable+" "+c.line, func(t *testing.T) {
			if name, value, found := strings.Cut(c.variable, "="); found {
				t.Setenv(cli.VariablePrefix+name, value)
			}
			code, errs := withoutEffect(t, strings.Fields(c.line)...)
			if code != cli.ExitOK || !strings.Contains(errs, c.want) || (errs == "") != (c.want == "") {
				t.Errorf("exit code %d, want the warning %q: %s", code, c.want, errs)
			}
		})
	}
}

func TestErrorsHidePasswords(t *testing.T) {
	t.Chdir(t.TempDir())
	check := func(url string, lines ...string) {
		for _, line := range lines {
			t.Run(line, func(t *testing.T) {
				args := strings.Fields(strings.ReplaceAll(line, "URL", url))
				if name, value, _ := strings.Cut(args[0], "="); strings.HasPrefix(name, cli.VariablePrefix) {
					t.Setenv(name, value)
					args = args[1:]
				}
				if code, out, errs := understudy(t, args...); code == cli.ExitOK || strings.Contains(out+errs, "hunter") {
					t.Errorf("%s: exit code %d, %s%s", url, code, out, errs)
				}
			})
		}
	}
	serve := "serve --data-dir " + filepath.Join(t.TempDir(), "data")
	addresses := []string{
		"get k --addr URL", "UNDERSTUDY_ADDR=URL status", "bench --addr URL", "bench --against URL", "init --data-dir d --expect 1 --join URL",
		serve + " --join URL", serve + " --advertise URL", serve + " --listen URL", serve + " --node 1 --members 1=URL/b:7000",
		serve + " --advertise 127.0.0.1:1 --advertise-standalone URL", serve + " --advertise 127.0.0.1:1 --http URL",
	}
	misplaced := []string{"URL", "node remove URL", "get k --timeout URL", "UNDERSTUDY_TIMEOUT=URL get k", "get k --secret-file URL", "import --check a.rdb --users URL"}
	for _, url := range []string{
		"redis://app:hunter2@db:6379/0", "rediss://:hunter2@db", "redis://hunter2@db", "redis://app:hunter,hunter/@hunter@db", "redis://db:6379?password=hunter2",
	} {
		check(url, addresses...)
		check(url, misplaced...)
	}
	check("app:hunter2@db:6379", addresses...)
}
