package check_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
)

// The key {t}c exists all the time. During the scan, {t}a is written before {t}b.
func TestScansWhileKeysMove(t *testing.T) {
	for _, c := range []struct {
		claim, listed string
		moves         string // when the keys move to the other partition: "never", "before", "during" or "after" the scan
		want          check.Verdict
	}{
		{"one partition is read at one moment", "{t}b {t}c", "never", check.Violated},
		{"two partitions need not be", "{t}b {t}c", "during", check.Pass},
		{"an earlier move excuses nothing", "{t}b {t}c", "before", check.Violated},
		{"a later move excuses nothing", "{t}b {t}c", "after", check.Violated},
		{"no key is missed", "{t}a {t}b", "during", check.Violated},
		{"no key is listed twice", "{t}a {t}c {t}c", "during", check.Violated},
		{"no key is invented", "{t}c {t}d", "during", check.Violated},
	} {
		h := &check.History{KeysMove: true, Partitions: 1}
		move := func(when string) {
			if c.moves == when {
				h.Moved(ring.Layout{Number: 1, Count: 16})
			}
		}
		writer, scanner := h.NewProcess(), h.NewProcess()
		write := func(key string) {
			writer.Invoke(0, store.Op{Kind: store.Put, Key: []byte(key)})
			writer.Answer(0, done)
		}
		move("before")
		write("{t}c")
		scanner.Invoke(0, store.Op{Kind: store.Scan, Key: []byte("{t}"), End: []byte("{t}~")})
		write("{t}a")
		move("during")
		write("{t}b")
		scanner.Answer(0, store.Result{Code: store.OK, Keys: bytes.Fields([]byte(c.listed))})
		write("{t}e")
		move("after")
		if got := h.Check(time.Minute).Verdict; got != c.want {
			t.Errorf("%s: got %v, want %v", c.claim, got, c.want)
		}
	}
}
