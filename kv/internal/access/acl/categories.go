package acl

import (
	"cmp"

	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/redis"
)

// groupCategories holds the category of each group of the command table. The groups "server" and "cluster" have none.
var groupCategories = map[string]category.Mask{
	"generic": category.Keyspace, "sorted-set": category.SortedSet, "transactions": category.Transaction,
	"set": category.Set, "list": category.List, "hash": category.Hash, "string": category.String,
	"bitmap": category.Bitmap, "hyperloglog": category.HyperLogLog, "geo": category.Geo, "stream": category.Stream,
	"pubsub": category.PubSub, "connection": category.Connection, "scripting": category.Scripting,
}

// Redis classifies the commands in the keyless categories as neither reads nor writes, although they may go through a
// log here.
const keyless = category.Scripting | category.PubSub

// CategoriesOf returns the categories of a command: those of its row or its group, and those that follow from its flags.
func CategoriesOf(c *redis.Command) category.Mask {
	all := cmp.Or(c.Categories, groupCategories[c.Group])
	if all&keyless == 0 {
		all |= when(c.Is(redis.Write), category.Write) | when(c.Is(redis.ReadOnly), category.Read)
	}
	all |= when(c.Is(redis.Blocking), category.Blocking)
	return all | when(c.Is(redis.Fast), category.Fast) | when(!c.Is(redis.Fast), category.Slow)
}

func when(condition bool, m category.Mask) category.Mask {
	if condition {
		return m
	}
	return 0
}
