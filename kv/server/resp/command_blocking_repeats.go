package resp

import (
	"bytes"
	"slices"

	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
)

// Copies of a blocking command that directly follow it in a pipeline may run with it: see [router.Call.Repeats]. They stay
// unparsed until the store has reported how many of them have run.

// offerRepeats counts the copies that follow a blocking command.
func (c *conn) offerRepeats(b *blockedCall) {
	var scratch [parser.MaxPeekedArgs][]byte
	for offset := 0; b.Repeats < c.server.sizes.maxRepeats; {
		next, end := c.admitAhead(offset, scratch[:])
		if end == 0 || !slices.EqualFunc(next.args, b.args, bytes.Equal) {
			return
		}
		b.Repeats++
		b.repeatBytes, offset = end-offset, end
	}
}

// skipRepeats consumes the copies that were answered with a blocking command.
func (c *conn) skipRepeats(b *blockedCall) {
	for range b.Repeated {
		c.showToMonitors(b.command, b.args)
		c.parser.Skip(b.repeatBytes)
		c.server.commands.Add(1)
	}
}

// encodeRepeats encodes the replies of a blocking command and its copies, except for the last. The request then stands
// for that command.
func (w *replyWriter) encodeRepeats(r *request) {
	b := r.blocked
	for range b.Repeated {
		w.server.stats.countCalls(r.spec, 1, r.took())
		w.encodeEarlierReply(r)
		if b.Err == nil {
			b.Results = b.Results[1:]
		}
	}
}
