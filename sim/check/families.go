package check

import (
	"bytes"
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A family is a small set of keys without a hash tag, such as <f>a and <f>b, that lie in several partitions and are
// checked together. If the calls on a family have one order that respects real time and each pipeline, they are
// strictly serializable. This file models the commands that span partitions.

// partitionsOf returns the sorted partitions of some keys.
func partitionsOf(keys []string, layout ring.Layout) (list []int) {
	for _, key := range keys {
		list = append(list, layout.Locate([]byte(key)))
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// UsedKeys returns the keys that operations use, including those that a script does not declare.
func UsedKeys(ops ...store.Op) (keys []string) {
	for i := range ops {
		if ops[i].IsScript() {
			keys = append(keys, parseTransfer(&ops[i]).keys...)
			continue
		}
		for key := range ops[i].Keys() {
			keys = append(keys, string(key))
		}
	}
	return keys
}

// spans reports whether operations use several partitions of a layout.
func spans(ops []store.Op, layout ring.Layout) bool {
	return layout.Span() > 1 && (slices.ContainsFunc(ops, usesAllPartitions) || len(partitionsOf(UsedKeys(ops...), layout)) > 1)
}

// usesAllPartitions reports whether op affects whole databases in all partitions. Its Key is then the name of a family.
func usesAllPartitions(op store.Op) bool { return op.Keyless() && bytes.HasPrefix(op.Key, []byte("<")) }

// refusedWhole reports whether the results are consistent with a limit having rejected the whole call.
func (c *call) refusedWhole() bool {
	if !c.answered() {
		return c.mayBeRefusal(nil)
	}
	refusal := func(r store.Result) bool { return c.mayBeRefusal(&r) }
	other := func(r store.Result) bool { return !refusal(r) && r.Code != store.Aborted }
	return slices.ContainsFunc(c.results, refusal) && !slices.ContainsFunc(c.results, other)
}

// wroteNothing reports whether the answers say that no write has succeeded.
func (c *call) wroteNothing() bool {
	for i, r := range c.results {
		if r.Code == store.OK && c.ops[i].IsWrite() {
			return false
		}
	}
	return c.answered()
}

// putAll models MSET.
func (e *evaluation) putAll() words {
	for pair := range slices.Chunk(append([]string{e.key}, e.args...), 2) {
		e.set(pair[0], cell{kind: stringKey, value: pair[1]})
	}
	return words{"OK"}
}

func (e *evaluation) putAllIfAbsent() words {
	for pair := range slices.Chunk(append([]string{e.key}, e.args...), 2) {
		if e.get(pair[0]).present() {
			return decimal(0)
		}
	}
	e.putAll()
	return decimal(1)
}

func (e *evaluation) renameIfAbsent() words {
	switch {
	case !e.get(e.key).present():
		return words{"-ERR"}
	case e.get(e.args[0]).present():
		return decimal(0)
	}
	e.rename()
	return decimal(1)
}

// popFirstOf models LMPOP of one element from the left. Its arguments are all keys and the word LEFT.
func (e *evaluation) popFirstOf() words {
	e.args = e.args[1:]
	return e.popAny()
}

// A setOperator reports whether a member is in the result, given which of the operands have it.
type setOperator func(in []bool) bool

func union([]bool) bool           { return true }
func intersection(in []bool) bool { return !slices.Contains(in, false) }
func difference(in []bool) bool   { return in[0] && !slices.Contains(in[1:], true) }

// combine returns the sorted members of the result. It reports false if an operand is not a set.
func (e *evaluation) combine(keeps setOperator, operands []string) (members []string, valid bool) {
	for _, key := range operands {
		if !e.get(key).fits(setKey) {
			return nil, false
		}
		members = append(members, wordsOf(setKey, e.get(key).elements)...)
	}
	slices.Sort(members)
	return slices.DeleteFunc(slices.Compact(members), func(member string) bool {
		in := make([]bool, len(operands))
		for i, key := range operands {
			in[i] = find(e.get(key).elements, member) >= 0
		}
		return !keeps(in)
	}), true
}

func (keeps setOperator) reply(e *evaluation) words {
	members, valid := e.combine(keeps, append([]string{e.key}, e.args...))
	if !valid {
		return wrongType
	}
	return members
}

// store writes the operator's result to the first key, replacing any type and TTL that the key has.
func (keeps setOperator) store(e *evaluation) words {
	members, valid := e.combine(keeps, e.args)
	switch {
	case !valid:
		return wrongType
	case len(members) == 0:
		e.set(e.key, cell{absentAt: e.get(e.key).absentAt})
	default:
		e.set(e.key, cell{kind: setKey, elements: named(members...)})
	}
	return decimal(len(members))
}
