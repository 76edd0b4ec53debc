package main

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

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
		{"import DIR/good.acl", exitUsage, "give it to --users"},
		{"import DIR/good --once", exitUsage, "apply only to a redis:// URL"},
		{"import redis://:hunter2@" + nodes.RedisAddrs()[0], exitFailure, "is an Understudy node"},
		{"import redis://:hunter2@" + nodes.RedisAddrs()[0] + "/2", exitUsage, "must not name a database"},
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
