package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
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
	if err := os.Mkdir(filepath.Join(dir, "redis"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{
		"redis/dump.rdb":       "REDIS0009\xfa\x09redis-ver\x017\xfa\x05ctime\x011" + key + end,
		"redis/appendonly.aof": "*1\r\n$8\r\nFLUSHALL\r\n",

		"good":     "REDIS0009" + key + end,
		"good.acl": "user alice on nopass ~* +@read\n",
		"partial":  "REDIS0009" + key + "\xfe\x11\x00\x02c\x1b\x01d" + end,
		"other":    "REDIS0009\x00\x01x\x01y\xfe\x02" + key + end,
		"shut.acl": "user default on ~* &* +@all\n",
		"cut":      "REDIS0009" + key,
		"code":     "REDIS0010\xf5\x0c#!js name=a\n\xf5\x37#!lua name=b\nredis.register_function('f',function()end)" + end,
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
		{"import DIR/cut", cli.ExitFailure, "at offset 14: the data ends too early\nNothing was written"},
		{"import --check DIR/good", cli.ExitOK, "would write 1 key and 1 user"},
		{"import --check DIR/good --with-metadata=false", cli.ExitOK, "add --users " + dir + "/good.acl"},
		{"import --check DIR/partial --allow-incomplete", cli.ExitOK, "It would leave out 1 item"},
		{"import --check DIR/redis/dump.rdb", exitLeftOut, "appendonly.aof is newer than"},
		{"import --check DIR/redis/dump.rdb --json --allow-incomplete", cli.ExitOK, `"complete":false`},
		{"import --check DIR/partial", exitLeftOut, `"c\x1b" in database 17`},
		{"restore DIR/good --users DIR/good.acl", cli.ExitOK, "Imported 1 key and 1 user in"},
		{"import DIR/good", cli.ExitFailure, "already holds 1 key; add --replace"},
		{"import DIR/good", cli.ExitFailure, "add --keep-existing"},
		{"import DIR/good --keep-existing", cli.ExitOK, "Restored 0 keys and kept 1 existing key in"},
		{"import DIR/good --keep-existing", cli.ExitOK, "what the file holds:\n  \"a\"\n"},
		{"import --settings DIR/good", cli.ExitUsage, "not the FILE.json of a backup"},
		{"import DIR/other --keep-existing --match x --json", cli.ExitOK, `"keepExisting":{"restored":1,"kept":0,"tooLarge":0,`},
		{"import DIR/good --keep-existing --replace", cli.ExitUsage, "exclude each other"},
		{"import DIR/good --keep-existing --check", cli.ExitUsage, "no effect with --check"},
		{"import DIR/good --keep-existing --users DIR/good.acl", cli.ExitUsage, "replaces existing users"},
		{"import redis://" + nodes.RedisAddrs()[0] + " --keep-existing", cli.ExitUsage, "applies only to RDB files"},
		{"import DIR/partial --replace", exitLeftOut, "Left out 1 item"},
		{"get a", cli.ExitOK, "b"},
		{"import DIR/good DIR/other --replace", cli.ExitOK, "Imported 3 keys"},
		{"import DIR/good DIR/partial --replace", cli.ExitFailure, "is in both"},
		{"import DIR/other --db 2", cli.ExitFailure, "holds 1 key that --db and --match select"},
		{"import DIR/other --db 3,4", cli.ExitOK, "The selection matches no key"},
		{"import --check DIR/other --match x", cli.ExitOK, "Not selected: 1 key"},
		{"import --check DIR/other", cli.ExitOK, "need about 1 KiB of --max-memory"},
		{"import --check DIR/partial --db 0", cli.ExitOK, "would write 1 key"},
		{"import --check DIR/code", exitLeftOut, "function library: Engine 'js' not found (1)\n  \"a\"\n"},
		{"import DIR/code --replace", exitLeftOut, "Function libraries: 1."},
		{"backup DIR/saved", cli.ExitOK, "libraries        1\n"},
		{"import DIR/saved --replace --json", cli.ExitOK, `"libraries":1`},
		{"import --users DIR/good.acl", cli.ExitOK, "Imported 1 user. No key was changed."},
		{"import", cli.ExitUsage, "nothing to import"},
		{"import --users DIR/good.acl --db 1", cli.ExitUsage, "apply only to keys"},
		{"import DIR/good --db 16", cli.ExitUsage, "there is no database 16"},
		{"import DIR/good --db=", cli.ExitUsage, "--db is empty"},
		{"import DIR/good --match=", cli.ExitUsage, "--match is empty"},
		{"import DIR/good redis://127.0.0.1", cli.ExitUsage, "must be the only source"},
		{"import DIR/good.acl", cli.ExitUsage, "give it to --users"},
		{"import DIR/good --once", cli.ExitUsage, "apply only to a redis:// URL"},
		{"import redis://:hunter2@" + nodes.RedisAddrs()[0], cli.ExitFailure, "is an Understudy node"},
		{"import redis://:hunter2@" + nodes.RedisAddrs()[0] + "/2", cli.ExitUsage, "must not name a database"},
		{"import --users DIR/shut.acl", cli.ExitOK, "No client can log in as the user default"},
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

func TestKeepExistingReportsWhatIsMissing(t *testing.T) {
	report := importer.Report{Started: true, KeepExisting: &importer.Outcomes{Restored: 2, TooLarge: 1, TooLargeNames: []string{`"big"`}}}
	for want, f := range map[string]importFlags{
		"Skipped 1 missing key too large to write atomically:\n  \"big\"\nRaise --memory-budget": {},
		`"complete":false,"advice":"Raise --memory-budget`:                                       {json: true},
	} {
		var out strings.Builder
		exit, is := errors.AsType[*cli.ExitError](f.finish(&out, importResult{Report: report}, nil))
		if !is || exit.Code != exitLeftOut || !strings.Contains(out.String(), want) {
			t.Errorf("got the exit %v and the output %s", exit, &out)
		}
	}
	for want, failure := range map[string]error{"run the same command again": importer.ErrInterrupted, "Check those keys": importer.ErrBadFile} {
		text := new(importFlags).withOutcome(importResult{Report: report}, failure).Error()
		if !strings.Contains(text, want) || strings.Contains(text, "FLUSHALL") || strings.Contains(text, "--replace") {
			t.Errorf("after %v, the advice is %q", failure, text)
		}
	}
}

func TestImportFailsUnlessTheWritersHaveStopped(t *testing.T) {
	report := importer.Report{Followed: &importer.Followed{CaughtUp: true, StillWritten: true}}
	for _, once := range []bool{false, true} {
		f := importFlags{once: once}
		if err := f.checkFollowed(report, false); err == nil || errors.Is(err, importer.ErrInterrupted) == once {
			t.Errorf("with --once=%v, got %v", once, err)
		}
	}
	report.Followed.StillWritten = false
	if err := new(importFlags).checkFollowed(report, true); !errors.Is(err, importer.ErrInterrupted) {
		t.Errorf("after a hangup, got %v", err)
	}
}

func TestImportNamesTheMaster(t *testing.T) {
	report := importer.Report{Started: true, Masters: []string{"10.0.0.9:6379"}, Followed: &importer.Followed{}}
	var f importFlags
	for _, failure := range []error{nil, importer.ErrUnconfirmedMaster} {
		var out strings.Builder
		err := f.finish(&out, importResult{Report: report}, f.withOutcome(importResult{Report: report}, failure))
		if !strings.Contains(out.String(), "from the master 10.0.0.9:6379") || strings.Contains(out.String(), "Everything") != (failure == nil) {
			t.Errorf("after %v, the output is %q", failure, &out)
		}
		if failure != nil && !strings.Contains(fmt.Sprint(err), "If they wrote only to 10.0.0.9:6379") {
			t.Errorf("got %v", err)
		}
	}
}
