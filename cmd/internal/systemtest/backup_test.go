package systemtest

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
)

func TestBackupKeepsDefaultUserClosed(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.security = []string{"--secret-file", clitest.SecretFile(t, oldSecret)}
	m.createCluster()
	file := filepath.Join(t.TempDir(), "b.rdb")
	for _, change := range []string{"app on >pw +@all", "default -flushall", "app >" + oldSecret} {
		m.answers("+OK +OK", "AUTH "+oldSecret, "ACL SETUSER "+change)
		code, _, errs := understudy(t, append([]string{"backup", file, "--addr", m.address}, m.security...)...)
		text, err := os.ReadFile(file + ".acl")
		if code != cli.ExitOK || err != nil {
			t.Fatal(errs, err)
		}
		users, hash := string(text), fmt.Sprintf("%x", sha256.Sum256([]byte(oldSecret)))
		if !strings.Contains(users, "user default on ") || strings.Contains(users, "nopass") || strings.Contains(users, hash) {
			t.Errorf("after %q, the users are:\n%s", change, users)
		}
		if strings.Contains(errs, `a password of user "app" is not saved`) != strings.Contains(change, oldSecret) {
			t.Errorf("after %q, the warnings are %q", change, errs)
		}
	}

	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("there is no redis-server to load the users")
	}
	socket := file + ".s"
	server := exec.CommandContext(t.Context(), "redis-server", "--port", "0", "--unixsocket", socket, "--save", "",
		"--dir", t.TempDir(), "--requirepass", oldSecret, "--aclfile", file+".acl")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	ping := func(user, password string) error {
		c := redis.NewClient(&redis.Options{Network: "unix", Addr: socket, MaxRetries: -1, Username: user, Password: password})
		defer c.Close()
		return c.Ping(t.Context()).Err()
	}
	m.await("Redis", func() bool {
		_, err := os.Stat(socket)
		return err == nil && ping("app", "pw") == nil
	})
	if err := ping("", ""); !strings.Contains(fmt.Sprint(err), "NOAUTH") {
		t.Errorf("Redis answers a stranger: %v", err)
	}
}

func TestImportExplainsAHangup(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	if signal.Ignored(syscall.SIGHUP) {
		t.Skip("the import would inherit that SIGHUP is ignored")
	}
	var errs strings.Builder
	cmd := exec.Command(os.Args[0], "import", "--check", "-")
	cmd.Stderr = &errs
	in, err := cmd.StdinPipe()
	if err = cmp.Or(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	// This is more than the buffers hold, so the import is under way when the write returns.
	_, err = io.WriteString(in, "REDIS0009"+strings.Repeat("\x00\x01a\x3f"+strings.Repeat("v", 63), 20_000))
	if err = cmp.Or(err, cmd.Process.Signal(syscall.SIGHUP)); err != nil {
		t.Error(err)
	}
	_ = cmd.Wait() // the exit code is checked
	if code := cmd.ProcessState.ExitCode(); code != cli.ExitInterrupted || !strings.Contains(errs.String(), "Received SIGHUP") {
		t.Errorf("got the exit code %d and:\n%s", code, &errs)
	}
}
