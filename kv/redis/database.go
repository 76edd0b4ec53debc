package redis

import (
	"math"

	"github.com/understudy-kv/understudy/kv/internal/level"
)

// DatabaseCount is the number of databases.
const DatabaseCount = 16

// Databases lets a command access databases other than the one that its [Keyspace] shows.
type Databases interface {
	// Selected returns the database of the Keyspace.
	Selected() uint8
	// LookupIn is [Keyspace.Lookup] in any database.
	LookupIn(db uint8, key []byte) Value
	// CopyTo is [Keyspace.Copy] to a key in any database.
	CopyTo(from []byte, db uint8, to []byte)
}

var databaseCommands = []*Command{
	{Name: "move", Level: level.Application, Group: "generic", Arity: 3, Flags: Write | Fast,
		Keys: oneKey, Access: Reads | Updates, run: move,
		Usage: "key db", Summary: "Moves a key to another database, unless it exists there."},
}

// ParseDatabase returns the database that an argument of SELECT names, or the error reply.
func ParseDatabase(arg []byte) (db uint8, problem string) {
	switch n, ok := ParseInt(arg); {
	case !ok:
		return 0, NotAnInteger
	case n < math.MinInt32 || n > math.MaxInt32:
		return 0, withDetail(notBetween, "-2147483648 and 2147483647")
	case n < 0 || n >= DatabaseCount:
		return 0, badDatabase
	default:
		return uint8(n), ""
	}
}

// database parses a database number. If [Env.Databases] is nil, only 0 is valid.
func (c *call) database(arg []byte) uint8 {
	n := c.between(arg, math.MinInt32, math.MaxInt32)
	c.require(n == 0 || (n > 0 && n < DatabaseCount && c.env.Databases != nil), badDatabase)
	return uint8(n)
}

// selected returns the database that the command runs in.
func (c *call) selected() uint8 {
	if c.env.Databases == nil {
		return 0
	}
	return c.env.Databases.Selected()
}

// lookupIn is lookup in any database.
func (c *call) lookupIn(db uint8, key []byte) Value {
	if db == c.selected() {
		return c.lookup(key)
	}
	c.chargeLookup(len(key))
	return c.env.Databases.LookupIn(db, key)
}

func move(c *call) {
	key, db := c.args[1], c.database(c.args[2])
	c.require(db != c.selected(), sameObject)
	moved := c.copyValue(db, key, false)
	if moved {
		c.keys.Delete(key)
		c.notify("move_from", key)
		c.notifyIn(db, "move_to", key)
	}
	c.out.Boolean(moved)
}
