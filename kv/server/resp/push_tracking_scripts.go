package resp

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
)

// As in Redis, a script tracks the keys of the read-only commands that it calls, whether or not it has declared them.
// Those keys come with its result, so they are registered late: after a mark that precedes the script, and before its
// reply is sent. Below [store.CorrectionLevel] stores do not list the keys, and the declared keys are used instead.

// A scriptMark is the mark of one script. It is set before the script is submitted.
type scriptMark struct {
	mark  pubsub.Mark
	taken bool
}

// trackScript makes the reply to a script register the keys that the script has read.
func (c *conn) trackScript(r *request) {
	if len(r.call.Ops) != 1 || !r.call.Ops[0].IsScript() {
		return
	}
	since, render := new(scriptMark), r.render
	if c.tx != nil {
		c.tx.marks = append(c.tx.marks, since)
	} else {
		c.tracking.unmarked = append(c.tracking.unmarked, since)
	}
	r.call.Ops[0].ListReads = c.server.config.Store.Map().Level >= store.CorrectionLevel
	r.render = func(w *reply.Writer, r *request) {
		c.registerReads(&r.call.Ops[0], r.result(), since)
		render(w, r)
	}
}

// takeMark is called before calls are submitted.
func (c *conn) takeMark() {
	scripts := c.tracking.unmarked
	if len(scripts) == 0 {
		return
	}
	c.tracking.unmarked = nil
	marks := make(chan pubsub.Mark, 1)
	err := c.awaitHub(func(done func(error)) {
		c.hub.Mark(func(mark pubsub.Mark, err error) {
			marks <- mark
			done(err)
		})
	})
	if err != nil {
		return
	}
	taken := scriptMark{<-marks, true}
	for _, m := range scripts {
		*m = taken
	}
}

// registerReads tracks the keys of a script that has run, or invalidates them if that is not possible. It is called by
// the goroutine that encodes.
func (c *conn) registerReads(script *store.Op, result *store.Result, since *scriptMark) {
	keys, complete := result.ListedReads()
	if !script.ListReads {
		keys = slices.Collect(script.Keys())
	}
	switch {
	case !complete:
		c.invalidate(nil)
	case len(keys) == 0:
	case since.taken:
		c.hub.TrackSince(since.mark, copyTexts(keys))
	default:
		c.invalidate(keyBytes(copyTexts(keys)))
	}
}
