package importer_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/importer"
)

func TestTheBaseOfAnAppendOnlyDirectory(t *testing.T) {
	t.Parallel()
	if beforeRedis7(t) {
		t.Skip("the server has no append-only directories")
	}
	from := startRedis(t, "appendonly yes", "appendfsync always", "appenddirname logs", "appendfilename my.aof")
	from.do("SET balance 100")
	from.do("BGREWRITEAOF")
	base := filepath.Join(from.dir, "logs", "my.aof.2.base.rdb")
	await(t, "the rewrite", func() bool { return from.info("aof_rewrites") == "1" && from.info("aof_rewrite_in_progress") == "0" })
	check := func(path string) (importer.Report, error) {
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		return importFrom(t.Context(), file, importer.Options{})
	}
	if r, err := check(base); err != nil || r.Keys != 1 || len(r.LeftOut)+len(r.Warnings) > 0 {
		t.Errorf("a base without later writes gave %v and %+v", err, r)
	}
	data, _ := os.ReadFile(base)
	if r, err := importFrom(t.Context(), bytes.NewReader(data), importer.Options{}); err != nil || len(r.LeftOut) != 1 {
		t.Errorf("a base without its manifest gave %v and %+v", err, r)
	}

	from.do("SET balance 0")
	from.stop()
	link := filepath.Join(t.TempDir(), "dump.rdb")
	if err := os.Symlink(base, link); err != nil {
		t.Fatal(err)
	}
	_, err := check(link)
	requireError(t, err, "later writes in my.aof.2.incr.aof")

	// Each part of the directory gives the same advice, and following it yields the last write.
	advice := regexp.MustCompile(`'redis-server --(.*)'`).FindStringSubmatch(err.Error())[1]
	for _, name := range []string{"", "my.aof.manifest", "my.aof.2.incr.aof"} {
		_, err := check(filepath.Join(from.dir, "logs", name))
		requireError(t, err, advice)
	}
	if got := startRedis(t, strings.Split(advice, " --")...).do("GET balance"); got != "0" {
		t.Errorf("after the advice %q, the key is %s", advice, got)
	}
}

func TestRedisIsNotPointedAtACompressedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "old.gz")
	if err := os.WriteFile(path, zipped(append(manyStrings(t, 3), "*1\r\n$5\r\nMULTI\r\n"...)), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	_, err = importFrom(t.Context(), file, importer.Options{})
	requireError(t, err, "--appendfilename UNCOMPRESSED-FILE")
}
