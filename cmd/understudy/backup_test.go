package main

import (
	"bufio"
	"bytes"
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

	"github.com/understudy-kv/understudy/kv/server"
)

func TestBackup(t *testing.T) {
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
		backUp(t, exitOK, file)
		if err := os.Symlink(file, link); err != nil {
			t.Fatal(err)
		}
		out, _ := backUp(t, exitOK, link, "--json", "--metadata", file)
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
		if out, _ := backUp(t, exitOK, file); !strings.HasPrefix(out, "saved 2 keys") {
			t.Error(out)
		}
	})

	t.Run("standard output", func(t *testing.T) {
		out, errs := backUp(t, exitOK, "-")
		if mustHoldKeys(t, []byte(out)); !strings.Contains(errs, "the users are not saved") {
			t.Error(errs)
		}
	})

	t.Run("retention", func(t *testing.T) {
		dir := t.TempDir()
		for _, name := range []string{"understudy-20200101T000000Z.rdb", "understudy-20200101T000000Z.rdb.acl", "understudy-20210101T000000Z.rdb", "understudy-old.rdb"} {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		backUp(t, exitOK, dir, "--keep", "2")
		if names := list(dir); len(names) != 5 || names[0] != "understudy-20210101T000000Z.rdb" || names[4] != "understudy-old.rdb" {
			t.Errorf("the files are %v", names)
		}
		backUp(t, exitUsage, filepath.Join(dir, "file"), "--keep", "2")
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
		if mustHoldKeys(t, rdb); len(rdb) != length || err != nil {
			t.Errorf("%d of %d bytes: %v", len(rdb), length, err)
		}
	})

	t.Run("failure", func(t *testing.T) {
		dir := t.TempDir()
		file := filepath.Join(dir, "good.rdb")
		backUp(t, exitOK, file)
		before := list(dir)
		for id := 2; id <= 3; id++ {
			if err := cluster.StopNode(id); err != nil {
				t.Fatal(err)
			}
		}
		// A lease may still cover the first reads, but not for long.
		code, errs := exitOK, ""
		for try := 0; code == exitOK && try < 1000; try++ {
			code, _, errs = understudy(t, "backup", file, "--addr", cluster.Addrs()[0], "--stall-timeout", "500ms", "--timeout", "1s")
		}
		if code != exitFailure || !strings.Contains(errs, "no file was replaced") || !strings.Contains(errs, "no leader answers for partitions") {
			t.Errorf("exit code %d: %s", code, errs)
		}
		if mustHoldKeys(t, read(file)); !slices.Equal(list(dir), before) {
			t.Errorf("the files are %v", list(dir))
		}
	})
}
