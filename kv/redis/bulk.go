package redis

// These commands are typed operations of the store, one for each key. With very many keys they are evaluated
// here instead, which takes a tenth of the memory.
var bulkCommands = []*Command{
	{Name: "del", Arity: -2, Flags: Write | Large, Keys: allKeys, run: del},
	{Name: "exists", Arity: -2, Flags: ReadOnly | Large, Keys: allKeys, run: exists},
	{Name: "mget", Arity: -2, Flags: ReadOnly | Large, Keys: allKeys, run: mget},
}

func del(c *call) {
	deleted := 0
	for _, key := range c.args[1:] {
		if c.lookup(key).Present {
			c.charge(updateSteps)
			c.keys.Delete(key)
			deleted++
		}
	}
	c.out.Count(deleted)
}

func exists(c *call) {
	present := 0
	for _, key := range c.args[1:] {
		if c.lookup(key).Present {
			present++
		}
	}
	c.out.Count(present)
}

func mget(c *call) {
	c.out.Array(len(c.args) - 1)
	for _, key := range c.args[1:] {
		if v := c.lookup(key); v.Present && v.Collection == nil {
			c.replyString(key, v.Length)
		} else {
			c.out.Null()
		}
	}
}
