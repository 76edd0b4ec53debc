package resp

import (
	"errors"

	"github.com/understudy-kv/understudy/kv/internal/flushlog"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// A flush is logged when its calls end, and not when its reply is written, because the client may have left by then or
// may have turned replies off. A command that is queued in a transaction has no call of its own, so EXEC logs it.

// watchFlushes makes a request log its flushes. All its calls must have been added.
func (r *request) watchFlushes() {
	r.caller = r.conn.access.user
	r.untilLogged.Store(int32(len(r.calls)))
}

func (r *request) logFlushes() { r.conn.logFlushes(r.caller, &r.call, r.err()) }

// logFlushes logs the flushes of a call that has ended with err. Any goroutine may call it.
func (c *conn) logFlushes(caller *user, call *router.Call, err error) {
	named := false
	for i := range call.Ops {
		named = named || flushlog.NamesFlush(&call.Ops[i])
	}
	if !named && !flushlog.ScriptFlushed(call.Results) {
		return
	}
	sender := flushlog.Sender{Log: c.server.config.Log, Who: []any{"user", caller.stored.Name, "client", c.remoteAddr()}}
	c.info.Lock()
	if c.info.name != "" {
		sender.Who = append(sender.Who, "name", c.info.name)
	}
	c.info.Unlock()
	if errors.Is(err, router.ErrUnknown) {
		sender.Unknown(call.Ops)
	}
	if err != nil {
		return
	}
	sender.Applied(call.Ops, call.Results)
	if c.server.config.Store.Map().Level >= store.AvailabilityLevel {
		return
	}
	for i := range call.Results { // stores do not report the flushes of scripts yet
		if op := &call.Ops[i]; op.IsScript() && call.Results[i].Code == store.OK {
			sender.Suspect(op)
		}
	}
}
