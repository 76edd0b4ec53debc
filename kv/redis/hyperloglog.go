package redis

import (
	"github.com/understudy-kv/understudy/kv/internal/category"
	"github.com/understudy-kv/understudy/kv/internal/hyperloglog"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

var hyperLogLogCommands = []*Command{
	{Name: "pfadd", Level: level.Application, Group: "hyperloglog", Arity: -2, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Inserts, run: pfadd,
		Usage: "key [element ...]", Summary: "Adds elements to a HyperLogLog. Returns 1 if that changed it."},
	{Name: "pfcount", Level: level.Application, Group: "hyperloglog", Arity: -2, Flags: ReadOnly,
		Keys: allKeys, Access: Reads, run: pfcount,
		Usage: "key [key ...]", Summary: "Estimates the number of distinct elements in the union of HyperLogLogs."},
	{Name: "pfmerge", Level: level.Application, Group: "hyperloglog", Arity: -2, Flags: Write | DenyOOM,
		Keys: allKeys, Access: Reads | Inserts, OtherAccess: Reads, run: pfmerge,
		Usage: "destkey [source ...]", Summary: "Adds the elements of HyperLogLogs to another one."},
	{Name: "pfdebug", Level: level.Application, Group: "hyperloglog", Arity: 3, Flags: Write | DenyOOM,
		Keys: subcommandKey, Access: Reads, Categories: category.HyperLogLog | category.Admin | category.Dangerous,
		run:   pfdebug,
		Usage: "<ENCODING | GETREG | TODENSE> key", Summary: "Returns the encoding or the registers of a HyperLogLog, or makes it dense."},
}

// The cost of work on a HyperLogLog, in steps.
const (
	sketchSteps        = 256  // to clear a sketch, and to pass over its empty registers
	estimateSteps      = 1024 // to count all registers
	sketchBytesPerStep = 8    // to decode or encode
)

// findSketch returns the encoded HyperLogLog at key, or nil. It must not be changed.
func (c *call) findSketch(key []byte) []byte {
	c.chargeLookup(len(key))
	v := c.findString(key)
	if !v.Present {
		return nil
	}
	encoded := c.keys.Bytes(key, 0, min(v.Length, hyperloglog.MaxBytes))
	c.require(hyperloglog.HasHeader(encoded, v.Length), notHyperLogLog)
	c.require(v.Length <= hyperloglog.MaxBytes, corruptHyperLogLog)
	return encoded
}

// mergeSketch adds a result of findSketch to s.
func (c *call) mergeSketch(s *hyperloglog.Sketch, encoded []byte) {
	c.charge(len(encoded) / sketchBytesPerStep)
	c.require(encoded == nil || s.Merge(encoded), corruptHyperLogLog)
}

func (c *call) storeSketch(key, encoded []byte) {
	c.chargeUpdate(len(encoded))
	c.keys.SetString(key, encoded)
}

func pfadd(c *call) {
	encoded := c.findSketch(c.args[1])
	changed := encoded == nil
	addAll := func(add func(element []byte) bool) bool {
		for _, element := range c.args[2:] {
			c.charge(filterSteps + len(element)/bytesPerStep)
			changed = add(element) || changed
		}
		return changed
	}
	if encoded != nil && hyperloglog.IsDense(encoded) {
		if d := (hyperloglog.Dense{Encoded: encoded}); addAll(d.Add) {
			c.storeSketch(c.args[1], d.Encoded)
		}
	} else {
		var s hyperloglog.Sketch
		c.charge(sketchSteps)
		c.mergeSketch(&s, encoded)
		if addAll(s.Add) {
			c.storeSketch(c.args[1], s.Encode())
		}
	}
	if changed {
		c.notify("pfadd", c.args[1])
	}
	c.out.Boolean(changed)
}

// pfcount is a read, so unlike Redis it does not cache the estimate in the value.
func pfcount(c *call) {
	var union hyperloglog.Sketch
	for _, key := range c.args[1:] {
		encoded := c.findSketch(key)
		if len(c.args) == 2 && encoded != nil {
			if estimate, valid := hyperloglog.CachedEstimate(encoded); valid {
				c.out.Integer(estimate)
				return
			}
		}
		c.mergeSketch(&union, encoded)
	}
	c.charge(estimateSteps)
	c.out.Integer(union.Estimate())
}

func pfmerge(c *call) {
	var union hyperloglog.Sketch
	for _, key := range c.args[1:] {
		c.mergeSketch(&union, c.findSketch(key))
	}
	c.charge(estimateSteps)
	c.storeSketch(c.args[1], union.Encode())
	c.notify("pfadd", c.args[1])
	c.out.OK()
}

func pfdebug(c *call) {
	var s hyperloglog.Sketch
	encoded := c.findSketch(c.args[2])
	c.require(encoded != nil, noSuchSketch)
	c.charge(estimateSteps)
	c.mergeSketch(&s, encoded)
	switch subcommand, dense := c.args[1], hyperloglog.IsDense(encoded); {
	case EqualFold(subcommand, "encoding") && dense:
		c.out.Status("dense")
	case EqualFold(subcommand, "encoding"):
		c.out.Status("sparse")
	case EqualFold(subcommand, "getreg"):
		c.out.Array(len(s.Ranks()))
		for _, rank := range s.Ranks() {
			c.charge(1)
			c.out.Count(int(rank))
		}
	case EqualFold(subcommand, "todense"):
		s.MakeDense()
		if !dense {
			c.storeSketch(c.args[2], s.Encode())
		}
		c.out.Boolean(!dense)
	default:
		c.failWith(unknownSketchCommand, cString(subcommand[:min(len(subcommand), maxQuotedBytes)]))
	}
}
