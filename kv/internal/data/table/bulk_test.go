package table

import (
	"fmt"
	"slices"
	"testing"
)

func insertAllInBulk(t *Table, keys []string) {
	for _, key := range keys {
		t.InsertInBulk([]byte(key))
	}
	t.completeOrder()
}

func TestKeysOfABulkLoadAreVisibleAtOnce(t *testing.T) {
	list := func(walk func(string, func(*Record) bool)) (keys []string) {
		walk("", func(r *Record) bool {
			keys = append(keys, r.Key)
			return true
		})
		return keys
	}
	for name, holds := range map[string]func(t *Table, keys []string) bool{
		"count":  func(t *Table, keys []string) bool { return t.Len() == len(keys) },
		"lookup": func(t *Table, keys []string) bool { return t.Get([]byte(keys[0])) != nil },
		"scan":   func(t *Table, keys []string) bool { return slices.Equal(list(t.Ascend), keys) },
		// No record has a version, so this falls back to the first key.
		"random key": func(t *Table, keys []string) bool { return t.Pick(1).Key == keys[0] },
		"snapshot": func(t *Table, keys []string) bool {
			t.Freeze(0)
			t.InsertInBulk([]byte("later"))
			return slices.Equal(list(t.ascendFrozen), keys)
		},
		"deletion": func(t *Table, keys []string) bool {
			t.Delete([]byte(keys[0]))
			return slices.Equal(list(t.Ascend), keys[1:])
		},
	} {
		table, keys := New(Range{}), make([]string, 1000)
		for i := range slices.Backward(keys) {
			keys[i] = fmt.Sprintf("session:%04d", i)
			table.InsertInBulk([]byte(keys[i]))
		}
		if len(table.unordered) == 0 {
			t.Fatal("all keys are in the ordered index already")
		}
		if !holds(table, keys) {
			t.Errorf("%s: wrong result", name)
		}
	}
}
