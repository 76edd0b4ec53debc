package systemtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
)

func TestRestartWithOnlyDataDirectoryStaysProtected(t *testing.T) {
	t.Parallel()
	m, secret, password := newMachine(t), clitest.SecretFile(t, oldSecret), clitest.SecretFile(t, "for Redis")
	if code, errs := m.init(); code != cli.ExitOK {
		t.Fatal(errs)
	}
	expect := func(password, want string) {
		t.Helper()
		m.await(want, func() bool { return strings.Contains(fmt.Sprint(redisGet(t.Context(), m.redis, password)), want) })
	}
	m.serve("--secret-file", secret, "--password-file", password).says("node 1 of 1").stop()
	if text, err := os.ReadFile(filepath.Join(m.dir, "settings")); err != nil || strings.Contains(string(text), oldSecret) {
		t.Errorf("the data directory has the settings %q: %v", text, err)
	}

	m.start().says("using settings of the previous start").says("node 1 of 1")
	expect("", "NOAUTH")
	expect("for Redis", "<nil>")
	if code, _, errs := understudy(t, "get", "k", "--addr", m.address); code != cli.ExitFailure || !strings.Contains(errs, "requires the cluster's secret") {
		t.Errorf("a subcommand without the secret: exit code %d, %s", code, errs)
	}
	m.stop()

	if err := os.Remove(secret); err != nil {
		t.Fatal(err)
	}
	m.start().fails("cannot be opened")
	m.start("--secret-file", "off", "--password-file", "off").says("node 1 of 1").stop()
	m.start().says("node 1 of 1")
	expect("", "<nil>")
	m.ask("", "put", "k", "v", "--secret-file", "off")
}
