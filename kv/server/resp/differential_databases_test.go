package resp_test

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis/draw"
)

// drawnDatabases are the valid database numbers that random commands use.
var drawnDatabases = []string{"0", "1", "15"}

// rowsBetweenDatabases returns the commands that involve several databases, which every fifth sequence draws often. It
// returns nothing for the other sequences.
func rowsBetweenDatabases(seed uint64, rows []draw.Row) []draw.Row {
	names := strings.Fields("select move copy swapdb dbsize")
	return slices.DeleteFunc(slices.Clone(rows), func(r draw.Row) bool { return seed%5 != 0 || !slices.Contains(names, r.Name) })
}

// withoutWatchedSwaps keeps either WATCH or SWAPDB in a sequence, because the servers differ when both occur. In Redis,
// SWAPDB does not abort a transaction whose watched key exists in neither database. In Understudy it does.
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
