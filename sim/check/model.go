package check

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/anishathalye/porcupine"

	"github.com/understudy-kv/understudy/kv/store"
)

// The model defines what operations do to keys. It shares no code with package store, so a bug goes unnoticed only if both
// have it.
var model = porcupine.Model{
	Partition:         byDomain,
	Init:              func() any { return progress{states: states{nil}} },
	Step:              applyCall,
	Equal:             func(a, b any) bool { return a.(progress).equal(b.(progress).states) },
	DescribeOperation: func(_, output any) string { return describe(output.(*call)) },
	DescribeState:     func(state any) string { return state.(progress).String() },
}

// A progress is the model's state after a sequence of calls.
type progress struct {
	states
	// followed lists the calls so far that other calls are pipelined after. It is ignored when states are compared,
	// because Porcupine only compares states that result from the same set of calls.
	followed *trail
}

// A trail is a linked list of calls, newest first.
type trail struct {
	call   *call
	before *trail
}

// lacks reports whether c was answered, and is not in t.
func (t *trail) lacks(c *call) bool {
	for t != nil && t.call != c {
		t = t.before
	}
	return t == nil && c.answered()
}

// applyCall reports whether the results of a call are possible in a state, and returns the states after the call.
func applyCall(state, _, output any) (bool, any) {
	c, before := output.(*call), state.(progress)
	if (c.answered() && len(c.results) != len(c.ops)) || slices.ContainsFunc(c.follows, before.followed.lacks) {
		return false, state
	}
	after := progress{followed: before.followed}
	if c.followed {
		after.followed = &trail{c, before.followed}
	}
	for _, s := range before.states {
		c.expireFrom(0, s, &after.states)
	}
	return len(after.states) > 0, after
}

// expireFrom continues the call for every combination of keys, starting at key i, that may have expired before it. An
// expired key is deleted, so only a write brings it back.
func (c *call) expireFrom(i int, s cells, after *states) {
	if i == len(s) {
		c.applyFrom(0, s, after)
		return
	}
	if !s[i].expires() || c.during.from <= s[i].expiry.to || !c.names(i) {
		c.expireFieldsFrom(i, 0, s, after)
	}
	if s[i].expires() && s[i].expiry.from <= c.during.to {
		c.expireFrom(i+1, s.with(i, cell{}), after)
	}
}

// names reports whether a call can observe the ith key. Only then must that key have expired by the time of the call. A
// round that has locked it earlier still sees it, although the round may take effect later.
func (c *call) names(i int) bool {
	if len(c.keys) < 2 {
		return true
	}
	isKey := func(b []byte) bool { return string(b) == keyOfCell(c.keys[i]) }
	return slices.ContainsFunc(c.ops, func(op store.Op) bool { return op.Keyless() || isKey(op.Key) || slices.ContainsFunc(op.Args, isKey) })
}

// applyFrom runs the operations atomically, starting at operation i, and adds the states that agree with their results
// to after.
func (c *call) applyFrom(i int, s cells, after *states) {
	if i == len(c.ops) {
		after.add(s)
		return
	}
	op, answer := &c.ops[i], c.result(i)
	maySpan := c.spans || (c.keysMove && c.inRound)
	if i == 0 && maySpan && c.refusedWhole() {
		after.add(s)
	}
	if c.ops[0].Kind != store.Begin && c.mayBeRefusal(answer) && (!c.spans || c.wroteNothing()) {
		c.applyFrom(i+1, s, after)
	}
	switch op.Kind {
	case store.Begin, store.Require:
		if changed := c.changedWatch(s); changed == len(c.ops) && (answer == nil || answer.Code == store.OK) {
			c.applyFrom(i+1, s, after)
		} else if answer == nil || c.mayAbort(changed) {
			after.add(s)
		}
	case store.Swap, store.Clear:
		if answer == nil || answer.Code == store.OK {
			c.applyFrom(i+1, c.applyToDatabase(s, op), after)
		}
	case store.Size:
		if answer == nil || (answer.Code == store.OK && answer.Number == c.size(s, op.DB)) {
			c.applyFrom(i+1, s, after)
		}
	case store.Scan:
		if answer == nil || c.scanFits(s, op, answer) {
			c.applyFrom(i+1, s, after)
		}
	case store.Do:
		for _, then := range c.applyCommand(s, op, answer) {
			c.applyFrom(i+1, then, after)
		}
	case store.Eval, store.EvalReadOnly:
		for _, then := range c.applyScript(s, op, answer) {
			c.applyFrom(i+1, then, after)
		}
	default:
		at := c.cellOf(cellName(op.DB, string(op.Key)))
		if key := s.at(at); answer != nil && c.versionMayRise(i) && key.version != 0 && answer.Version > key.version {
			key.version = answer.Version
			s = s.with(at, key)
		}
		if c.inRound && answer != nil && answer.Version == 0 { // a round cannot return the versions that it writes
			told := *answer
			told.Version, answer = expectedVersion(s.at(at), op, c.during), &told
		}
		if right, then := applyOp(s.at(at), op, answer, c.during); right {
			if c.watchedAt != 0 && !then.present() {
				then.absentAt = min(cmp.Or(then.absentAt, c.watchedAt), c.watchedAt)
			}
			c.applyFrom(i+1, s.with(at, then), after)
		}
	}
}

