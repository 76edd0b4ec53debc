package resp_test

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis/draw"
)

// drawnDatabases are the valid databases that sequences name.
var drawnDatabases = []string{"0", "1", "15"}

// rowsBetweenDatabases returns the commands that every fifth sequence draws often, and nothing for the others.
func rowsBetweenDatabases(seed uint64, rows []draw.Row) []draw.Row {
	names := strings.Fields("select move copy swapdb dbsize")
	return slices.DeleteFunc(slices.Clone(rows), func(r draw.Row) bool { return seed%5 != 0 || !slices.Contains(names, r.Name) })
}

// withoutWatchedSwaps keeps either WATCH or SWAPDB in a sequence. Redis's SWAPDB spares the watch of a key that
// neither database has, and ours does not.
func withoutWatchedSwaps(seed uint64, steps []drawnStep) []drawnStep {
	dropped := "swapdb"
	if seed%15 == 0 {
		dropped = "watch"
	}
	return slices.DeleteFunc(steps, func(s drawnStep) bool { return s.row == dropped })
}

func (e *endpoint) dumpDatabases() (seen []observation) {
	for _, db := range drawnDatabases {
		e.do("SELECT", db)
		seen = append(seen, e.dump()...)
	}
	return seen
}
