package redis

import "cmp"

// An Access says what a command does with a key. It determines the permissions that a user needs for the key, and the key's
// flags in COMMAND GETKEYSANDFLAGS. It is Inspects, Reads, one kind of change, or Reads together with one kind of change.
type Access uint8

// The kinds of access. Those after Reads are changes, which need the permission to write.
const (
	// Inspects reveals only that the key exists, or its type or size, as HLEN does. Any permission for the key suffices.
	Inspects Access = 1 << iota
	// Reads returns or copies data, as HGET does. It needs the permission to read.
	Reads
	// Inserts adds data and leaves the existing data unchanged, as LPUSH does.
	Inserts
	// Updates may change existing data or a TTL, as HSET does.
	Updates
	// Deletes removes data from the value, as HDEL does.
	Deletes
	// CreatesKey writes a whole value only if the key is absent, as SETNX does.
	CreatesKey
	// ReplacesKey writes a whole value, whatever the key held before, as SET does.
	ReplacesKey
	// DeletesKey removes the key, whatever it holds, as DEL does.
	DeletesKey
)

// Change returns the kind of change in a, or zero if there is none.
func (a Access) Change() Access { return a &^ (Inspects | Reads) }

// AccessTo returns what the command does with its first key and with its other keys. The arguments must fit its arity.
func (c *Command) AccessTo(args [][]byte) (first, others Access) {
	first = c.Access
	if c.accessWith != nil {
		first = cmp.Or(c.accessWith(args), first)
	}
	return first, cmp.Or(c.OtherAccess, first)
}

// isValid reports whether a is one of the combinations that [Access] allows.
func (a Access) isValid() bool {
	change := a.Change()
	return a == Inspects || (a != 0 && a&Inspects == 0 && change&(change-1) == 0)
}
