package status

import (
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// EvictionSetting returns the setting of the most advanced replica of partition 0, if any has answered.
func (v View) EvictionSetting() (setting eviction.Setting, known bool) {
	summary, known := v.firstPartition()
	setting, err := eviction.Decode([]byte(summary.Eviction))
	return setting, known && err == nil
}

// Redelivery is like [View.EvictionSetting], for the setting of redelivery.
func (v View) Redelivery() (setting store.Redelivery, known bool) {
	summary, known := v.firstPartition()
	setting, err := store.DecodeRedelivery([]byte(summary.Redelivery))
	return setting, known && err == nil
}

func (v View) firstPartition() (summary message.Summary, known bool) {
	var newest raft.Index
	for _, m := range v.Members {
		if r, runs := v.Answers[m.ID].Replica(0); runs && r.Stopped == "" && r.Raft.Delivered >= newest {
			summary, known, newest = r.Summary, true, r.Raft.Delivered
		}
	}
	return summary, known
}
