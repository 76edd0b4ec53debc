package blackbox

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/reply"
)

func TestLoadedKeyHistories(t *testing.T) {
	text := func(s string) result { return result{Value: reply.Value{Text: []byte(s)}, outcome: Succeeded} }
	stored, null := text("OK"), result{Value: reply.Value{Null: true}, outcome: Succeeded}
	refused, unknown := result{outcome: Refused}, result{outcome: Unknown}
	for _, test := range []struct {
		name string
		sets []result
		got  result
		want string
	}{
		{"the first write wins", []result{stored, null}, text("0"), ""},
		{"the first write is refused", []result{refused, stored}, text("1"), ""},
		{"an unknown write wins", []result{unknown, null}, text("0"), ""},
		{"an unknown write is lost", []result{unknown}, null, ""},
		{"a write runs twice", []result{null}, text("0"), LoadsApplyOnce},
		{"writes are swapped", []result{null, stored}, text("1"), LoadsApplyOnce},
		{"an acknowledged write is lost", []result{stored}, null, LoadsApplyOnce},
		{"a refused write runs", []result{refused}, text("0"), LoadsApplyOnce},
	} {
		t.Run(test.name, func(t *testing.T) {
			expectOnly(t, test.want, (&loadedKey{sets: test.sets}).check(test.got))
		})
	}
}
