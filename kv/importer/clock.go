package importer

import (
	"time"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// An import leaves out expired keys, and turns TTLs into deadlines. It uses the cluster's time for both, because a wrong
// clock on its own machine would otherwise drop keys or shorten their TTLs.

var timeScript = store.NewScript([]byte("local t = redis.call('TIME') return t[1] * 1000 + math.floor(t[2] / 1000)"))

// compareClocks records how far the cluster's time is from the local clock. It keeps the local clock if the cluster does not
// tell its time, for example to a user who may not run scripts.
func (im *Importer) compareClocks() {
	call := &router.Call{Ops: []store.Op{timeScript.Op(nil, 0, true)}}
	asked := time.Now().UnixMilli()
	if err := im.run(call); err != nil {
		return
	}
	answered := time.Now().UnixMilli()
	v, _, err := reply.Parse(call.Results[0].Value)
	if err != nil || v.Kind != ':' {
		return
	}
	// The cluster has read its clock at some moment of the call, so only the difference beyond that period is certain.
	at, _ := redis.ParseInt(v.Text)
	im.tally.clockError = at - min(max(at, asked), answered)
}

// clusterTime converts a local time to the cluster's time, in milliseconds.
func (t *tally) clusterTime(local time.Time) int64 { return local.UnixMilli() + t.clockError }
