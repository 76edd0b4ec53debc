package importer_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server"
)

// An observedCluster calls observe before each call, which is when another client could read.
type observedCluster struct {
	importer.Cluster
	observe func()
}

func (c observedCluster) Submit(calls []*router.Call) {
	c.observe()
	c.Cluster.Submit(calls)
}

func TestLargeKeysAreReplacedAtomically(t *testing.T) {
	t.Parallel()
	to := startTarget(t, server.LocalConfig{MemoryBudget: 64 << 20, MaxMemory: 24 << 20}) // a command may use 5 MiB
	replace := func(value rdb.Value, measure string, want int) error {
		before := to.do("%s k", measure)
		observe := func() {
			if got := to.do("%s k", measure); got != before && got != fmt.Sprint(want) {
				t.Errorf("%s is %s, between %s and %d", measure, got, before, want)
			}
		}
		data := makeRDB(t, func(w *rdb.Writer) { w.Key(0, "k", farDeadline, value) })
		r, err := importFrom(t.Context(), onDisk(t, data), importer.Options{Cluster: observedCluster{to.client, observe}, Replace: true})
		got, wanted := to.do("%s k", measure), fmt.Sprint(want)
		if err != nil {
			wanted = before
		}
		if got != wanted || to.do("PEXPIRETIME k") != fmt.Sprint(farDeadline) || to.do("DBSIZE") != "1" || (r.Written == 1) != (err == nil) {
			t.Errorf("%s is %s, want %s; there are %s keys; error %v", measure, got, wanted, to.do("DBSIZE"), err)
		}
		return err
	}
	for _, size := range []int{3000, 7000} { // only the first size fits into one command
		to.do("SET k old")
		if err := replace(text(strings.Repeat("x", 1000*size)), "STRLEN", 1000*size); err != nil {
			t.Error(err)
		}
		to.do("DEL k")
		to.do("SADD k old")
		if err := replace(setOf(15*size, 40), "SCARD", 15*size); err != nil {
			t.Error(err)
		}
	}
	to.do("SET k old PXAT %d", farDeadline)
	requireError(t, replace(text(strings.Repeat("x", 40<<20)), "STRLEN", 40<<20), "beside its old value")
}
