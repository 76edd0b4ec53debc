package check

import (
	"bytes"
	"math"
	"slices"

	"github.com/anishathalye/porcupine"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// While keys move, a hash tag may lie in two partitions, which a scan reads at different moments. Such a scan is
// checked as one read of each key that it has passed.

// staysTogether reports whether some cells were in one and the same partition during a period. The argument partitions is
// the count before the first change.
func staysTogether(names []string, partitions int, changes []layoutChange, from, to int64) bool {
	return !hasMoved(names, partitions, changes, from, to) && len(partitionsOf(keysOfCells(names), layoutAt(partitions, changes, from))) < 2
}

// hasMoved reports whether one of the changes after from, and not after to, has moved one of some cells.
func hasMoved(names []string, partitions int, changes []layoutChange, from, to int64) bool {
	first := layoutAt(partitions, changes, from)
	return slices.ContainsFunc(keysOfCells(names), func(name string) bool {
		key := []byte(name)
		home := first.Locate(key)
		return slices.ContainsFunc(changes, func(c layoutChange) bool { return from < c.at && c.at <= to && c.layout.Locate(key) != home })
	})
}

func layoutAt(partitions int, changes []layoutChange, at int64) ring.Layout {
	for _, c := range slices.Backward(changes) {
		if c.at <= at {
			return c.layout
		}
	}
	return ring.Layout{Count: max(partitions, 1)}
}

func keysOfCells(names []string) (keys []string) {
	for _, name := range names {
		keys = append(keys, keyOfCell(name))
	}
	return keys
}

// A scanPart is the scan of a single key, with its result.
type scanPart struct {
	op     store.Op
	result store.Result
}

// splitScan returns a part for each of some sorted keys that a scan has passed. It returns nil if the result cannot be
// made of such parts, for example because it repeats a key.
func splitScan(op store.Op, result store.Result, names []string) (parts []scanPart) {
	end := op.End
	if result.Next != nil {
		end = result.Next
	}
	hasValues := len(result.Values) > 0
	inRange := bytes.Compare(op.Key, end) < 0 && bytes.Compare(end, op.End) <= 0
	if result.Code != store.OK || !inRange || (hasValues && len(result.Values) != len(result.Keys)) {
		return nil
	}
	listed := 0
	for _, name := range names {
		if name < string(op.Key) || name >= string(end) {
			continue
		}
		part := scanPart{op, store.Result{Code: store.OK}}
		part.op.Key, part.op.End = []byte(name), []byte(name+"\x00")
		if listed < len(result.Keys) && string(result.Keys[listed]) == name {
			part.result.Keys = result.Keys[listed : listed+1]
			if hasValues {
				part.result.Values = result.Values[listed : listed+1]
			}
			listed++
		}
		parts = append(parts, part)
	}
	if listed < len(result.Keys) {
		return nil
	}
	return parts
}

// splitScans replaces each scan by its parts, unless its keys were in one partition all the time.
func (h *History) splitScans(history []porcupine.Operation) (split []porcupine.Operation) {
	for _, o := range history {
		whole := o.Input.(*call)
		var parts []scanPart
		isScan := whole.ops[0].Kind == store.Scan && len(whole.results) == 1
		if isScan && h.Exemptions.Excuses(exempt.MovingKeys, !staysTogether(whole.keys, h.Partitions, h.layouts, whole.called-1, whole.returned)) {
			parts = splitScan(whole.ops[0], whole.results[0], whole.keys)
		}
		if parts == nil {
			split = append(split, o)
		}
		for _, part := range parts {
			c := *whole
			c.ops, c.results = []store.Op{part.op}, []store.Result{part.result}
			o.Input, o.Output = &c, &c
			split = append(split, o)
		}
	}
	return split
}

// readInParts checks the parts of a scan as calls that overlap. It reports false if the scan is checked as a whole.
func (c *SessionCall) readInParts(results []store.Result) bool {
	if c.ops[0].Kind != store.Scan || len(results) != 1 {
		return false
	}
	q := c.session.check
	names := q.domains[Domain(c.ops[0].Key)]
	if !q.Exemptions.Excuses(exempt.MovingKeys, !staysTogether(names, q.Partitions, q.layouts, int64(c.floor), math.MaxInt64)) {
		return false
	}
	parts := splitScan(c.ops[0], results[0], names)
	for _, part := range parts {
		one := *c
		one.ops = []store.Op{part.op}
		one.read([]store.Result{part.result}, nil)
	}
	return parts != nil
}
