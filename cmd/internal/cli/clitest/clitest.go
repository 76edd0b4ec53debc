// Package clitest helps tests to run subcommands inside their own process.
package clitest

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// Root returns a program that has only the given subcommands. The tests of a package of subcommands use it, because they
// cannot import package root.
func Root(subcommands ...*cobra.Command) *cobra.Command {
	return cli.Root(&cobra.Command{Use: "understudy"}, subcommands...)
}

// Run executes a command line, and returns its exit code, standard output and standard error.
func Run(t *testing.T, root *cobra.Command, args ...string) (code int, out, errs string) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	code = cli.Run(t.Context(), root, args, &stdout, &stderr)
	return code, stdout.String(), stderr.String()
}

// JSONLines decodes each line of a command's output.
func JSONLines[T any](t *testing.T, out string) (all []T) {
	t.Helper()
	for line := range strings.Lines(out) {
		var v T
		if err := json.Unmarshal([]byte(line), &v); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		all = append(all, v)
	}
	return all
}

// SecretFile writes lines to a new temporary file, and returns its path.
func SecretFile(t *testing.T, lines ...string) string {
	path := filepath.Join(t.TempDir(), "secret")
	WriteLines(t, path, lines...)
	return path
}

// WriteLines creates or replaces a file that only its owner can read.
func WriteLines(t *testing.T, path string, lines ...string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Parse returns the error in the flags or arguments of a command line, without running it. The first word is the program.
func Parse(root *cobra.Command, words []string) error {
	cmd, args, err := root.Find(words[1:])
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(args); err != nil {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}
