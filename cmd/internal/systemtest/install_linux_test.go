package systemtest

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server"
)

// firstMatch returns the first match of a pattern in a file of the repository.
func firstMatch(t *testing.T, file, pattern string) string {
	t.Helper()
	text, err := os.ReadFile("../../../" + file)
	match := regexp.MustCompile(pattern).Find(text)
	if match == nil {
		t.Fatalf("%s has nothing like %s: %v", file, pattern, err)
	}
	return string(match)
}

func TestDocumentedSingleNodePassesCheck(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const pattern = `understudy init --data-dir .*`
	line := firstMatch(t, "docs/install.md", pattern)
	if printed := firstMatch(t, "cmd/release/postinstall.sh", pattern); printed != line {
		t.Errorf("the package advises %q, but the manual %q", printed, line)
	}
	dir := t.TempDir()
	if code, _, errs := understudy(t, slices.Concat(strings.Fields(line)[1:], []string{"--data-dir", dir, "--partitions", "2"})...); code != cli.ExitOK {
		t.Fatal(errs)
	}
	node, err := server.Start(t.Context(), server.Config{DataDir: dir, Addr: unusedAddress(t), RedisAddr: unusedAddress(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Shutdown(context.Background())
	eventually(t, "status --check passes", func() bool {
		code, _, _ := understudy(t, "status", "--check", "--addr", node.Addr())
		return code == cli.ExitOK
	})
	checkCommand(t, strings.Fields(firstMatch(t, "docs/install.md", `understudy settings --replication-factor 3.*`)), nil)
}

func TestDocumentedRestoresAreComplete(t *testing.T) {
	line := firstMatch(t, "docs/install.md", `understudy import .*`)
	checkCommand(t, strings.Fields(line), nil)
	if !strings.Contains(line, "--users") || !strings.Contains(line, "--secret-file") || !strings.Contains(line, "--addr") {
		t.Errorf("%q lacks the users, the secret or the address", line)
	}
	if job := firstMatch(t, "docs/kubernetes.md", `"understudy","import".*`); !strings.Contains(job, `"--users"`) {
		t.Errorf("%s lacks the users", job)
	}
}

// Go looks for the system's CAs at this path, and the base image has none.
func TestImageHasPublicCAs(t *testing.T) {
	firstMatch(t, "Dockerfile", `(?ms)^FROM busybox.*^COPY --from=build \S+ /etc/ssl/certs/ca-certificates\.crt$`)
}