// changedWatch returns the index of the first operation whose key has changed since it was watched, or the number of
// operations if there is none. Such operations precede the writes of their transaction.
func (c *call) changedWatch(s cells) int {
	for i, op := range c.ops {
		key := s.at(c.cellOf(cellName(op.DB, string(op.Key))))
		if c.confirmsRisenVersion(i, key) {
			continue
		}
		cameAndWent := !key.present() && op.Since != 0 && (key.absentAt == 0 || key.absentAt > op.Since)
		if op.Kind == store.Require && (cameAndWent || !holds(key, store.Op{If: store.IfVersion, Version: op.Version})) {
			return i
		}
	}
	return len(c.ops)
}

// mayAbort reports whether the results are those of a transaction that one operation aborted for a valid reason, at or
// before the index changed. A store may abort if it is unsure whether a key has stayed absent.
func (c *call) mayAbort(changed int) bool {
	hasResult := func(r store.Result) bool { return r.Code != store.Aborted }
	by := slices.IndexFunc(c.results, hasResult)
	switch {
	case by < 0 || by > changed || slices.ContainsFunc(c.results[by+1:], hasResult):
		return false
	case c.results[by].Code == store.Mismatch:
		return by == changed || c.mayBeUnsure(&c.ops[by]) || c.versionMayRise(by)
	}
	return c.mayBeRefusal(&c.results[by]) || undoneWith(&c.ops[by], c.results[by].Code)
}

// mayBeUnsure reports whether an operation requires that a key has stayed absent, and the store may not know that.
func (c *call) mayBeUnsure(op *store.Op) bool {
	return op.Version == 0 && op.Since != 0 && (!c.exact || (op.DB != 0 && c.followsSwap))
}

// mayBeRefusal reports whether a result may be a refusal because of a limit that the run has. A nil result is unknown.
func (c *call) mayBeRefusal(answer *store.Result) bool {
	return (c.mayRefuse && (answer == nil || answer.Code == store.OutOfMemory)) || (c.mayBeFull && (answer == nil || answer.Code == store.DiskFull))
}

// result returns the result of operation i, or nil if the call was not answered.
func (c *call) result(i int) *store.Result {
	if !c.answered() {
		return nil
	}
	return &c.results[i]
}

// cellOf is the index of a key in cells.
func (c *call) cellOf(key string) int {
	if len(c.keys) < 2 {
		return 0
	}
	i, _ := slices.BinarySearch(c.keys, key)
	return i
}

// applyOp reports whether the result of op is correct for the key's state before, and returns the state afterwards. A
// nil result is always accepted.
func applyOp(before cell, op *store.Op, answer *store.Result, during span) (bool, cell) {
	after, want := expect(before, *op, during)
	if answer == nil {
		return true, after
	}
	if !sameAnswer(*op, want, *answer) {
		return false, before
	}
	if after.present() && after.version == 0 {
		after.version = answer.Version
	}
	return want.Version == 0 || answer.Version == want.Version, after
}

// expectedVersion returns the version that the result of op must have, or zero if any version is acceptable.
func expectedVersion(before cell, op *store.Op, during span) uint64 {
	_, want := expect(before, *op, during)
	return want.Version
}

