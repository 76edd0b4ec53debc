package check

import (
	"bytes"

	"github.com/anishathalye/porcupine"

	"github.com/understudy-kv/understudy/kv/store"
)

// While keys move, a hash tag may lie in two partitions, which a scan reads at different moments. Such a scan is
// checked as one read of each key that it has passed.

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

// splitScans replaces each scan of a history by its parts.
func splitScans(history []porcupine.Operation) (split []porcupine.Operation) {
	for _, o := range history {
		whole := o.Input.(*call)
		var parts []scanPart
		if whole.ops[0].Kind == store.Scan && len(whole.results) == 1 {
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

// readInParts checks the parts of a scan as calls that overlap. It reports false if the call has no parts.
func (c *SessionCall) readInParts(results []store.Result) bool {
	if c.ops[0].Kind != store.Scan || len(results) != 1 {
		return false
	}
	parts := splitScan(c.ops[0], results[0], c.session.check.domains[Domain(c.ops[0].Key)])
	for _, part := range parts {
		one := *c
		one.ops = []store.Op{part.op}
		one.read([]store.Result{part.result}, nil)
	}
	return parts != nil
}
