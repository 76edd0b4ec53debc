package switches

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// A key stands for a number: the length of a list, or the number in a string. It is zero while the key is missing.
type key struct {
	name string
	kind keyKind
}

type keyKind uint8

const (
	register keyKind = iota
	counter
	list
	keyKinds
)

func (k key) read() driver.Command {
	if k.kind == list {
		return driver.Read("LLEN", k.name)
	}
	return driver.Read("GET", k.name)
}

// numberIn returns the number in a reply, which may be padded with spaces.
func numberIn(r driver.Result) int64 {
	n, _ := strconv.ParseInt(strings.TrimSpace(string(r.Text)), 10, 64)
	return n
}

// blockTime is the timeout of blocking pops.
const blockTime = 300 * time.Millisecond

// A writer changes keys that no other client uses. After it has abandoned a write, it gets one more answer about a key,
// and then leaves all its keys alone, so that any later change comes from an abandoned command.
type writer struct {
	*connection
	history *history
	// generation is part of the names of the current keys.
	generation int
	// values are what the current keys hold if each operation has run once.
	values map[key]int64
	// serial is the newest value of any register.
	serial int64
}

// An operation is a group of commands that a library repeats as a whole.
type operation struct {
	way      driver.Way
	commands []driver.Command
	keys     []key
}

func (h *history) write(c *connection) {
	w := &writer{connection: c, history: h, values: map[key]int64{}}
	for w.rest() {
		if h.readsFirst && !w.hasSettledMaster() {
			continue
		}
		o := w.drawOperation()
		var ok bool
		if w.Conditions.Planned || (!h.readsFirst && w.Rand.IntN(3) == 0) {
			_, ok = w.repeat(o.way, o.commands...)
		} else { // the application gets an error, and continues with another command
			_, ok = w.try(o.way, o.commands...)
		}
		if ok {
			h.answered++
		}
		switch {
		case len(w.abandoned) == 0:
			continue
		case w.Conditions.Planned && ok:
			w.expectOneRun(o)
		default:
			w.useOnceMore(driver.Pick(w.Rand, o.keys))
		}
		w.generation++
		w.abandoned = nil
		clear(w.values)
	}
}

// hasSettledMaster connects, and reports whether the master has had its role for so long that its predecessor is probably back.
func (w *writer) hasSettledMaster() bool {
	const settleTime = 2500 * time.Millisecond
	if !w.open() {
		return false
	}
	h := w.history
	if w.master.replaces(h.newest) {
		h.newest, h.newestSince = w.master, w.Now()
	}
	return w.Now() > h.newestSince+settleTime
}

// drawOperation returns a write to one key, or to two keys that may be in different partitions.
func (w *writer) drawOperation() operation {
	o := operation{way: w.DrawWay()}
	if w.Rand.IntN(4) == 0 {
		o.way = driver.Plain
	}
	kind := keyKind(w.Rand.IntN(int(keyKinds)))
	for _, i := range w.Rand.Perm(2)[:1+w.Rand.IntN(2)] {
		o.keys = append(o.keys, key{fmt.Sprintf("%s:%d:%d:%d", w.Name, w.generation, kind, i), kind})
	}
	if o.way == driver.Plain && len(o.keys) == 2 && kind != counter {
		o.commands = append(o.commands, w.changeBoth(o.keys[0], o.keys[1]))
		return o
	}
	if o.way == driver.Plain { // a library repeats such commands one by one
		o.keys = o.keys[:1]
	}
	for _, k := range o.keys {
		o.commands = append(o.commands, w.change(k, o.way == driver.Plain))
	}
	return o
}

// change returns a random write to a key, and records its effect.
func (w *writer) change(k key, mayBlock bool) driver.Command {
	if k.kind != list || w.Rand.IntN(5) < 2 {
		return w.raise(k)
	}
	w.values[k] = max(w.values[k]-1, 0)
	if mayBlock && w.Rand.IntN(4) > 0 {
		return driver.Write("BRPOP", k.name, blockTime.Seconds()).Blocking(blockTime)
	}
	return driver.Write("RPOP", k.name)
}

// raise returns a write that increases the value of a key, and records its effect.
func (w *writer) raise(k key) driver.Command {
	switch k.kind {
	case counter:
		w.values[k]++
		return driver.Write("INCR", k.name)
	case list:
		w.values[k]++
		return driver.Write("LPUSH", k.name, "job")
	}
	w.serial++
	w.values[k] = w.serial
	value := fmt.Sprint(w.serial)
	if w.DrawWay() == driver.Large {
		value += strings.Repeat(" ", w.Conditions.LargeBytes)
	}
	return driver.Write("SET", k.name, value)
}

// changeBoth returns one command that writes to two registers or two lists, and records its effect.
func (w *writer) changeBoth(a, b key) driver.Command {
	if a.kind == register {
		w.serial++
		w.values[a], w.values[b] = w.serial, w.serial
		return driver.Write("MSET", a.name, w.serial, b.name, w.serial)
	}
	if w.values[a] > 0 {
		w.values[a]--
		w.values[b]++
	}
	if w.Rand.IntN(2) == 0 {
		return driver.Write("BRPOPLPUSH", a.name, b.name, blockTime.Seconds()).Blocking(blockTime)
	}
	return driver.Write("RPOPLPUSH", a.name, b.name)
}

// expectOneRun requires that an operation has run once, although it was repeated.
func (w *writer) expectOneRun(o operation) {
	reason := fmt.Sprintf("%s, and repeated it at %s", w.describeAbandoned(), w.ConnectedTo)
	for _, k := range o.keys {
		w.history.expect(expectation{key: k, value: w.values[k], rule: PlannedWorkHarmless, reason: reason})
	}
}

// useOnceMore reads or writes a key after an abandoned write.
func (w *writer) useOnceMore(k key) {
	command := k.read()
	if !w.history.readsFirst && w.Rand.IntN(2) == 0 {
		command = w.raise(k)
	}
	r, ok := w.repeat(driver.Pick(w.Rand, []driver.Way{driver.Plain, driver.Plain, driver.Transaction, driver.Scripted}), command)
	if ok {
		w.expectUnchanged(k, command, r)
	}
}

// expectUnchanged requires that a key keeps the value that an answer implies, if all abandoned writes went to earlier masters.
func (w *writer) expectUnchanged(k key, command driver.Command, r driver.Result) {
	mayStillRun := func(a attempt) bool { return !w.master.replaces(a.master) }
	if slices.ContainsFunc(w.abandoned, mayStillRun) {
		return
	}
	value := numberIn(r)
	if command.Name() == "SET" {
		value = w.serial
	}
	reason := fmt.Sprintf("%s, and the new master %s answered %s at %v", w.describeAbandoned(), w.ConnectedTo, command, r.Ended)
	isLate := slices.ContainsFunc(w.abandoned, func(a attempt) bool { return a.isLate })
	w.history.expect(expectation{key: k, value: value, rule: FormerMastersFenced, reason: reason, isLate: isLate})
}

func (w *writer) describeAbandoned() string {
	var texts []string
	for _, a := range w.abandoned {
		texts = append(texts, fmt.Sprintf("%s (%s, at %s from %v to %v)", a.command, a.way, a.master.address, a.From, a.To))
	}
	return fmt.Sprintf("a %s client abandoned %s", w.library.style, strings.Join(texts, " and "))
}
