// Package waitable decides which operations can wait in a leader's queue, and which results end that wait. Routers, the gate
// and leaders must agree on both.
//
// A blocking Redis command waits until a key has an element. The write that acquires a lock waits until its key is absent.
package waitable

import (
	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

// IsLock reports whether o is the write that acquires a lock. Leaders queue it from [store.LimitsLevel] on.
func IsLock(o *store.Op) bool { return o.Kind == store.PutExpiring && o.If == store.IfAbsent }

// CanWait reports whether o is a blocking command or acquires a lock.
func CanWait(o *store.Op) bool {
	return IsLock(o) || (o.Kind == store.Do && redis.Lookup(o.Args).Is(redis.Blocking))
}

// WaitOf returns what o waits for. It has no keys if o cannot wait, or has invalid arguments.
func WaitOf(o *store.Op) redis.Wait {
	switch {
	case IsLock(o):
		return redis.Wait{Keys: [][]byte{o.Key}, Type: collection.None}
	case !CanWait(o):
		return redis.Wait{}
	}
	wait, problem := redis.Lookup(o.Args).Wait(o.Args)
	if problem != "" {
		return redis.Wait{}
	}
	return wait
}

// EndsWait reports whether a waiter's command has ended its wait. Otherwise it has found no element, or the lock was held.
func EndsWait(results []store.Result) bool {
	return len(results) > 0 && results[0].Code != store.Absent && results[0].Code != store.Mismatch
}
