package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/server"
)

func TestImportCommand(t *testing.T) {
	t.Parallel()
	nodes, err := server.StartLocal(t.Context(), server.LocalConfig{Nodes: 1, Partitions: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Shutdown(context.Background())
	dir, addr := t.TempDir(), "--addr="+nodes.Addrs()[0]
	const key, end = "\x00\x01a\x01b", "\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	for name, content := range map[string]string{
		"good":     "REDIS0009" + key + end,
		"good.acl": "user alice on nopass ~* +@read\n",
		"partial":  "REDIS0009" + key + "\xfe\x11\x00\x02c\x1b\x01d" + end,
		"other":    "REDIS0009\x00\x01x\x01y\xfe\x02" + key + end,
		"shut.acl": "user default on ~* &* +@all\n",
		"cut":      "REDIS0009" + key,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"import DIR/cut", exitFailure, "at offset 14: the data ends too early\nNothing was written"},
		{"import --check DIR/good", exitOK, "add --users " + dir + "/good.acl"},
		{"import --check DIR/partial", exitLeftOut, `"c\x1b" in database 17`},
		{"restore DIR/good --users DIR/good.acl", exitOK, "Imported 1 key and 1 user in"},
		{"import DIR/good", exitFailure, "already holds 1 key; add --replace"},
		{"import DIR/partial --replace", exitLeftOut, "Left out 1 item"},
		{"get a", exitOK, "b"},
		{"import DIR/good DIR/other --replace", exitOK, "Imported 3 keys"},
		{"import DIR/good DIR/partial --replace", exitFailure, "is in both"},
		{"import DIR/other --db 2", exitFailure, "holds 1 key that --db and --match select"},
		{"import DIR/other --db 3,4", exitOK, "The selection matches no key"},
		{"import --check DIR/other --match x", exitOK, "Not selected: 1 key"},
		{"import --check DIR/other", exitOK, "need about 1 KiB of --max-memory"},
		{"import --check DIR/partial --db 0", exitOK, "would write 1 key"},
		{"import --users DIR/good.acl", exitOK, "Imported 1 user. No key was changed."},
		{"import", exitUsage, "nothing to import"},
		{"import --users DIR/good.acl --db 1", exitUsage, "apply only to keys"},
		{"import DIR/good --db 16", exitUsage, "there is no database 16"},
		{"import DIR/good --db=", exitUsage, "--db is empty"},
		{"import DIR/good --match=", exitUsage, "--match is empty"},
		{"import DIR/good redis://127.0.0.1", exitUsage, "must be the only source"},
		{"import DIR/good.acl", exitUsage, "give it to --users"},
		{"import DIR/good --once", exitUsage, "apply only to a redis:// URL"},
		{"import redis://:hunter2@" + nodes.RedisAddrs()[0], exitFailure, "is an Understudy node"},
		{"import redis://:hunter2@" + nodes.RedisAddrs()[0] + "/2", exitUsage, "must not name a database"},
		{"import --users DIR/shut.acl", exitOK, "No client can log in as the user default"},
	} {
		code, out, errs := understudy(t, append(strings.Fields(strings.ReplaceAll(c.args, "DIR", dir)), addr)...)
		if code != c.code || !strings.Contains(out+errs, c.want) || strings.Contains(out+errs, "hunter2") {
			t.Errorf("%s: exit code %d, want %d and %q in\n%s%s", c.args, code, c.code, c.want, out, errs)
		}
	}
	var result importResult
	_, out, _ := understudy(t, "import", dir+"/partial", "--replace", "--json", addr)
	if err := json.Unmarshal([]byte(out), &result); err != nil || result.Complete || result.Written != 1 || len(result.LeftOut) != 1 {
		t.Errorf("--json printed %s (%v)", out, err)
	}
}

func TestImportFailsUnlessTheWritersHaveStopped(t *testing.T) {
	report := importer.Report{Followed: &importer.Followed{CaughtUp: true, StillWritten: true}}
	for _, once := range []bool{false, true} {
		f := importFlags{once: once}
		if err := f.judge(report, false); err == nil || errors.Is(err, importer.ErrInterrupted) == once {
			t.Errorf("with --once=%v, got %v", once, err)
		}
	}
	report.Followed.StillWritten = false
	if err := new(importFlags).judge(report, true); !errors.Is(err, importer.ErrInterrupted) {
		t.Errorf("after a hangup, got %v", err)
	}
}

func TestImportNamesTheMaster(t *testing.T) {
	report := importer.Report{Started: true, Masters: []string{"10.0.0.9:6379"}, Followed: &importer.Followed{}}
	var f importFlags
	for _, failure := range []error{nil, importer.ErrUnconfirmedMaster} {
		var out strings.Builder
		err := f.finish(&out, importResult{Report: report}, f.withOutcome(report, failure))
		if !strings.Contains(out.String(), "from the master 10.0.0.9:6379") || strings.Contains(out.String(), "Everything") != (failure == nil) {
			t.Errorf("after %v, the output is %q", failure, &out)
		}
		if failure != nil && !strings.Contains(fmt.Sprint(err), "If they wrote only to 10.0.0.9:6379") {
			t.Errorf("got %v", err)
		}
	}
}

func TestImportExplainsAHangup(t *testing.T) {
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
	if code := cmd.ProcessState.ExitCode(); code != exitInterrupted || !strings.Contains(errs.String(), "Received SIGHUP") {
		t.Errorf("got the exit code %d and:\n%s", code, &errs)
	}
}
