package migrate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/kv/server"
)

// expectOutput runs a command line, and returns its output, which must contain some texts.
func expectOutput(t *testing.T, address, line string, wantCode int, wants ...string) string {
	t.Helper()
	code, out, errs := understudy(t, append(strings.Fields(line), "--addr", address)...)
	for _, want := range wants {
		if code != wantCode || !strings.Contains(out+errs, want) {
			t.Fatalf("%s: got the exit code %d, want %d and %q:\n%s%s", line, code, wantCode, want, out, errs)
		}
	}
	return out + errs
}

func startNode(t *testing.T, config server.LocalConfig) (address string) {
	config.Nodes, config.Partitions = 1, 2
	node, err := server.StartLocal(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Shutdown(context.Background()) })
	return node.Addrs()[0]
}

func TestSettingsAreRestored(t *testing.T) {
	t.Parallel()
	c, backup := startArchivedCluster(t, 1), filepath.Join(t.TempDir(), "backup.rdb")
	expectOutput(t, c.address, "settings --sentinel-names one,two", cli.ExitOK, "one,two", "warning: all Sentinel names lead to the same keys")
	expectOutput(t, c.address, "settings --eviction-policy allkeys-lru --eviction-prefix cache:", cli.ExitOK, "allkeys-lru")
	expectOutput(t, c.address, "settings --redeliver-prefix queue:*", cli.ExitOK, "add --redeliver on")
	expectOutput(t, c.address, "settings --redeliver on --redeliver-databases 16", cli.ExitUsage, "list numbers from 0 to 15")
	expectOutput(t, c.address, "settings --redeliver on --redeliver-databases 2", cli.ExitOK, `"queue:" in database 2`)
	c.do("CONFIG", "SET", "notify-keyspace-events", "Ex")
	expectOutput(t, c.address, "backup "+backup, cli.ExitOK, backup+".json")
	c.await(func(archiveListing) bool {
		c.do("INCR", "progress")
		c.restore(nil, "--at", "latest")
		saved, _ := readSavedSettings(c.restored + ".json")
		return len(saved.sentinelNames) == 2 && saved.notifications != 0
	})

	const lacking = `Sentinel names one,two; eviction policy allkeys-lru for keys with the prefix "cache:" in all databases; ` +
		`redelivery for keys with the prefix "queue:" in database 2; notify-keyspace-events xE`
	target := startNode(t, server.LocalConfig{})
	expectOutput(t, target, "import --with-metadata=false "+backup, cli.ExitOK, lacking)
	expectOutput(t, target, "import --replace --db 0 "+c.restored, cli.ExitOK, lacking)
	expectOutput(t, target, "import --settings "+c.restored+".json", cli.ExitOK, "Imported the settings.")
	expectOutput(t, target, "settings", cli.ExitOK, "one,two", "allkeys-lru", `"cache:"`, `"queue:"`)
	expectOutput(t, target, "import --replace --json "+backup, cli.ExitOK, `"warnings":[]`)

	plain, changed := startNode(t, server.LocalConfig{}), startNode(t, server.LocalConfig{})
	expectOutput(t, plain, "import --json "+backup, cli.ExitOK, `"warnings":[]`, `"settings":true`)
	expectOutput(t, plain, "settings", cli.ExitOK, "one,two", "allkeys-lru", `"cache:"`, `"queue:"`)
	expectOutput(t, changed, "settings --sentinel-names own", cli.ExitOK, "own")
	expectOutput(t, changed, "settings --eviction-policy volatile-ttl", cli.ExitOK, "volatile-ttl")
	expectOutput(t, changed, "import "+backup, cli.ExitOK, "not imported: Sentinel names one,two; eviction policy allkeys-lru")
	expectOutput(t, changed, "settings", cli.ExitOK, "own", "volatile-ttl", `"queue:"`)
}

