package resp

import (
	"math"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// SELECT index
//
// It does not check the feature level, which a new cluster reaches only moments after it accepts connections. Commands
// in the selected database wait for that level, or report that it is missing.
func selectDB(r *request) {
	db, problem := redis.ParseDatabase(r.args[1])
	if problem == "" {
		r.conn.options.db = db
		r.conn.setInfo(func(info *connInfo) { info.db = db })
	}
	r.okUnless(problem)
}

// followSelect directs the commands after a queued SELECT to its database. The connection switches only at EXEC.
func (t *transaction) followSelect(r *request) {
	if r.spec.Name != "select" {
		return
	}
	if db, problem := redis.ParseDatabase(r.args[1]); problem == "" {
		t.db = db
	}
}

const swapNeedsUpgrade = "ERR SWAPDB is not allowed in cluster mode: " + level.Remedy

// SWAPDB index1 index2
func swapDB(r *request) {
	var dbs [2]int64
	for i, ordinal := range []string{"first", "second"} {
		n, ok := redis.ParseInt(r.args[1+i])
		if !ok || n < math.MinInt32 || n > math.MaxInt32 {
			r.fail("ERR invalid " + ordinal + " DB index")
			return
		}
		dbs[i] = n
	}
	switch m := r.conn.server.config.Store.Map(); {
	case min(dbs[0], dbs[1]) < 0 || max(dbs[0], dbs[1]) >= store.Databases:
		r.fail("ERR DB index is out of range")
	case m.Partitions() == 0:
		r.failWithoutMap()
	case m.Partitions() > 1 && !router.MaySpan(m):
		r.fail(swapNeedsUpgrade)
	default:
		r.runEverywhere(store.Op{Kind: store.Swap, DB: uint8(dbs[0]), OtherDB: uint8(dbs[1])}, renderOK)
	}
}

func renderOK(w *reply.Writer, _ *request) { w.OK() }

// sizeOps returns a Size for each database that a cluster of the given level has.
func sizeOps(level uint64) []store.Op {
	ops := []store.Op{{Kind: store.Size}}
	for db := uint8(1); db < store.Databases && level >= store.ApplicationLevel; db++ {
		ops = append(ops, store.Op{Kind: store.Size, DB: db})
	}
	return ops
}
