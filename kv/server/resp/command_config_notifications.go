package resp

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// notifySetting belongs to the cluster. The stores hold it, and a node only remembers the value that it has seen last.
const notifySetting = "notify-keyspace-events"

// readNotifications returns the value of the setting. Libraries and tools read all settings when they connect, so if
// partition 0 does not answer soon, it returns the last value that this node knows.
func (c *conn) readNotifications() string {
	known := &c.server.settings.notifications
	if c.server.config.Store.Map().Level >= store.StandaloneLevel {
		call := &router.Call{Ops: []store.Op{{Kind: store.GetNotifications}}, Linearizable: true, Timeout: infoTimeout}
		if c.awaitAll([]*router.Call{call}) && call.Err == nil {
			known.Store(uint64(call.Results[0].Notifications()))
		}
	}
	return notify.Flags(known.Load()).String()
}

// setNotifications changes the setting in all partitions at once, or returns the error. The value is valid.
func (r *request) setNotifications(value string) (problem string) {
	s := r.conn.server
	flags, _ := notify.Parse(value)
	if m := s.config.Store.Map(); m.Level < store.StandaloneLevel {
		if flags == 0 {
			return ""
		}
		if !r.conn.awaitLevel(store.StandaloneLevel) {
			return fmt.Sprintf("ERR keyspace notifications need feature level %d: %s", store.StandaloneLevel, level.Remedy)
		}
	}
	_, problem = r.runInPartitions(store.SetNotificationsOp(flags), router.Everywhere)
	if problem == "" {
		s.settings.notifications.Store(uint64(flags))
	}
	return problem
}
