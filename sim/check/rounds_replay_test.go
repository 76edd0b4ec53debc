package check

import (
	"bytes"
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
)

func TestTargetDatabase(t *testing.T) {
	for command, want := range map[string]uint8{
		"MOVE key 1":              1,
		"move key 1":              1,
		"copy a b db 2":           2,
		"COPY a b REPLACE DB 3":   3,
		"COPY a b DB 1 DB 2":      2,
		"COPY db 1":               0,
		"MOVE key 99":             0,
		"SMOVE source dest other": 0,
	} {
		if got := targetDatabase(store.DoOp(bytes.Fields([]byte(command)))); got != want {
			t.Errorf("%s writes to database %d, want %d", command, got, want)
		}
	}
}
