package importer_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/store"
)

// A laggingCluster reports a time that is an hour earlier than its own, as if the clock of the import were ahead.
type laggingCluster struct {
	importer.Cluster
	t *testing.T
}

func (c laggingCluster) Submit(calls []*router.Call) {
	for _, call := range calls {
		if call.Ops[0].Kind == store.EvalReadOnly {
			done := call.Done
			call.Done = func(call *router.Call) {
				var now int64
				if _, err := fmt.Sscanf(string(call.Results[0].Value), ":%d", &now); err != nil {
					c.t.Errorf("the cluster's time is %q: %v", call.Results[0].Value, err)
				}
				call.Results[0].Value = fmt.Appendf(nil, ":%d\r\n", now-time.Hour.Milliseconds())
				done(call)
			}
		}
	}
	c.Cluster.Submit(calls)
}

func TestOnlyTheClustersTimeDecidesWhatHasExpired(t *testing.T) {
	t.Parallel()
	to := startTarget(t, server.LocalConfig{})
	data := makeRDB(t, func(w *rdb.Writer) {
		w.Key(0, "live", time.Now().Add(-30*time.Minute).UnixMilli(), text("x"))
		w.Key(0, "expired", time.Now().Add(-90*time.Minute).UnixMilli(), text("x"))
	})
	if r := mustImport(t, data, importer.Options{Cluster: laggingCluster{to.client, t}}); r.Keys != 1 || r.Expired != 1 {
		t.Errorf("%d keys were imported and %d had expired, want one of each", r.Keys, r.Expired)
	}
}
