package router

import "github.com/understudy-kv/understudy/kv"

// A call names its scripts by their hashes. Only when a store answers that it lacks a text is the call sent again with
// the texts. That answer is the final outcome of its serial, so the call takes a new one.

// attachScripts reports whether the results of a call say that it has not run for lack of a script. From then on the
// call carries its texts.
func (c *Call) attachScripts(results []kv.Result) bool {
	if len(results) == 0 || results[0].Code != kv.MissingScript || c.withScripts || c.batch != nil {
		return false
	}
	c.actor.note(markScriptAttached)
	c.withScripts = true
	return true
}

// repeatWithScripts sends a call again that lacked a script. It keeps its place in its stream.
func (p *partition) repeatWithScripts(c *Call) {
	if c.session != nil {
		c.session.end(c.serial)
	}
	c.session, c.serial = nil, 0
	p.repeatAsLarge(c)
}

// scriptTexts returns the texts that travel with c.
func (c *Call) scriptTexts() [][]byte { return kv.ScriptTexts(c.Ops, c.withScripts) }

// attachedBytes returns how much longer a call is because a store lacked one of its scripts.
func (c *Call) attachedBytes() (bytes int) {
	if c.withScripts {
		for _, text := range c.scriptTexts() {
			bytes += len(text)
		}
	}
	return bytes
}