// sameAnswer compares the result fields that the operation defines, except for versions.
func sameAnswer(op store.Op, want, got store.Result) bool {
	if want.Code != got.Code || want.Number != got.Number {
		return false
	}
	if op.Kind == store.Get || op.Kind == store.Range || op.ReturnOld {
		return bytes.Equal(want.Value, got.Value) && (want.Value == nil) == (got.Value == nil)
	}
	return true
}

// expect returns the state after op and the expected result. After a write, neither has a version, because only the
// real result reveals it.
func expect(c cell, op store.Op, during span) (cell, store.Result) {
	r := store.Result{Code: store.OK, Version: c.version}
	anyType := op.Kind == store.Exists || op.Kind == store.Put || op.Kind == store.PutExpiring || op.Kind == store.Delete
	if !c.fits(stringKey) && (!anyType || op.ReturnOld || op.If == store.IfValue) {
		r.Code = store.WrongType
		return c, r
	}
	if op.ReturnOld && c.present() {
		r.Value = []byte(c.value)
	}
	switch op.Kind {
	case store.Get:
		return c, read(c)
	case store.Range:
		return c, readRange(c, op)
	case store.Exists:
		r.Number = number(c.present())
		return c, r
	case store.Length:
		r.Number = int64(len(c.value))
		return c, r
	}
	if !holds(c, op) {
		r.Code = store.Mismatch
		return c, r
	}
	after := cell{kind: stringKey, expiry: c.expiry}
	switch op.Kind {
	case store.Put:
		after.value = string(op.Value)
		if !op.KeepTTL {
			after.expiry = span{}
		}
	case store.PutExpiring:
		after.value, after.expiry = string(op.Value), during.after(op.TTL)
	case store.Delete:
		r.Number, after = number(c.present()), cell{absentAt: c.absentAt}
	case store.Append:
		after.value = c.value + string(op.Value)
		r.Number = int64(len(after.value))
	case store.Overwrite:
		if op.Offset > store.MaxLongBytes {
			r.Code = store.TooLarge
			return c, r
		}
		after.value = overwrite(c.value, int(op.Offset), string(op.Value))
		r.Number = int64(len(after.value))
	case store.Add:
		if r.Number, r.Code = add(c, op.Delta); r.Code != store.OK {
			return c, r
		}
		after.value = strconv.FormatInt(r.Number, 10)
	default:
		panic(fmt.Sprintf("the model does not support operation %v", op))
	}
	r.Version = 0
	return after, r
}

// holds reports whether the condition of a write is met.
func holds(c cell, op store.Op) bool {
	switch op.If {
	case store.IfAbsent:
		return !c.present()
	case store.IfPresent:
		return c.present()
	case store.IfValue:
		return c.present() && c.value == string(op.Expected)
	case store.IfVersion:
		// A version that no result has revealed is zero here, and no client can use it in a condition.
		return c.present() == (op.Version != 0) && c.version == op.Version
	case store.Always:
		return true
	}
	panic(fmt.Sprintf("the model does not support condition %v", op.If))
}

func read(c cell) store.Result {
	if !c.present() {
		return store.Result{Code: store.Absent}
	}
	return store.Result{Code: store.OK, Value: []byte(c.value), Version: c.version}
}

// readRange returns the byte range that an operation requests. It selects the bytes one at a time.
func readRange(c cell, op store.Op) store.Result {
	r := read(c)
	if !c.present() {
		return r
	}
	r.Number = int64(len(c.value))
	from, until := op.Offset, op.Until
	if from < 0 {
		from += r.Number
	}
	if until <= 0 {
		until += r.Number
	}
	r.Value = []byte{}
	for i := range r.Number {
		if from <= i && i < until {
			r.Value = append(r.Value, c.value[i])
		}
	}
	return r
}

// overwrite returns old with part written at an offset. It pads old with zeros if necessary.
func overwrite(old string, at int, part string) string {
	if at > len(old) {
		old += strings.Repeat("\x00", at-len(old))
	}
	return old[:at] + part + old[min(at+len(part), len(old)):]
}