func TestPlainRestoreProtectsTheKeys(t *testing.T) {
	t.Parallel()
	c, backup := startArchivedCluster(t, 1), filepath.Join(t.TempDir(), "backup.rdb")
	c.do("SET", "card", "4111")
	c.do("ACL", "SETUSER", "app", "on", ">a-long-password", "~*", "+get")
	expectOutput(t, c.address, "settings --sentinel-names saved", cli.ExitOK, "saved")
	expectOutput(t, c.address, "backup "+backup, cli.ExitOK, backup+".acl")

	// The users precede the keys, so even a restore that fails at a key has them, and repeating it adds the settings.
	interrupted, content := startNode(t, server.LocalConfig{}), "REDIS0009\x00\x01a\x01b"
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	go os.WriteFile(pipe, []byte(content), 0o600)
	expectOutput(t, interrupted, "import --json --users "+backup+".acl "+pipe, cli.ExitFailure, `"users":1`, "ends too early")
	expectOutput(t, interrupted, "import --replace "+backup, cli.ExitOK, "1 user", "Imported the settings.")

	expectOutput(t, startNode(t, server.LocalConfig{}), "import "+backup, cli.ExitOK, "1 user", "Imported the settings.")

	own := startNode(t, server.LocalConfig{})
	clitest.WriteLines(t, backup+".own", "user app on >another-password ~* +get")
	expectOutput(t, own, "import --users "+backup+".own", cli.ExitOK, "1 user")
	expectOutput(t, own, "import --json "+backup, cli.ExitOK, `"users":0`, "has its own users", "not imported: Sentinel names saved")

	if err := os.Remove(backup + ".acl"); err != nil {
		t.Fatal(err)
	}
	target := startNode(t, server.LocalConfig{})
	expectOutput(t, target, "import "+backup, cli.ExitFailure, ".acl is missing", "Nothing was written")
	clitest.WriteLines(t, backup+".json", "{")
	expectOutput(t, target, "import "+backup, cli.ExitUsage, "--with-metadata=false")
	expectOutput(t, target, "import --with-metadata=false --json "+backup, cli.ExitOK, `"users":0`)
}

func TestMetadataIsRestoredOnRequest(t *testing.T) {
	t.Parallel()
	source, target, backup := startNode(t, server.LocalConfig{}), startNode(t, server.LocalConfig{}), filepath.Join(t.TempDir(), "backup.rdb")
	restore := "import --with-metadata " + backup
	expectOutput(t, source, "settings --sentinel-names saved", cli.ExitOK, "saved")
	expectOutput(t, source, "backup "+backup, cli.ExitOK, backup+".json")
	expectOutput(t, target, restore, cli.ExitOK, "Imported the settings.")
	expectOutput(t, target, "settings", cli.ExitOK, "saved")

	clitest.WriteLines(t, backup+".acl", "user app on nopass ~* +get")
	if out := expectOutput(t, target, "import --json --keep-existing "+backup, cli.ExitOK, `"complete":true`); strings.Contains(out, `"users":1`) {
		t.Errorf("--keep-existing has imported users: %s", out)
	}
	expectOutput(t, target, restore+" --json", cli.ExitOK, `"users":1`)
	if err := errors.Join(os.Remove(backup+".json"), os.Rename(backup, backup+".gz")); err != nil {
		t.Fatal(err)
	}
	expectOutput(t, target, restore+".gz --json", cli.ExitOK, `"users":1`, "no settings are restored")

	for _, rest := range []string{"", "-", "a.rdb b.rdb", "a.rdb --users a.acl", "a.rdb --settings a.json", "a.rdb --keep-existing"} {
		expectOutput(t, target, "import --with-metadata "+rest, cli.ExitUsage, "--with-metadata ")
	}
}

func TestEvictionIsReported(t *testing.T) {
	t.Parallel()
	target, file := startNode(t, server.LocalConfig{MaxMemory: 1 << 20}), filepath.Join(t.TempDir(), "cache.rdb")
	content := []byte("REDIS0009")
	for i := range 1500 {
		content = fmt.Appendf(content, "\x00\x0acache:%04d\x48\x00%2048d", i, i)
	}
	if err := os.WriteFile(file, append(content, "\xff\x00\x00\x00\x00\x00\x00\x00\x00"...), 0o600); err != nil {
		t.Fatal(err)
	}
	const empty = "no key is in the scope"
	expectOutput(t, target, "import --match cache:0001 "+file, cli.ExitOK, "Imported 1 key")
	expectOutput(t, target, "settings --eviction-policy allkeys-lru --eviction-prefix cache:,page:", cli.ExitOK, "repeat --eviction-prefix", empty)
	expectOutput(t, target, "status", cli.ExitOK, empty)
	if out := expectOutput(t, target, "settings --eviction-prefix cache:", cli.ExitOK, `"cache:"`); strings.Contains(out, empty) {
		t.Error(out)
	}
	expectOutput(t, target, "import --replace --json "+file, exitLeftOut, `"evicted":`, `"complete":false`)
}
