package keyspace

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
)

// KeyspaceLinearizable requires that commands about whole databases fit into one order with the commands on their keys.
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
	steps  []keyspaceStep
	client int
	// sequence, unless zero, numbers the groups of the client that must take effect in order.
	sequence     int
	unknown      bool
	began, ended time.Duration
}

// keyspaceState is the model. The value of an absent key is zero.
type keyspaceState struct {
	values    [keyspaceDatabases][keyspaceKeys]int
	sequences [keyspaceClients]int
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
func (s keyspaceState) after(g keyspaceGroup) (keyspaceState, bool) {
	if g.sequence > 0 {
		if s.sequences[g.client] != g.sequence-1 {
			return s, false
		}
		s.sequences[g.client] = g.sequence
	}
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

// A keyspaceSearch looks for an order of the groups that explains all replies. Unlike Porcupine, it never branches on a
// read, and it tries a group with an unknown outcome only when nothing else helps. Porcupine takes minutes on these
// histories.
type keyspaceSearch struct {
	groups       []keyspaceGroup // the acknowledged groups by their ends, and then the others
	acknowledged int
	// candidates lists, for each acknowledged group, itself and the later groups that may take effect before it.
	candidates [][]int
	placed     []bool
	tried      map[keyspacePosition]bool
	furthest   int
}

type keyspacePosition struct {
	next   int
	state  keyspaceState
	placed string // one byte for each candidate
}

// maxKeyspacePositions limits the search to about a second.
const maxKeyspacePositions = 200_000

// checkKeyspace reports the first reply that no order of the groups explains. The search may give up undecided.
func checkKeyspace(history []keyspaceGroup) (violations []check.Violation, decided bool) {
	s := &keyspaceSearch{groups: slices.Clone(history), placed: make([]bool, len(history)), tried: map[keyspacePosition]bool{}}
	for i, g := range s.groups {
		if g.unknown {
			s.groups[i].ended = math.MaxInt64
		} else {
			s.acknowledged++
		}
	}
	slices.SortStableFunc(s.groups, func(a, b keyspaceGroup) int { return cmp.Compare(a.ended, b.ended) })
	s.candidates = make([][]int, s.acknowledged)
	for i, g := range s.groups {
		for j := min(i, s.acknowledged-1); j >= 0 && g.began <= s.groups[j].ended; j-- {
			s.candidates[j] = append(s.candidates[j], i)
		}
	}
	if s.explains(0, keyspaceState{}) {
		return nil, true
	}
	if len(s.tried) >= maxKeyspacePositions {
		return nil, false
	}
	g := s.groups[s.furthest]
	var steps []string
	for _, s := range g.steps {
		steps = append(steps, fmt.Sprintf("%s (database %d, key %d) returned %q", s.name, s.db, s.key, s.reply))
	}
	return []check.Violation{driver.NewViolation(KeyspaceLinearizable, g.ended,
		"no order of the commands explains that %s", strings.Join(steps, ", then "))}, true
}

// explains reports whether some order of the groups from index next on explains their replies, starting from a state.
func (s *keyspaceSearch) explains(next int, state keyspaceState) bool {
	for next < s.acknowledged && s.placed[next] {
		next++
	}
	if next == s.acknowledged {
		return true
	}
	s.furthest = max(s.furthest, next)
	var open []int
	placed := make([]byte, len(s.candidates[next]))
	for at, i := range s.candidates[next] {
		if s.placed[i] {
			placed[at] = 1
		} else {
			open = append(open, i)
		}
	}
	position := keyspacePosition{next, state, string(placed)}
	if s.tried[position] || len(s.tried) >= maxKeyspacePositions {
		return false
	}
	s.tried[position] = true

	// If a read fits now, placing it first loses no solution, so the search need not branch.
	fittingRead := func(i int) bool {
		if !s.groups[i].onlyReads() {
			return false
		}
		_, fits := state.after(s.groups[i])
		return fits
	}
	if at := slices.IndexFunc(open, fittingRead); at >= 0 {
		open = open[at : at+1]
	}
	for _, i := range open {
		after, fits := state.after(s.groups[i])
		s.placed[i] = true
		if fits && s.explains(next, after) {
			return true
		}
		s.placed[i] = false
	}
	return false
}
