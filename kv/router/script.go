package router

import "github.com/understudy-kv/understudy/kv/store"

// A call names its scripts by their hashes. It is restarted with their texts only when a store lacks one of them. The
// calls that were behind it in a batch then get their texts too, because a client that generates one script often
// generates many.

// needsScripts reports whether the results of a call say that it has not run for lack of a script.
func (c *Call) needsScripts(results []store.Result) bool {
	return len(results) > 0 && results[0].Code == store.MissingScript && !c.withScripts
}

// scriptTexts returns the texts that travel with c.
func (c *Call) scriptTexts() [][]byte {
	if c.isBatch() {
		return c.batch.scripts.texts
	}
	return store.ScriptTexts(c.Ops, c.withScripts)
}

// scriptBytes returns the size of the texts of a call's scripts, whether or not they are sent along.
func (c *Call) scriptBytes() (bytes int) {
	for i := range c.Ops {
		if s := c.Ops[i].Script; s != nil {
			bytes += s.Len()
		}
	}
	return bytes
}

// attachedTexts are the distinct texts that travel with a batch.
type attachedTexts struct {
	hashes map[string]bool
	texts  [][]byte
	bytes  int
}

// lacks reports whether the text of an operation of c must travel along, and is not attached yet.
func (t *attachedTexts) lacks(c *Call, o *store.Op) bool {
	return o.Script != nil && (c.withScripts || o.Kind == store.EvalReadOnly) && !t.hashes[string(o.ScriptHash())]
}

// hasCapacityFor reports whether the texts of c fit into the batch.
func (t *attachedTexts) hasCapacityFor(c *Call) bool {
	bytes := t.bytes
	for i := range c.Ops {
		if o := &c.Ops[i]; t.lacks(c, o) {
			bytes += o.Script.Len()
		}
	}
	return bytes <= c.actor.config.Scale.Bytes(maxBatchScriptBytes)
}

// add attaches the texts of c.
func (t *attachedTexts) add(c *Call) {
	for i := range c.Ops {
		o := &c.Ops[i]
		if !t.lacks(c, o) {
			continue
		}
		if t.hashes == nil {
			t.hashes = map[string]bool{}
		}
		t.hashes[string(o.ScriptHash())] = true
		t.texts = append(t.texts, store.ScriptTexts(c.Ops[i:i+1], true)...)
		t.bytes += o.Script.Len()
	}
}

// attachedBytes returns how much longer a call is because a store lacked one of its scripts.
func (c *Call) attachedBytes() (bytes int) {
	if c.withScripts {
		for _, text := range c.scriptTexts() {
			bytes += len(text)
		}
	}
	return bytes
}
