package check_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
)

// A flush explains a missing expiry only for a key that it may have removed.
func TestFlushExcusesOnlyItsOwnKeys(t *testing.T) {
	const key = check.WatchedPrefix + "a"
	for steps, wantMissing := range map[string]bool{ // any order: the iterations are independent
		"put":                    true,
		"put flush":              false,
		"flush put":              true,
		"put failed-flush":       true,
		"put seen-expired flush": true,
	} {
		m := check.NewMessages(func() time.Duration { return 0 }, func(v check.Violation) { t.Errorf("%s: %v", steps, v) })
		watcher, other := m.Watching("watcher"), m.Watching("other")
		for step := range strings.FieldsSeq(steps) {
			switch step {
			case "put":
				m.Ran(1, []store.Op{{Kind: store.PutExpiring, Key: []byte(key), TTL: 1}}, []store.Result{done})
				for _, w := range []*check.KeyWatcher{watcher, other} {
					w.Received(key, "set")
					w.Received(key, "expire")
				}
			case "flush":
				m.Ran(1, []store.Op{{Kind: store.Clear}}, []store.Result{done})
			case "failed-flush":
				m.Ran(1, []store.Op{{Kind: store.Clear}}, []store.Result{{Code: store.Aborted}})
			case "seen-expired":
				other.Received(key, "expired")
			}
		}
		if err := watcher.Missing(); (err != nil) != wantMissing {
			t.Errorf("%s: got %v", steps, err)
		}
	}
}
