package keyspace

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
)

// KeyspaceLinearizable requires that commands on whole databases, such as FLUSHDB, are linearizable together with the commands on
// their keys.
const KeyspaceLinearizable = "keyspace-linearizable"

const keyspaceDatabases, keyspaceKeys, keyspaceClients = 3, 5, 3

// A keyspaceStep is one command and its reply. Databases and keys are indexes.
type keyspaceStep struct {
	name          string
	db, otherDB   int
	key, otherKey int
	value         int
	reply         string
}

// A keyspaceGroup is a list of commands that took effect together.
type keyspaceGroup struct {
	steps []keyspaceStep
	// session, unless zero, names the client whose groups must take effect in order.
	session      int
	unknown      bool
	began, ended time.Duration
}

// keyspaceState is the model. The value of an absent key is zero.
type keyspaceState struct {
	values [keyspaceDatabases][keyspaceKeys]int
}

// apply runs a command and returns its reply. The items of a list are joined by commas, and null is the empty string.
func (s *keyspaceState) apply(step keyspaceStep) string {
	db, other := &s.values[step.db], &s.values[step.otherDB]
	present := db[step.key] != 0
	switch step.name {
	case "GET":
		return valueTexts(db[step.key])
	case "MGET":
		return valueTexts(db[:]...)
	case "KEYS":
		return strings.Join(presentKeys(db[:]), ",")
	case "DBSIZE":
		return strconv.Itoa(len(presentKeys(db[:])))
	case "LISTED":
		return strconv.FormatBool(present)
	case "DEL":
		db[step.key] = 0
		return oneIf(present)
	case "MOVE":
		moves := present && other[step.key] == 0
		if moves {
			db[step.key], other[step.key] = 0, db[step.key]
		}
		return oneIf(moves)
	case "COPY":
		if present {
			other[step.otherKey] = db[step.key]
		}
		return oneIf(present)
	case "SET":
		db[step.key] = step.value
	case "MSET":
		db[step.key], db[step.otherKey] = step.value, step.value
	case "SWAPDB":
		*db, *other = *other, *db
	case "FLUSHDB":
		clear(db[:])
	case "FLUSHALL":
		clear(s.values[:])
	}
	return "OK"
}

func valueTexts(values ...int) string {
	var list []string
	for _, value := range values {
		list = append(list, strings.TrimLeft(strconv.Itoa(value), "0"))
	}
	return strings.Join(list, ",")
}

func presentKeys(values []int) (keys []string) {
	for key, value := range values {
		if value != 0 {
			keys = append(keys, strconv.Itoa(key))
		}
	}
	return keys
}

func oneIf(condition bool) string {
	if condition {
		return "1"
	}
	return "0"
}

// after returns the state after a group, and whether the group can take effect in s.
func (g keyspaceGroup) after(s keyspaceState) (keyspaceState, bool) {
	for _, step := range g.steps {
		if s.apply(step) != step.reply && !g.unknown {
			return s, false
		}
	}
	return s, true
}

func (g keyspaceGroup) onlyReads() bool {
	writes := func(s keyspaceStep) bool {
		return !slices.Contains([]string{"GET", "MGET", "KEYS", "DBSIZE", "LISTED", "SELECT"}, s.name)
	}
	return !slices.ContainsFunc(g.steps, writes)
}

// checkKeyspace reports the first reply that no order of the groups explains. The search may give up undecided.
func checkKeyspace(history []keyspaceGroup) (violations []check.Violation, decided bool) {
	var groups []driver.Group[keyspaceState]
	for _, g := range history {
		groups = append(groups, driver.Group[keyspaceState]{
			Began: g.began, Ended: g.ended, Unknown: g.unknown, Session: g.session, ReadOnly: g.onlyReads(), After: g.after,
		})
	}
	unexplained, decided := driver.FindUnexplained(groups)
	if unexplained < 0 {
		return nil, decided
	}
	g := history[unexplained]
	var steps []string
	for _, s := range g.steps {
		steps = append(steps, fmt.Sprintf("%s (database %d, key %d) returned %q", s.name, s.db, s.key, s.reply))
	}
	return []check.Violation{driver.NewViolation(KeyspaceLinearizable, g.ended,
		"no order of the commands explains that %s", strings.Join(steps, ", then "))}, true
}
