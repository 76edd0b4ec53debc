package redis

import "github.com/understudy-kv/understudy/kv/collection"

// A Notifier receives the keyspace notifications of commands, and drops those of a command that is undone. The events
// and their order are Redis's. They cost no steps, so a reply never depends on whether notifications are on.
type Notifier interface {
	Notify(db uint8, event string, key []byte)
}

// notify sends a keyspace notification for a key in the selected database.
func (c *call) notify(event string, key []byte) { c.notifyIn(c.selected(), event, key) }

func (c *call) notifyIn(db uint8, event string, key []byte) {
	if c.env.Notifier != nil {
		c.env.Notifier.Notify(db, event, key)
	}
}

// update stores a collection that the command has changed, and sends a notification. An empty collection deletes the
// key.
func (c *call) update(key []byte, changed collection.Collection, event string) {
	c.keys.SetCollection(key, changed)
	c.notify(event, key)
	if changed.Len() == 0 {
		c.notify("del", key)
	}
}

// remove deletes a key, and sends a notification if it existed.
func (c *call) remove(key []byte) {
	// Across partitions, the key's own partition checks whether it exists, so its value need not be fetched.
	present := c.env.Remote != nil || c.keys.Lookup(key).Present
	c.keys.Delete(key)
	if present {
		c.notify("del", key)
	}
}

// replace stores the result of a command such as SUNIONSTORE, and removes the destination's TTL.
func (c *call) replace(key []byte, result collection.Collection, event string) {
	if result.Len() == 0 {
		c.remove(key)
		return
	}
	c.keys.Delete(key)
	c.update(key, result, event)
}
