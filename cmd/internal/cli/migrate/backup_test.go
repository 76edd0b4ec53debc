package migrate

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/admin"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/cmd/internal/cli/data"
	"github.com/understudy-kv/understudy/kv/server"
)

// understudy runs a command line in this process.
func understudy(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	return clitest.Run(t, clitest.Root(slices.Concat(Commands(), data.Commands(), admin.Commands())...), args...)
}

func TestBackup(t *testing.T) {
	if testing.Short() {
		t.Skip("short: runs a cluster for some seconds")
	}
	ctx := t.Context()
	cluster, err := server.StartLocal(ctx, server.LocalConfig{Partitions: 4})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Shutdown(context.Background())
	c := redis.NewClient(&redis.Options{Addr: cluster.RedisAddrs()[0]})
	defer c.Close()
	for _, command := range [][]any{{"MSET", "a", "first", "b", "second"}, {"ACL", "SETUSER", "bob", "on", ">secret", "~x*", "+get"}} {
		if err := c.Do(ctx, command...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	backUp := func(t *testing.T, want int, args ...string) (out, errs string) {
		t.Helper()
		code, out, errs := understudy(t, slices.Concat([]string{"backup", "--addr", cluster.Addrs()[0]}, args)...)
		if code != want {
			t.Fatalf("%v: exit code %d: %s", args, code, errs)
		}
		return out, errs
	}
	mustHoldKeys := func(t *testing.T, rdb []byte) {
		t.Helper()
		if !bytes.HasPrefix(rdb, []byte("REDIS0009")) || !bytes.Contains(rdb, []byte("\x01a\x05first")) || !bytes.Contains(rdb, []byte("\x01b\x06second")) {
			t.Errorf("the backup is %q", rdb)
		}
	}
	read := func(path string) []byte {
		content, _ := os.ReadFile(path)
		return content
	}
	list := func(dir string) (names []string) {
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			names = append(names, e.Name())
		}
		return names
	}

	t.Run("file", func(t *testing.T) {
		dir := t.TempDir()
		file, link := filepath.Join(dir, "real.rdb"), filepath.Join(dir, "link.rdb")
		backUp(t, cli.ExitOK, file)
		if err := os.Symlink(file, link); err != nil {
			t.Fatal(err)
		}
		out, _ := backUp(t, cli.ExitOK, link, "--json", "--metadata", file)
		var report backupReport
		if err := json.Unmarshal([]byte(out), &report); err != nil || report.Keys != 2 || report.Users != 1 || report.Settings.Partitions != 4 {
			t.Errorf("%s: %v", out, err)
		}
		mustHoldKeys(t, read(file))
		if target, _ := os.Readlink(link); target != file || len(list(dir)) != 4 {
			t.Errorf("the link leads to %q, and the files are %v", target, list(dir))
		}
		if users := string(read(file + ".acl")); !strings.HasPrefix(users, "user bob on #2bb80d53") || !strings.HasSuffix(users, "+get\n") {
			t.Errorf("the users are %q", users)
		}
		if out, _ := backUp(t, cli.ExitOK, file); !strings.HasPrefix(out, "saved 2 keys") {
			t.Error(out)
		}
	})

	t.Run("standard output", func(t *testing.T) {
		out, errs := backUp(t, cli.ExitOK, "-")
		mustHoldKeys(t, []byte(out))
		if !strings.Contains(errs, "the users are not saved") {
			t.Error(errs)
		}
	})

	t.Run("links", func(t *testing.T) {
		dir := t.TempDir()
		in := func(name string) string { return filepath.Join(dir, name) }
		links := map[string]string{
			"latest": "shortcut/../next", "shortcut": "a/b", "a/next": "real.rdb", "latest.json": "a/real.json",
			"lost": "unmounted/real.rdb", "loop": "loop",
		}
		err := os.MkdirAll(in("a/b"), 0o700)
		for name, target := range links {
			err = cmp.Or(err, os.Symlink(target, in(name)))
		}
		if err != nil {
			t.Fatal(err)
		}
		backUp(t, cli.ExitOK, in("latest"))
		mustHoldKeys(t, read(in("a/real.rdb")))
		backUp(t, cli.ExitUsage, in("lost"))
		backUp(t, cli.ExitUsage, in("loop"))
		for name, want := range links {
			if got, err := os.Readlink(in(name)); got != want {
				t.Errorf("the link %s is gone: %v", name, err)
			}
		}
	})

	t.Run("descriptors", func(t *testing.T) {
		want, _ := backUp(t, cli.ExitOK, "-")
		for _, c := range []struct {
			name           string
			stdout, stderr bool // the descriptor is also that output
			code           int
		}{
			{name: "standard output", stdout: true},
			{name: "another descriptor"},
			{name: "standard error", stderr: true, code: cli.ExitUsage},
		} {
			dir := t.TempDir()
			file, err := os.Create(filepath.Join(dir, "redirected"))
			link := filepath.Join(dir, "stdout") // as /dev/stdout is
			if err := cmp.Or(err, os.Symlink(fmt.Sprint("/dev/fd/", file.Fd()), link)); err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			var messages bytes.Buffer
			outputs := map[bool]io.Writer{true: file, false: &messages}
			code := cli.Run(ctx, clitest.Root(Commands()...), []string{"backup", link, "--addr", cluster.Addrs()[0]}, outputs[c.stdout], outputs[c.stderr])
			data, _ := io.ReadAll(io.NewSectionReader(file, 0, 1<<20))
			saved := len(data) == len(want) && strings.Contains(messages.String(), "saved 2 keys")
			if code != c.code || saved != (code == cli.ExitOK) || len(list(dir)) != 2 {
				t.Errorf("%s: exit code %d, files %v, data %q, messages %q", c.name, code, list(dir), data, &messages)
			}
		}
	})

	t.Run("partial files", func(t *testing.T) {
		dir := t.TempDir()
		running, err := createPartial(dir)
		if err := cmp.Or(err, os.WriteFile(filepath.Join(dir, partialPrefix+"killed"), []byte("REDIS"), 0o600)); err != nil {
			t.Fatal(err)
		}
		defer running.Close()
		backUp(t, cli.ExitOK, dir)
		if left, _ := filepath.Glob(filepath.Join(dir, ".*")); !slices.Equal(left, []string{running.Name()}) {
			t.Errorf("the hidden files are %v, want only that of the running backup", left)
		}
	})

	t.Run("service without its own node", func(t *testing.T) {
		closed, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		closed.Close()
		unit, err := os.ReadFile("../../../understudy/deploy/understudy-backup.service")
		if err != nil {
			t.Fatal(err)
		}
		_, command, _ := strings.Cut(string(unit), "\nExecStart=")
		command, _, _ = strings.Cut(command, "\n")
		for _, env := range []map[string]string{
			{"UNDERSTUDY_ADVERTISE": closed.Addr().String(), "UNDERSTUDY_JOIN": strings.Join(cluster.Addrs(), ",")},
			{"UNDERSTUDY_ADVERTISE": cluster.Addrs()[0]},
		} {
			line := strings.Fields(os.Expand(command, func(name string) string { return env[name] }))
			if code, _, errs := understudy(t, slices.Concat([]string{"backup", t.TempDir()}, line[3:])...); code != cli.ExitOK {
				t.Errorf("%v: exit code %d: %s", line, code, errs)
			}
		}
	})

	t.Run("retention", func(t *testing.T) {
		dir := t.TempDir()
		for _, name := range []string{"understudy-20200101T000000Z.rdb", "understudy-20200101T000000Z.rdb.acl", "understudy-20210101T000000Z.rdb", "understudy-old.rdb"} {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		backUp(t, cli.ExitOK, dir, "--keep", "2")
		if names := list(dir); len(names) != 5 || names[0] != "understudy-20210101T000000Z.rdb" || names[4] != "understudy-old.rdb" {
			t.Errorf("the files are %v", names)
		}
		backUp(t, cli.ExitUsage, filepath.Join(dir, "file"), "--keep", "2")
	})

	t.Run("redis-cli --rdb", func(t *testing.T) {
		socket, err := net.Dial("tcp", cluster.RedisAddrs()[1])
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		fmt.Fprint(socket, "SYNC\r\nREPLCONF capa eof\r\nREPLCONF rdb-only 1\r\nSYNC\r\n")
		replies, length := bufio.NewReader(socket), 0
		for _, want := range []string{"-ERR a Redis server cannot replicate", "+OK", "+OK", "$"} {
			line := "\n"
			for line == "\n" {
				line, _ = replies.ReadString('\n')
			}
			if !strings.HasPrefix(line, want) {
				t.Fatalf("got %q, want %q", line, want)
			}
			_, _ = fmt.Sscanf(line, "$%d", &length)
		}
		rdb, err := io.ReadAll(replies)
		mustHoldKeys(t, rdb)
		if len(rdb) != length || err != nil {
			t.Errorf("%d of %d bytes: %v", len(rdb), length, err)
		}
	})

	t.Run("mistaken FLUSHALL", func(t *testing.T) {
		dir, fixed := t.TempDir(), filepath.Join(t.TempDir(), "fixed.rdb")
		backUp(t, cli.ExitOK, fixed)
		backUp(t, cli.ExitOK, dir, "--keep", "1")
		good := filepath.Join(dir, list(dir)[0])
		if err := c.FlushAll(ctx).Err(); err != nil {
			t.Fatal(err)
		}
		if _, errs := backUp(t, cli.ExitOK, dir, "--keep", "1"); !strings.Contains(errs, good+" has 2 keys") {
			t.Errorf("the warning is %q", errs)
		}
		mustHoldKeys(t, read(good))
		for range 2 {
			_, errs := backUp(t, cli.ExitOK, fixed)
			kept, _ := filepath.Glob(fixed + ".kept-*Z")
			if len(kept) != 1 || !strings.Contains(errs, kept[0]+" has 2 keys") {
				t.Fatalf("the files %q are kept, and the warning is %q", kept, errs)
			}
			mustHoldKeys(t, read(kept[0]))
		}
		if err := c.MSet(ctx, "a", "first", "b", "second").Err(); err != nil {
			t.Fatal(err)
		}
		backUp(t, cli.ExitOK, fixed)
		if kept, _ := filepath.Glob(fixed + ".kept-*"); len(kept) > 0 {
			t.Errorf("the files %q stay although the data is back", kept)
		}
	})

	t.Run("failure", func(t *testing.T) {
		dir := t.TempDir()
		file := filepath.Join(dir, "good.rdb")
		backUp(t, cli.ExitOK, file)
		before := list(dir)
		for id := 2; id <= 3; id++ {
			if err := cluster.StopNode(id); err != nil {
				t.Fatal(err)
			}
		}
		// A lease may still cover the first reads, but not for long.
		code, errs := cli.ExitOK, ""
		for try := 0; code == cli.ExitOK && try < 1000; try++ {
			code, _, errs = understudy(t, "backup", file, "--addr", cluster.Addrs()[0], "--stall-timeout", "500ms", "--timeout", "1s")
		}
		if code != cli.ExitFailure || !strings.Contains(errs, "no file was replaced") || !strings.Contains(errs, "no leader answers for partitions") {
			t.Errorf("exit code %d: %s", code, errs)
		}
		mustHoldKeys(t, read(file))
		if !slices.Equal(list(dir), before) {
			t.Errorf("the files are %v", list(dir))
		}
	})
}
