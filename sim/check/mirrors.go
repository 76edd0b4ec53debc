package check

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// A MirrorView is what the watcher of a mirror knows from the changes that it has taken. It is checked against the timelines
// of [Sequential], as a session is: each key stands at the earliest stamp that explains what the watcher has seen.
type MirrorView struct {
	check   *Sequential
	name    string
	db      uint8
	prefix  string
	longest int       // the length of the longest string that the mirror holds
	floors  keyStamps // by cell: no later batch may show a state before this stamp
	shown   keyStamps // by cell: when the key got the value that the watcher has

	// Values holds the strings by key, as [MirrorView.ValueOf] returns them.
	Values map[string]string
}

// A MirrorChange says what a key of a mirror holds now.
type MirrorChange struct {
	Key, Value                string
	Deleted, Expired, TooLong bool
}

// tooLong stands for any string that is too long for a mirror.
const tooLong = "(too long)"

// ValueOf returns what the view must have for a string.
func (v *MirrorView) ValueOf(text string) string {
	if len(text) > v.longest {
		return tooLong
	}
	return text
}

// NewMirrorView returns the view of a watcher that has taken nothing yet. Violations refer to it by its name.
func (q *Sequential) NewMirrorView(name string, db uint8, prefix string, longest int) *MirrorView {
	return &MirrorView{
		check: q, name: name, db: db, prefix: prefix, longest: longest, floors: keyStamps{}, shown: keyStamps{}, Values: map[string]string{},
	}
}

// Add applies a batch of changes, which may be empty.
func (v *MirrorView) Add(changes []MirrorChange) {
	for _, c := range changes {
		old, existed := v.Values[c.Key]
		if c.TooLong {
			c.Value = tooLong
		}
		isChange := !existed || old != c.Value || c.TooLong
		if c.Deleted {
			isChange = existed
		}
		if !isChange || !strings.HasPrefix(c.Key, v.prefix) {
			v.violate(MirrorChangesTrue, "reported %+.60v, which changes no key with its prefix", c)
		}
		v.Values[c.Key] = c.Value
		if c.Deleted {
			delete(v.Values, c.Key)
		}
	}
}

// Check is called after [MirrorView.Add], with the same changes and the age that the mirror reports, as long as [Sequential]
// follows the logs. It reports whether the store's history explains the view.
func (v *MirrorView) Check(changes []MirrorChange, age time.Duration) bool {
	q := v.check
	if q.diverged {
		return true
	}
	for _, c := range changes {
		name := cellName(v.db, c.Key)
		isModelled := q.domains[Domain([]byte(c.Key))] != nil
		if isModelled && q.keys[name] == nil {
			return v.violate(MirrorChangesTrue, "reported %+.60v, but that key was never written", c)
		}
		hadTTL := func(s keyState) bool { return s.stamp >= v.shown[name] && s.cell.expires() }
		if isModelled && c.Expired && !slices.ContainsFunc(q.keys[name], hadTTL) {
			return v.violate(MirrorChangesTrue, "reported that %.60q has expired, but it had no TTL", c.Key)
		}
	}
	completeUntil := q.now() - age
	for _, names := range v.unitsSince(completeUntil) {
		if !v.place(names, completeUntil) {
			return false
		}
	}
	return true
}

// unitsSince returns the sets of cells that must show a single state: those of each partition. A cell that has moved since a
// moment stands alone, because either partition may have reported it.
func (v *MirrorView) unitsSince(at time.Duration) (units [][]string) {
	q := v.check
	since := int64(q.partition(groupOfPartition(0)).stampBefore(at)) // partition 0 decides the moves
	keysMove := len(q.layouts) > 0 && q.layouts[len(q.layouts)-1].at > since
	for _, g := range q.allGroups() {
		var stayed []string
		for _, name := range q.partition(g).names {
			switch _, isCovered := v.keyOf(name); {
			case !isCovered:
			case keysMove && hasMoved([]string{name}, q.Partitions, q.layouts, since, math.MaxInt64):
				units = append(units, []string{name})
			default:
				stayed = append(stayed, name)
			}
		}
		units = append(units, stayed)
	}
	return units
}

