package keyspace

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestCheckKeyspace(t *testing.T) {
	at := func(began, ended time.Duration, steps ...keyspaceStep) keyspaceGroup {
		return keyspaceGroup{began: began, ended: ended, steps: steps}
	}
	unknown := func(g keyspaceGroup) keyspaceGroup {
		g.unknown = true
		return g
	}
	piped := func(g keyspaceGroup) keyspaceGroup {
		g.session = 1
		return g
	}
	size := func(reply string) keyspaceStep { return keyspaceStep{name: "DBSIZE", reply: reply} }
	listed := func(key int, reply string) keyspaceStep { return keyspaceStep{name: "LISTED", key: key, reply: reply} }
	set := keyspaceStep{name: "MSET", otherKey: 1, value: 7, reply: "OK"}
	flush := keyspaceStep{name: "FLUSHDB", reply: "OK"}
	swap := keyspaceStep{name: "SWAPDB", otherDB: 1, reply: "OK"}
	for _, test := range []struct {
		name    string
		history []keyspaceGroup
		want    string
	}{
		{"concurrent flush", []keyspaceGroup{at(1, 4, set), at(2, 3, flush), at(5, 6, size("2"))}, ""},
		{"key survives a flush", []keyspaceGroup{at(1, 2, set), at(3, 4, flush), at(5, 6, size("2"))}, KeyspaceLinearizable},
		{"half of a write is counted", []keyspaceGroup{at(1, 4, set), at(2, 3, size("1"))}, KeyspaceLinearizable},
		{"half of a write is listed", []keyspaceGroup{at(1, 4, set), at(2, 3, listed(0, "true")), at(2, 3, listed(1, "false"))}, ""},
		{"scan misses a key", []keyspaceGroup{at(1, 2, set), at(3, 4, listed(1, "false"))}, KeyspaceLinearizable},
		{"swap", []keyspaceGroup{at(1, 2, set, swap), at(3, 4, keyspaceStep{name: "MGET", db: 1, reply: "7,7,,,"})}, ""},
		{"flush overtakes its pipeline", []keyspaceGroup{piped(at(1, 4, set)), piped(at(1, 5, flush)), at(6, 7, size("2"))}, KeyspaceLinearizable},
		{"late swap", []keyspaceGroup{unknown(at(1, 2, swap)), at(3, 4, set), at(5, 6, size("2")), at(7, 8, size("0"))}, ""},
		{"repeated swap", []keyspaceGroup{unknown(at(1, 2, swap)), at(3, 4, set), at(5, 6, size("0")), at(7, 8, size("2"))}, KeyspaceLinearizable},
	} {
		t.Run(test.name, func(t *testing.T) {
			violations, decided := checkKeyspace(test.history)
			if !decided {
				t.Error("the search gave up")
			}
			drivertest.ExpectOnly(t, test.want, violations)
		})
	}
}
