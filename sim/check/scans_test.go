package check_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
)

// The key {t}c exists all the time. During the scan, {t}a is written before {t}b.
func TestScansWhileKeysMove(t *testing.T) {
	for _, c := range []struct {
		claim, listed string
		keysMove      bool
		want          check.Verdict
	}{
		{"one partition is read at one moment", "{t}b {t}c", false, check.Violated},
		{"two partitions need not be", "{t}b {t}c", true, check.Pass},
		{"no key is missed", "{t}a {t}b", true, check.Violated},
		{"no key is listed twice", "{t}a {t}c {t}c", true, check.Violated},
		{"no key is invented", "{t}c {t}d", true, check.Violated},
	} {
		h := &check.History{KeysMove: c.keysMove}
		writer, scanner := h.NewProcess(), h.NewProcess()
		write := func(key string) {
			writer.Invoke(0, store.Op{Kind: store.Put, Key: []byte(key)})
			writer.Answer(0, done)
		}
		write("{t}c")
		scanner.Invoke(0, store.Op{Kind: store.Scan, Key: []byte("{t}"), End: []byte("{t}~")})
		write("{t}a")
		write("{t}b")
		scanner.Answer(0, store.Result{Code: store.OK, Keys: bytes.Fields([]byte(c.listed))})
		if got := h.Check(time.Minute).Verdict; got != c.want {
			t.Errorf("%s: got %v, want %v", c.claim, got, c.want)
		}
	}
}
