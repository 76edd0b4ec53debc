package check

import (
	"fmt"
	"slices"
	"strings"
)

// The model knows streams with at most one group, and entries with one field named f. Their IDs are 1-0, 1-1 and so on,
// so an entry is an element with its value and its sequence number. A stream whose IDs come from the clock is only
// appended to, and the model keeps only the last ID that a client received.

const streamKey keyType = "stream"

// A streamState holds the state of a stream apart from its entries.
type streamState struct {
	next     int       // the sequence number of the next entry
	clockID  [2]uint64 // the last known ID from the clock
	hasGroup bool
	unread   int // the first sequence number that the group has not delivered
}

func init() {
	add := func(name string, run func(*evaluation, *cell) words) {
		m := commandModels[name]
		m.kind, m.run = streamKey, func(e *evaluation) words {
			c := e.get(e.key)
			c.elements, c.pending = slices.Clone(c.elements), slices.Clone(c.pending)
			reply := run(e, &c)
			if !c.equal(e.get(e.key)) {
				e.set(e.key, c)
			}
			return reply
		}
		commandModels[name] = m
	}
	add("xadd", (*evaluation).addEntry)
	add("xtrim", (*evaluation).trimEntries)
	add("xdel", (*evaluation).deleteEntries)
	add("xrange", (*evaluation).allEntries)
	add("xread", (*evaluation).readEntries)
	add("xgroup", (*evaluation).changeGroup)
	add("xreadgroup", (*evaluation).readGroup)
	add("xack", (*evaluation).acknowledge)
	add("xautoclaim", (*evaluation).claimEntries)
	add("xpending", (*evaluation).summarizePending)
}

var noGroup = words{"-NOGROUP"}

func streamID(sequence int) string { return fmt.Sprint("1-", sequence) }

func entryWords(entries []element) (w words) {
	for _, one := range entries {
		w = append(w, streamID(one.number), "f", one.name)
	}
	return w
}

// fromSequence returns the elements from a sequence number on.
func fromSequence(all []element, sequence int) []element {
	at, _ := slices.BinarySearchFunc(all, sequence, func(one element, n int) int { return one.number - n })
	return all[at:]
}

// entry returns the entry with a sequence number, or none.
func (c *cell) entry(sequence int) []element {
	if rest := fromSequence(c.elements, sequence); len(rest) > 0 && rest[0].number == sequence {
		return rest[:1]
	}
	return nil
}

func (e *evaluation) allEntries(c *cell) words { return entryWords(c.elements) }

// addEntry is XADD key [MAXLEN n] id f value.
func (e *evaluation) addEntry(c *cell) words {
	c.kind = streamKey
	if e.args[len(e.args)-3] == "*" {
		var id [2]uint64
		if _, err := fmt.Sscanf(strings.Join(e.told, " "), "%d-%d", &id[0], &id[1]); err != nil || slices.Compare(id[:], c.stream.clockID[:]) <= 0 {
			return words{"a greater ID"}
		}
		c.stream.clockID = id
		return e.told
	}
	c.elements = append(c.elements, element{name: e.args[len(e.args)-1], number: c.stream.next})
	c.stream.next++
	if e.args[0] == "MAXLEN" {
		e.trimEntries(c)
	}
	return words{streamID(c.stream.next - 1)}
}

func (e *evaluation) trimEntries(c *cell) words {
	n := max(len(c.elements)-integer(e.args[1]), 0)
	c.elements = c.elements[n:]
	return decimal(n)
}

// removeNamed removes the elements whose IDs are among the arguments, and replies with their number.
func (e *evaluation) removeNamed(all *[]element) words {
	before := len(*all)
	*all = slices.DeleteFunc(*all, func(one element) bool { return slices.Contains(e.args, streamID(one.number)) })
	return decimal(before - len(*all))
}

