package store

import (
	"fmt"
	"testing"
)

func TestBytesPerKey(t *testing.T) {
	const keys, most = 30_000, 16 + 256 + 100
	before, s := heap(), New()
	load(s, keys)
	if each := int(heap()-before) / s.Len(); each > most {
		t.Errorf("a key takes %d bytes, want %d at most", each, most)
	}
}

func TestBytesPerSmallCollection(t *testing.T) {
	const keys, overhead = 5000, 150
	for command, elementBytes := range map[string]int{"rpush": 16, "sadd": 24, "hset": 32, "zadd": 24} {
		element := map[string]string{"rpush": " %014[1]d", "sadd": " %014[1]d", "hset": " %014[1]d %08[1]d", "zadd": " %[1]d %014[1]d"}[command]
		elements := ""
		for i := range 10 {
			elements += fmt.Sprintf(element, i)
		}
		before, c := heap(), newTypedClient(t)
		for i := range keys {
			c.run(redisOp(fmt.Sprintf("%s key:%d%s", command, i, elements)))
		}
		if each, most := int(heap()-before)/c.store.Len(), 10*elementBytes+overhead; each > most {
			t.Errorf("%s: a key takes %d bytes, want %d at most", command, each, most)
		}
	}
}
