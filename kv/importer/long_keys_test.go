package importer_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/store"
)

func longKey(n int) string { return strings.Repeat("k", store.MaxKeyBytes-1) + fmt.Sprint(n) }

func TestLongKeysSurviveAnImportAndABackup(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t), startTarget(t, server.LocalConfig{})
	from.do("SET %s string EX 1000", longKey(1))
	from.do("RPUSH %s a b", longKey(2))
	from.do("SET %s deleted", longKey(3))
	l := follow(t, from.source(), to)
	l.awaitSnapshot()
	from.do("RPOPLPUSH %s %s", longKey(2), longKey(4))
	from.do("DEL %s", longKey(3))
	l.switchOver()
	want := contents(t, testDatabases, from.endpoint)
	requireSame(t, contents(t, testDatabases, to.endpoint), want)

	data, err := os.ReadFile(filepath.Join(to.backUp(), "dump.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	restored := startTarget(t, server.LocalConfig{Partitions: 1})
	mustImport(t, data, importer.Options{Cluster: restored.client})
	requireSame(t, contents(t, testDatabases, restored.endpoint), want)
}

func TestAnOlderClusterLeavesOutLongKeys(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t), startTarget(t, server.LocalConfig{})
	from.do("MSET %s long short kept", longKey(1))
	r := mustImport(t, from.save(), importer.Options{Cluster: olderCluster{to.client}})
	if r.Written != 1 || len(r.LeftOut) != 1 || !strings.Contains(r.LeftOut[0].What, "needs feature level 19") {
		t.Errorf("%d keys were written, and %.100v were left out", r.Written, r.LeftOut)
	}
}