// keyOf returns the key of a cell, and whether the mirror covers it.
func (v *MirrorView) keyOf(name string) (key string, isCovered bool) {
	key, isInDatabase := strings.CutPrefix(name, cellName(v.db, ""))
	isElsewhere := v.db == 0 && strings.HasPrefix(name, "db") && databasePrefix.MatchString(name)
	return key, isInDatabase && !isElsewhere && strings.HasPrefix(key, v.prefix)
}

// place finds the earliest stamp at which some cells had their values, and had every change that was committed before a moment.
func (v *MirrorView) place(names []string, completeUntil time.Duration) bool {
	var floor, fresh raft.Stamp
	for _, name := range names {
		floor, fresh = max(floor, v.floors[name]), max(fresh, v.check.keys.changeBefore(name, completeUntil))
	}
	at := v.search(names, max(floor, fresh))
	if at == noChange {
		return v.refuse(names, floor, completeUntil)
	}
	for _, name := range names {
		v.floors[name], v.shown[name] = at, v.search([]string{name}, v.shown[name])
	}
	return true
}

// search returns the earliest stamp from a floor on at which some cells had their values, or noChange.
func (v *MirrorView) search(names []string, floor raft.Stamp) raft.Stamp {
	for at := floor; at != noChange; {
		state, next := v.check.keys.stateAt(names, at)
		matching := 0
		for matching < len(names) && (v.shows(names[matching], state[matching]) || v.lingers(names[matching], at)) {
			matching++
		}
		if matching == len(names) {
			return at
		}
		at = next
	}
	return noChange
}

func (v *MirrorView) shows(name string, c cell) bool {
	key, _ := v.keyOf(name)
	value, exists := v.Values[key]
	if c.kind == stringKey {
		return exists && value == v.ValueOf(c.value)
	}
	return !exists || c.kind == sketchKey // the model lacks the bytes of a HyperLogLog
}

// lingers reports whether a cell has expired by a stamp, and the watcher still has its last value. A store removes expired keys over
// several entries, and a watcher learns of each key when it is removed.
func (v *MirrorView) lingers(name string, at raft.Stamp) bool {
	all := v.check.keys[name]
	n := sort.Search(len(all), func(i int) bool { return all[i].stamp > at })
	return n > 1 && all[n-1].expired && v.shown[name] < all[n-1].stamp && v.shows(name, all[n-2].cell)
}

// refuse reports the weakest guarantee that the values of some cells break.
func (v *MirrorView) refuse(names []string, floor raft.Stamp, completeUntil time.Duration) bool {
	for _, name := range names {
		if v.search([]string{name}, v.floors[name]) == noChange {
			return v.violate(MirrorChangesTrue, "shows a value that is older than the last one, or that never existed\n%s", v.describe([]string{name}, v.floors[name]))
		}
	}
	if v.search(names, floor) == noChange {
		return v.violate(MirrorChangesTrue, "shows values that one partition never had at the same time\n%s", v.describe(names, floor))
	}
	return v.violate(MirrorAgeTrue, "claims to have every write up to %.3f s, but lacks one\n%s", completeUntil.Seconds(), v.describe(names, noChange))
}

// describe lists the cells whose values differ from their states at a stamp.
func (v *MirrorView) describe(names []string, at raft.Stamp) string {
	var lines []string
	state, _ := v.check.keys.stateAt(names, at)
	for i, name := range names {
		if !v.shows(name, state[i]) {
			key, _ := v.keyOf(name)
			value, exists := v.Values[key]
			lines = append(lines, fmt.Sprintf("the watcher has %.60q for %.60q (exists: %v), where the store had %.80v", value, key, exists, state[i]))
		}
	}
	return strings.Join(lines, "\n")
}

func (v *MirrorView) violate(check, format string, args ...any) bool {
	v.check.report(Violation{Check: check, At: v.check.now(), Text: v.name + " " + fmt.Sprintf(format, args...)})
	return false
}

// FollowView requires that a read, which has just begun, shows no older value than a watcher has taken.
func (c *SessionCall) FollowView(v *MirrorView) {
	var taken raft.Stamp
	for _, name := range c.session.check.cellsReadBy(c.ops) {
		taken = max(taken, v.shown[name])
	}
	c.byKey = append(c.byKey, demand{taken, MirrorReadsFollowChanges, "what " + v.name + " had reported"})
}

// ReadValues is [SessionCall.Read] for results without versions, as a mirror returns them.
func (c *SessionCall) ReadValues(results []store.Result) {
	c.lacksVersions = true
	c.read(results, nil)
}
