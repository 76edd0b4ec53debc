package redis

// These functions evaluate typed commands that have very many keys.

func del(c *call) {
	deleted := 0
	for _, key := range c.args[1:] {
		if c.lookup(key).Present {
			c.charge(updateSteps)
			c.keys.Delete(key)
			c.notify("del", key)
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
