package resp

import (
	"cmp"
	"errors"
	"net"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
	"github.com/understudy-kv/understudy/kv/store"
)

// A long value is one that a store returns only in parts. The replyWriter assembles it if it is no longer than a command, because a
// failure can then be answered with an error. It sends a longer value part by part, and closes the connection after a failure.

var errChanged = errors.New("the value is read in parts because it is large, and it changed during the read")

// isLong reports whether the value that was asked for has to be assembled from parts.
func (r *request) isLong() bool {
	if !r.translation.MayBeLong || r.call.Err != nil {
		return false
	}
	code := r.result().Code
	return code == store.OnlyRanges || code == store.TooLarge
}

// encodeLongValue encodes a long value as it was at one moment, or an error. The encoder must be empty. It reports false if it has
// encoded only a part, and must be called again once that is sent.
func (w *replyWriter) encodeLongValue(r *request) (complete bool) {
	from, to := byteRange(&r.call.Ops[0], r.result().Number)
	at, end := from+w.streamedBytes, to
	if to-from > int64(w.server.memory.Command) {
		end = min(at+w.server.partBytes(), to)
	}
	value, err := w.readLongValue(r, at, end, to-from)
	switch {
	case err != nil && at == from:
		w.encodeLongError(r, err)
		return true
	case err != nil:
		w.server.config.Log.Warn("closing a Redis connection in the middle of a long value", "client", w.socket.RemoteAddr(), "error", err)
		w.queue.abandon()
		return false
	case end < to:
		w.encoder.Buf, w.streamedBytes = value, end-from
		return false
	}
	w.encoder.Buf = append(value, '\r', '\n')
	return true
}

// partBytes returns how much of a long value is read at a time.
func (s *Server) partBytes() int64 {
	return int64(min(cmp.Or(s.config.LongValueBytes, s.sizes.partBytes), s.memory.Command/8))
}

// readLongValue returns a range of the value, after the header of a reply with size bytes unless that was sent already.
func (w *replyWriter) readLongValue(r *request, from, to, size int64) ([]byte, error) {
	w.account.releaseAll(&r.replyMemory)
	partBytes := w.server.partBytes()
	if failure := w.reserveReply(r, to-from); failure != nil {
		return nil, failure
	}
	value := reply.Writer{Buf: make([]byte, 0, to-from+parser.MaxHeaderBytes)}
	if w.streamedBytes == 0 {
		value.Header('$', size)
	}
	for at := from; at < to; at += partBytes {
		part, err := w.readPart(&r.call.Ops[0], at, min(at+partBytes, to))
		if err != nil {
			return nil, err
		}
		if part.Code != store.OK || part.Version != r.result().Version || w.queue.broken.Load() {
			return nil, errChanged
		}
		value.Buf = append(value.Buf, part.Value...)
	}
	return value.Buf, nil
}

// byteRange returns the range that op reads from a value of size bytes.
func byteRange(op *store.Op, size int64) (from, to int64) {
	if op.Kind == store.Get {
		return 0, size
	}
	at := func(position int64) int64 {
		if position < 0 {
			position += size
		}
		return min(max(position, 0), size)
	}
	from, to = at(op.Offset), size
	if op.Until != 0 {
		to = max(from, at(op.Until))
	}
	return from, to
}

// readPart reads one part of the value that an operation names, and waits for it.
func (w *replyWriter) readPart(whole *store.Op, from, to int64) (store.Result, error) {
	done := make(chan struct{})
	call := &router.Call{
		Ops:     []store.Op{{Kind: store.Range, DB: whole.DB, Key: whole.Key, Offset: from, Until: to}},
		Session: w.session,
		Done:    func(*router.Call) { close(done) },
	}
	w.server.config.Store.Submit([]*router.Call{call})
	select {
	case <-done:
	case <-w.queue.abandoned: // the store of a failed node never answers
		return store.Result{}, net.ErrClosed
	}
	if call.Err != nil {
		return store.Result{}, call.Err
	}
	return call.Results[0], nil
}

func (w *replyWriter) encodeLongError(r *request, cause error) {
	if _, ok := errors.AsType[*router.Error](cause); !ok {
		op := &r.call.Ops[0]
		cause = &router.Error{Code: router.Unavailable, Op: op.Kind.String(), Key: string(op.Key), Err: cause}
	}
	w.encoder.Error(r.explain(cause))
}