func (e *evaluation) deleteEntries(c *cell) words { return e.removeNamed(&c.elements) }
func (e *evaluation) acknowledge(c *cell) words   { return e.removeNamed(&c.pending) }

// readEntries is XREAD for one key. With the ID $, it accepts any number of the last entries, because the ID was
// resolved at an earlier moment. The client checks that it has missed none.
func (e *evaluation) readEntries(c *cell) words {
	entries := c.elements[max(len(c.elements)-len(e.told)/3, 0):]
	if sequence, explicit := strings.CutPrefix(e.args[len(e.args)-1], "1-"); explicit {
		entries = fromSequence(c.elements, integer(sequence)+1)
	}
	if len(entries) == 0 {
		return null
	}
	return append(words{e.key}, entryWords(entries)...)
}

// changeGroup is XGROUP CREATE key group 0 MKSTREAM, or XGROUP DESTROY key group.
func (e *evaluation) changeGroup(c *cell) words {
	had := c.stream.hasGroup
	switch creates := len(e.args) > 2; {
	case creates && had:
		return words{"-BUSYGROUP"}
	case creates:
		c.kind, c.stream.hasGroup = streamKey, true
		return words{"OK"}
	case !c.present():
		return words{"-ERR"}
	}
	c.stream.hasGroup, c.stream.unread, c.pending = false, 0, nil
	return decimal(int(number(had)))
}

// readGroup is XREADGROUP GROUP group consumer COUNT n, for one key and the ID > or 0.
func (e *evaluation) readGroup(c *cell) words {
	consumer, count, reply := e.args[1], integer(e.args[3]), words{e.key}
	if !c.stream.hasGroup {
		return noGroup
	}
	if e.args[len(e.args)-1] == "0" {
		for _, p := range c.pending {
			if p.name != consumer || count == 0 {
				continue
			}
			count--
			if c.entry(p.number) == nil {
				reply = append(reply, streamID(p.number), null[0])
			}
			reply = append(reply, entryWords(c.entry(p.number))...)
		}
		return reply
	}
	entries := fromSequence(c.elements, c.stream.unread)
	if entries = entries[:min(count, len(entries))]; len(entries) == 0 {
		return null
	}
	for _, one := range entries {
		c.pending, c.stream.unread = append(c.pending, element{name: consumer, number: one.number}), one.number+1
	}
	return append(reply, entryWords(entries)...)
}

// claimEntries is XAUTOCLAIM key group consumer 0 0 COUNT n.
func (e *evaluation) claimEntries(c *cell) words {
	if !c.stream.hasGroup {
		return noGroup
	}
	n, next := min(integer(e.args[5]), len(c.pending)), "0-0"
	if n < len(c.pending) {
		next = streamID(c.pending[n].number)
	}
	var kept []element
	var claimed, dropped words
	for _, p := range c.pending[:n] {
		if entry := c.entry(p.number); entry == nil {
			dropped = append(dropped, streamID(p.number))
		} else {
			kept, claimed = append(kept, element{name: e.args[1], number: p.number}), append(claimed, entryWords(entry)...)
		}
	}
	c.pending = append(kept, c.pending[n:]...)
	return slices.Concat(words{next}, claimed, dropped)
}

// summarizePending is XPENDING key group.
func (e *evaluation) summarizePending(c *cell) words {
	if !c.stream.hasGroup {
		return noGroup
	}
	if len(c.pending) == 0 {
		return slices.Concat(decimal(0), null, null, null)
	}
	reply := append(decimal(len(c.pending)), streamID(c.pending[0].number), streamID(c.pending[len(c.pending)-1].number))
	var owners []string
	for _, p := range c.pending {
		owners = append(owners, p.name)
	}
	slices.Sort(owners)
	for len(owners) > 0 {
		n, _ := slices.BinarySearch(owners, owners[0]+"\x00")
		reply, owners = append(reply, owners[0], fmt.Sprint(n)), owners[n:]
	}
	return reply
}
