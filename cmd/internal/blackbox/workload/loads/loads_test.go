package loads

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
	"github.com/understudy-kv/understudy/kv/reply"
)

func TestLoadedKeyHistories(t *testing.T) {
	text := func(s string) driver.Result {
		return driver.Result{Value: reply.Value{Text: []byte(s)}, Outcome: driver.Succeeded}
	}
	stored, null := text("OK"), driver.Result{Value: reply.Value{Null: true}, Outcome: driver.Succeeded}
	refused, unknown := driver.Result{Outcome: driver.Refused}, driver.Result{Outcome: driver.Unknown}
	for _, test := range []struct {
		name string
		sets []driver.Result
		got  driver.Result
		want string
	}{
		{"the first write wins", []driver.Result{stored, null}, text("0"), ""},
		{"the first write is refused", []driver.Result{refused, stored}, text("1"), ""},
		{"an unknown write wins", []driver.Result{unknown, null}, text("0"), ""},
		{"an unknown write is lost", []driver.Result{unknown}, null, ""},
		{"a write runs twice", []driver.Result{null}, text("0"), LoadsApplyOnce},
		{"writes are swapped", []driver.Result{null, stored}, text("1"), LoadsApplyOnce},
		{"an acknowledged write is lost", []driver.Result{stored}, null, LoadsApplyOnce},
		{"a refused write runs", []driver.Result{refused}, text("0"), LoadsApplyOnce},
	} {
		t.Run(test.name, func(t *testing.T) {
			drivertest.ExpectOnly(t, test.want, (&loadedKey{sets: test.sets}).check(test.got))
		})
	}
}
