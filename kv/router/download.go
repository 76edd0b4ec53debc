package router

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/detour"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/message"
)

// A download is a long response that is fetched in pieces. Its Body holds the pieces that have arrived.
type download struct {
	message.Response
	ownsBody bool // otherwise Body is the sender's memory, which must not be changed
}

// add appends a piece. The pieces from a replica in the same process are adjacent in memory, and are not copied.
func (d *download) add(piece []byte) {
	if !d.ownsBody {
		following := d.Body[len(d.Body):cap(d.Body)]
		if len(piece) > 0 && len(piece) <= len(following) && &following[0] == &piece[0] {
			d.Body = d.Body[:len(d.Body)+len(piece)]
			return
		}
		d.Body, d.ownsBody = append(field.MakeLong(d.Length), d.Body...), true
	}
	d.Body = append(d.Body, piece...)
}

// isFetching reports whether a call is fetching the download that a response announces.
func (a *Actor) isFetching(r *message.Response) bool {
	entry := a.requests.find(r.ID)
	return entry.call != nil && entry.call.download != nil && entry.call.download.Download == r.Download
}

// dropDownload frees the memory of a reply that nobody needs, as after a repeated read. Other long replies would wait until it
// expires. Fetching the last byte ends a download.
func dropDownload(ctx actors.Context, holder detour.Route, r *message.Response) {
	holder.Send(ctx, message.Request{ID: r.ID, Download: r.Download, Offset: max(r.Length-1, 0), PieceBytes: 1})
}

// receivePiece takes the first or a further piece of a reply. It returns the whole response after the last.
func (p *partition) receivePiece(c *Call, r message.Response) (whole message.Response, complete bool) {
	d := c.download
	switch {
	case r.Outcome == message.Done && d == nil && r.Length <= store.MaxLargeReplyBytes:
		d = &download{Response: r}
		d.Body, c.download = r.Body[:0], d
	case d == nil || r.Outcome != message.Piece || r.Download != d.Download || r.Offset != len(d.Body):
		return r, false // late or repeated
	case len(r.Body) == 0: // the node has dropped the reply; a store answers a repeated write from its session
		c.download = nil
		p.retry(c)
		return r, false
	}
	d.add(r.Body)
	if len(d.Body) >= d.Length {
		return d.Response, true
	}
	c.fetches++
	c.advanced()
	p.retry(c)
	return r, false
}
