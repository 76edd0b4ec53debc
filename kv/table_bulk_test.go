package kv

import (
	"fmt"
	"slices"
	"testing"
)

func insertAllInBulk(t *table, keys []string) {
	for _, key := range keys {
		t.insertInBulk([]byte(key))
	}
	t.completeOrder()
}

func TestKeysOfABulkLoadAreVisibleAtOnce(t *testing.T) {
	list := func(walk func(string, func(*record) bool)) (keys []string) {
		walk("", func(r *record) bool {
			keys = append(keys, r.key)
			return true
		})
		return keys
	}
	for name, holds := range map[string]func(t *table, keys []string) bool{
		"count":  func(t *table, keys []string) bool { return t.len() == len(keys) },
		"lookup": func(t *table, keys []string) bool { return t.get([]byte(keys[0])) != nil },
		"scan":   func(t *table, keys []string) bool { return slices.Equal(list(t.ascend), keys) },
		// No record has a version, so this falls back to the first key.
		"random key": func(t *table, keys []string) bool { return t.pick(1).key == keys[0] },
		"snapshot": func(t *table, keys []string) bool {
			t.freeze()
			t.insertInBulk([]byte("later"))
			return slices.Equal(list(t.ascendFrozen), keys)
		},
		"deletion": func(t *table, keys []string) bool {
			t.delete([]byte(keys[0]))
			return slices.Equal(list(t.ascend), keys[1:])
		},
	} {
		table, keys := newTable(), make([]string, 1000)
		for i := range slices.Backward(keys) {
			keys[i] = fmt.Sprintf("session:%04d", i)
			table.insertInBulk([]byte(keys[i]))
		}
		if len(table.unordered) == 0 {
			t.Fatal("all keys are in the ordered index already")
		}
		if !holds(table, keys) {
			t.Errorf("%s: wrong result", name)
		}
	}
}
