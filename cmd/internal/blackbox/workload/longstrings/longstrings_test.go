package longstrings

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestLongStringHistories(t *testing.T) {
	versions := []stringVersion{{}, {[]byte("aaaa"), 1, 2}, {[]byte("bbbb"), 5, 8}}
	for _, test := range []struct {
		name string
		read stringRead
		want string
	}{
		{"old value during a write", stringRead{"GET", 0, 9, []byte("aaaa"), 6, 7}, ""},
		{"new range during a write", stringRead{"GETRANGE", 1, 2, []byte("bb"), 6, 7}, ""},
		{"two versions", stringRead{"GET", 0, 9, []byte("aabb"), 6, 7}, StringsReadWhole},
		{"short range", stringRead{"GETRANGE", 1, 2, []byte("b"), 6, 7}, StringsReadWhole},
		{"stale value", stringRead{"GET", 0, 9, []byte("aaaa"), 9, 10}, StringsReadWhole},
		{"future value", stringRead{"GET", 0, 9, []byte("bbbb"), 3, 4}, StringsReadWhole},
	} {
		t.Run(test.name, func(t *testing.T) {
			drivertest.ExpectOnly(t, test.want, (&longString{versions: versions, reads: []stringRead{test.read}}).check())
		})
	}
}
