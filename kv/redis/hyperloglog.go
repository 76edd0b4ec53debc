package redis

import (
	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/internal/data/hyperloglog"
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
	sketchSteps         = 256  // to clear a sketch, and to pass over its empty registers
	estimateSteps       = 1024 // to count all registers
	sketchBytesPerStep  = 8    // to decode or encode
	countedBytesPerStep = 16   // to count the registers of one sketch without decoding it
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
	if c.addToSparse(encoded) {
		return
	}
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

// addToSparse runs a PFADD of a few elements without decoding the whole sketch, and reports whether it could. Its feature level
// is needed because it keeps the runs that Redis has written, which a full encoding would merge.
func (c *call) addToSparse(encoded []byte) bool {
	const fewElements = 4
	elements, changed := c.args[2:], false
	isSparse := encoded != nil && !hyperloglog.IsDense(encoded)
	if !isSparse || c.env.Level < level.Pacing || len(elements) == 0 || len(elements) > fewElements {
		return false
	}
	for _, element := range elements {
		c.charge(lookupSteps + len(encoded)/sketchBytesPerStep + len(element)/bytesPerStep)
		next, ok := hyperloglog.AddSparse(encoded, element)
		if !ok {
			return false
		}
		if next != nil {
			encoded, changed = next, true
		}
	}
	if changed {
		c.storeSketch(c.args[1], encoded)
		c.notify("pfadd", c.args[1])
	}
	c.out.Boolean(changed)
	return true
}

// pfcount is a read, so unlike Redis it does not cache the estimate in the value.
func pfcount(c *call) {
	if len(c.args) == 2 {
		c.out.Integer(c.estimateOne(c.args[1]))
	} else {
		c.out.Integer(c.estimateUnion(c.args[1:]))
	}
}

func (c *call) estimateUnion(keys [][]byte) int64 {
	var union hyperloglog.Sketch
	for _, key := range keys {
		c.mergeSketch(&union, c.findSketch(key))
	}
	c.charge(estimateSteps)
	return union.Estimate()
}

func (c *call) estimateOne(key []byte) (estimate int64) {
	if encoded := c.findSketch(key); encoded != nil {
		if stored, valid := hyperloglog.CachedEstimate(encoded); valid {
			return stored
		}
		c.charge(len(encoded) / c.revised(sketchBytesPerStep, countedBytesPerStep))
		estimate = c.remember(key, len(encoded), func() int64 {
			computed, valid := hyperloglog.Estimate(encoded)
			c.require(valid, corruptHyperLogLog)
			return computed
		})
	}
	c.charge(c.revised(estimateSteps, lookupSteps))
	return estimate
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