func add(c cell, delta int64) (int64, store.Code) {
	old := int64(0)
	if c.present() {
		var err error
		if old, err = strconv.ParseInt(c.value, 10, 64); err != nil {
			return 0, store.NotANumber
		}
	}
	if (delta > 0 && old > math.MaxInt64-delta) || (delta < 0 && old < math.MinInt64-delta) {
		return 0, store.Overflow
	}
	return old + delta, store.OK
}

func number(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// scanFits reports whether a scan within a domain returned all matching keys from its start up to its continuation key,
// or up to its end. A scan may stop early.
func (c *call) scanFits(s cells, op *store.Op, answer *store.Result) bool {
	end := string(op.End)
	if answer.Next != nil {
		next := string(answer.Next)
		if next <= string(op.Key) || next >= end {
			return false
		}
		end = next
	}
	var keys, values [][]byte
	for i, name := range c.keys {
		if name >= string(op.Key) && name < end && s.at(i).present() && matches(op.Match, name) {
			keys, values = append(keys, []byte(name)), append(values, []byte(s.at(i).value))
		}
	}
	if !op.WithValues {
		values = nil
	}
	return answer.Code == store.OK && (op.Limit == 0 || len(keys) <= op.Limit) &&
		slices.EqualFunc(keys, answer.Keys, slices.Equal) && slices.EqualFunc(values, answer.Values, slices.Equal)
}

// matches reports whether a name matches a pattern. The standard library agrees with the store as
// long as nothing is escaped and no name has a slash.
func matches(pattern []byte, name string) bool {
	if len(pattern) == 0 {
		return true
	}
	is, err := path.Match(string(pattern), name)
	return err == nil && is
}

// Domain returns the name of the set of keys that are checked together with a key. Keys that share a hash tag, such as
// {a}x and {a}y, lie in one partition and may appear in one command, so their domain is the tag in braces. The keys of
// a family, such as <a>x and <a>y, also form one domain, although they lie in several partitions. Any other key is a
// domain by itself.
func Domain(key []byte) string {
	for _, brackets := range []string{"{}", "<>"} {
		if _, rest, open := bytes.Cut(key, []byte(brackets[:1])); open {
			if name, _, closed := bytes.Cut(rest, []byte(brackets[1:])); closed && len(name) > 0 {
				return brackets[:1] + string(name) + brackets[1:]
			}
		}
	}
	return string(key)
}

// domainOf is the domain of an operation in Porcupine's form.
func domainOf(o porcupine.Operation) string { return domainOfOp(&o.Input.(*call).ops[0]) }

func domainOfOp(op *store.Op) string {
	if op.IsScript() && len(op.ScriptKeys()) == 0 {
		if keys := UsedKeys(*op); len(keys) > 0 {
			return Domain([]byte(keys[0]))
		}
	}
	return Domain(op.Key)
}

// byDomain groups the operations by domain, in the order in which the domains are first used.
func byDomain(history []porcupine.Operation) [][]porcupine.Operation {
	var parts [][]porcupine.Operation
	index := map[string]int{}
	for _, o := range history {
		domain := domainOf(o)
		i, seen := index[domain]
		if !seen {
			i = len(parts)
			index[domain] = i
			parts = append(parts, nil)
		}
		parts[i] = append(parts[i], o)
	}
	return parts
}

// listKeys gives each call on keys with a hash tag or in a family the names of all keys in its domain.
func listKeys(history []porcupine.Operation) {
	for _, part := range byDomain(history) {
		if !strings.ContainsAny(domainOf(part[0]), "{<") {
			continue // the domain has only one key
		}
		var names []string
		for _, o := range part {
			for _, op := range o.Input.(*call).ops {
				names = append(names, cellNames(&op)...)
			}
		}
		slices.Sort(names)
		names = slices.Compact(names)
		for _, o := range part {
			o.Input.(*call).keys = names
		}
	}
}

// writes reports whether the call may change something.
func (c *call) writes() bool { return slices.ContainsFunc(c.ops, store.Op.IsWrite) }

func describe(c *call) string {
	if !c.answered() {
		return fmt.Sprintf("%v: outcome unknown", join(c.ops))
	}
	return fmt.Sprintf("%v: %v", join(c.ops), join(c.results))
}

// join prints operations, or results, in one line.
func join[T fmt.Stringer](all []T) string {
	texts := make([]string, len(all))
	for i, one := range all {
		texts[i] = one.String()
	}
	return strings.Join(texts, ", ")
}
