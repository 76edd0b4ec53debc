package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

const (
	keyChannelPrefix  = "__keyspace@0__:"
	watchedKeys       = 6
	longestWatchedTTL = 2000 // in milliseconds
)

var enableNotifications = store.SetNotificationsOp(notify.Keyspace | notify.Usual)

// watchKeys subscribes to the events of the watched keys.
func (c *connection) watchKeys(*sim.Stream) {
	c.Subscribe(pubsub.Pattern, []string{keyChannelPrefix + check.WatchedPrefix + "*"}, func(err error) {
		if err != nil {
			c.refused(err)
			return
		}
		c.watcher = c.run.pushes.messages.Watching(c.name)
	})
}

// writeWatchedKeys changes keys with a single command, in a script, or in a transaction that may span partitions or be
// undone. Until notifications are known to be on, it turns them on instead.
func (r *run) writeWatchedKeys(chance *sim.Stream) {
	call := &router.Call{Timeout: usualTimeout, Done: func(*router.Call) {}}
	defer r.submitAnywhere(chance, call)
	if !r.pushes.notifying {
		call.Ops, call.Partition = []store.Op{enableNotifications}, router.Everywhere
		call.Done = func(c *router.Call) {
			r.pushes.notifying = r.pushes.notifying || (c.Err == nil && c.Results[0].Code == store.OK)
		}
		return
	}
	write := func() store.Op {
		kinds := []store.Kind{store.Put, store.Append, store.Overwrite, store.Delete}
		key := fmt.Append(nil, check.WatchedPrefix, chance.IntN(watchedKeys))
		return store.Op{Kind: kinds[chance.IntN(len(kinds))], Key: key, Value: []byte("x")}
	}
	first := write()
	call.Ops = []store.Op{{Kind: store.Begin, Key: first.Key}, first, write()}
	switch choice := chance.IntN(8); {
	case choice == 0:
	case choice == 1:
		call.Ops = append(call.Ops, store.Op{Kind: store.Require, Key: first.Key, Version: 1})
	case choice == 2:
		call.Ops = append(call.Ops, r.newMessage("PUBLISH", channels[0]))
	case choice == 3:
		call.Ops = []store.Op{publishScript.Op([][]byte{first.Key, []byte("APPEND"), first.Key, first.Value}, 1, false)}
	case choice == 4:
		call.Ops = []store.Op{r.expiringWatchedKey("", 1+chance.IntN(longestWatchedTTL))}
	default:
		call.Ops = []store.Op{first}
	}
}

func (r *run) expiringWatchedKey(tag string, milliseconds int) store.Op {
	r.pushes.expiring++
	key := fmt.Append(nil, check.WatchedPrefix, tag, "expiring-", r.pushes.expiring)
	return store.Op{Kind: store.PutExpiring, Key: key, Value: []byte("x"), TTL: int64(milliseconds)}
}

func (d *drill) announcedExpiry() {
	const ttl = 300
	c := d.open(slices.Concat(d.followers(), d.run.servers)[0])
	c.watchKeys(nil)
	d.require(d.run.waitFor(func() bool { return c.watcher != nil }, healLimit), check.SubscribersStay, "%s could not subscribe", c.name)
	d.do(d.run.expiringWatchedKey(d.tag, ttl))
	announced := d.run.waitFor(func() bool { return c.received >= 3 }, ttl*time.Millisecond+time.Second*9/10)
	d.require(announced, check.ExpiryAnnounced, "%s received %d of the 3 events of a key that has expired", c.name, c.received)
}
