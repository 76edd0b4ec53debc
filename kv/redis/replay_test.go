package redis_test

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
)

// popAfter runs some commands and then SPOP. It returns the popped member and the hash of the store.
func popAfter(t *testing.T, level uint64, commands ...string) (popped string, hash uint64) {
	r := &replica{t: t, store: store.New(), stamp: startTime}
	r.store.Apply(r.stamp, store.RaiseCommand(level))
	r.do("sadd s a b c d e f g h i j k l m n o p q r s t u v w x y z")
	for _, command := range commands {
		r.do(command)
	}
	return r.do("spop s 4"), r.store.Hash()
}

// The expected values are those that release 1a2c483 computes.
func TestLevel3ReplaysAsReleased(t *testing.T) {
	popped, hash := popAfter(t, store.TypesLevel, "lpush s x", "rename no key", "hset h f v g", "zadd z nx xx 1 a",
		"zincrby z 0.1 a", "expire s 1 bogus", "zunionstore u 0 z", "setbit b 200000000 1", "copy s t db 9999999999")
	if popped != "[d o y x]" || hash != 0xccd66b782edd1ea6 {
		t.Errorf("SPOP takes %s, and the hash is %#x", popped, hash)
	}
}

func TestRandomChoicesIgnoreEarlierReplies(t *testing.T) {
	first, _ := popAfter(t, store.Level, "lpush s x")
	if second, _ := popAfter(t, store.Level, "rename no key"); first != second {
		t.Errorf("SPOP takes %s after one error and %s after another", first, second)
	}
}
