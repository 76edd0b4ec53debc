// Package waitable decides which operations can wait in a leader's queue, and which results end that wait. Routers, the gate
// and leaders must agree on both.
//
// A blocking Redis command waits until a key has an element. The write that acquires a lock waits until its key is absent.
package waitable

import (
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/redis"
)

// IsLock reports whether o is the write that acquires a lock. Leaders queue it from [kv.LimitsLevel] on.
func IsLock(o *kv.Op) bool { return o.Kind == kv.PutExpiring && o.If == kv.IfAbsent }

// CanWait reports whether o is a blocking command or acquires a lock.
func CanWait(o *kv.Op) bool {
	return IsLock(o) || (o.Kind == kv.Do && redis.Lookup(o.Args).Is(redis.Blocking))
}

// WaitOf returns what o waits for. It has no keys if o cannot wait, or has invalid arguments.
func WaitOf(o *kv.Op) redis.Wait {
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
func EndsWait(results []kv.Result) bool {
	return len(results) > 0 && results[0].Code != kv.Absent && results[0].Code != kv.Mismatch
}
