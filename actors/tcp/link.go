package tcp

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/socket"
)

// A link is a connection that has completed its handshake.
type link struct {
	conn  net.Conn
	peer  Identity
	class class
	queue *queue // the outgoing messages; nil if the link only receives
	proof *proof // the other side's proof of the secret; may be nil
	guest *guest // nil unless the other side has logged in as a user

	writing       sync.Mutex
	batch         batch  // messages taken from the queue
	frame         []byte // the unwritten part of the current frame
	frameMessages int

	once sync.Once
	done chan struct{} // closed by close
}

func newLink(conn net.Conn, peer Identity, c class, q *queue) *link {
	return &link{conn: socket.Wrap(conn), peer: peer, class: c, queue: q, done: make(chan struct{})}
}

// close may be called by any goroutine and more than once.
func (l *link) close() {
	l.once.Do(func() {
		close(l.done)
		l.conn.Close() // its error does not matter: messages may be lost
	})
}

// write runs until the link closes, and sends the messages that [Transport.Flush] could not send without blocking.
func (t *Transport) write(l *link) {
	l.queue.link.Store(l)
	for open := true; open; {
		l.writing.Lock()
		open = t.writeQueued(l, true)
		l.writing.Unlock()
		if open {
			select {
			case <-l.queue.wake:
			case <-l.done:
				open = false
			}
		}
	}
	l.queue.link.Store(nil)
	l.close()
	l.writing.Lock() // never unlocked, so that nothing writes to the closed link
	t.drop(l.frameMessages + l.batch.count())
	l.queue.lost.Add(int64(len(l.frame) + l.batch.bytes()))
}

// flush writes as much of q as its connection accepts without blocking, and leaves the rest to the link's goroutine.
func (t *Transport) flush(q *queue) {
	sent := false
	if l := q.link.Load(); l != nil && l.writing.TryLock() {
		sent = t.writeQueued(l, false)
		l.writing.Unlock()
	}
	if !sent {
		q.signal()
	}
}

// writeQueued writes queued messages, and reports whether it emptied the queue. Unless wait is true, it stops when a
// write would block. Messages that are queued together go out in one write, up to the size of a frame. The caller holds
// l.writing.
func (t *Transport) writeQueued(l *link, wait bool) bool {
	for len(l.frame) > 0 || l.nextFrame() {
		t.wrote(l, len(l.frame)-len(socket.TryWrite(l.conn, l.frame)))
		if len(l.frame) > 0 && !(wait && t.writeRest(l)) {
			return false
		}
		t.counters.sent.Add(uint64(l.frameMessages))
		t.counters.writes.Add(1)
		l.frame, l.frameMessages = nil, 0
	}
	return true
}

// wrote removes the bytes that the connection has accepted from the current frame.
func (t *Transport) wrote(l *link, bytes int) {
	l.frame = l.frame[bytes:]
	l.queue.written.Add(int64(bytes))
	t.counters.sentBytes.Add(uint64(bytes))
}

// nextFrame takes the next frame from the queue, and reports whether there is one. A closed link leaves the queued
// messages for the next link.
func (l *link) nextFrame() bool {
	if l.batch.count() == 0 {
		select {
		case <-l.done:
			return false
		default:
			l.batch = l.queue.exchange(l.batch)
		}
	}
	before := l.batch.count()
	l.frame = l.batch.next()
	l.frameMessages = before - l.batch.count()
	if l.frame == nil {
		return false
	}
	l.queue.written.Add(-headerBytes) // the meter counts only messages
	return true
}

// writeRest blocks until the frame is written, and closes the link if that fails. Each part of a long frame has its own
// deadline, so that a slow link does not time out.
func (t *Transport) writeRest(l *link) bool {
	for len(l.frame) > 0 {
		part := l.frame[:min(len(l.frame), frameBytes+headerBytes)]
		err := l.conn.SetWriteDeadline(time.Now().Add(t.limits.WriteTime))
		if err == nil {
			_, err = l.conn.Write(part)
		}
		if err != nil {
			t.warnStuck(l, err)
			l.close()
			return false
		}
		t.wrote(l, len(part))
	}
	return true
}

// warnStuck logs a write timeout, which means that the other node has stopped reading. A node that has closed its
// connection causes failed dials, but nothing else would reveal this condition.
func (t *Transport) warnStuck(l *link, err error) {
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		t.warnings.warn("stuck "+l.peer.Node.String(), "connection closed: the other side has stopped reading",
			"peer", describe(l.peer), "class", l.class.String(), "address", l.conn.RemoteAddr().String(),
			"after", t.limits.WriteTime)
	}
}

// read delivers incoming messages until the link closes.
func (t *Transport) read(l *link) {
	defer l.close()
	r := reader{buf: make([]byte, min(t.keptBytes(l.peer.Node), readBytes))}
	deliver := func() { t.deliver(l, &r) }
	var codec decoder = t.config.Codec
	if l.guest != nil {
		codec, r.isUntrusted = l.guest, true
	}
	reserved := 0 // for the frame at the start of the buffer
	defer func() { t.releaseFrame(reserved) }()
	for {
		if reserved == 0 {
			reserved = t.reserveFrame(l, r.need)
		}
		n, err := l.conn.Read(r.space())
		t.counters.receivedBytes.Add(uint64(n))
		if broken := r.filled(n, codec); broken != nil {
			err = broken
		}
		if len(r.arrived) > 0 {
			if l.guest == nil {
				t.config.Visit(deliver)
			} else {
				t.deliverFromGuest(l, &r, deliver)
			}
			t.releaseFrame(reserved)
			reserved = 0
			if l.peer.Node.IsClient() {
				r.shrink(t.keptBytes(l.peer.Node))
			}
		}
		if errors.Is(err, errFrame) {
			t.counters.broken.Add(1)
			t.warnings.warn("broken "+l.peer.Node.String(), "connection closed: received data that cannot be decoded",
				"peer", describe(l.peer), "address", l.conn.RemoteAddr().String(), "error", err)
		}
		if err != nil {
			return
		}
	}
}

// deliverFromGuest calls deliver, and lets the guest slow its client down.
func (t *Transport) deliverFromGuest(l *link, r *reader, deliver func()) {
	if r.decodedBytes > readBytes { // checking so much takes long, and no actor runs at the start of a visit
		deliver()
	} else {
		t.config.Visit(deliver)
	}
	l.guest.Pace(r.decodedBytes)
	r.decodedBytes = 0
}

// deliver delivers all messages of one read together, so that an actor can batch them.
func (t *Transport) deliver(l *link, r *reader) {
	deliver := t.config.Deliver
	if l.guest != nil {
		deliver = l.guest.Deliver
	}
	for i := range r.arrived {
		a := &r.arrived[i]
		deliver(
			actors.Ref{Node: l.peer.Node, Name: a.from},
			actors.Ref{Node: t.config.Node, Name: a.to},
			a.message)
	}
	t.counters.received.Add(uint64(len(r.arrived)))
	clear(r.arrived)
	r.arrived = r.arrived[:0]
}

// A reader decodes the messages that arrive on a connection. It reuses its buffer, and copies
// messages out of it.
type reader struct {
	buf     []byte
	begin   int // offset of the first byte that has not been decoded
	end     int // offset after the last byte that has been read
	need    int // the size of the incomplete frame, or 0 if that is unknown
	arrived []arrival
	names   map[string]string // interned actor names, so that each is allocated once

	isUntrusted  bool
	decodedBytes int // counted only if isUntrusted
}

type decoder interface {
	Decode(b []byte) (actors.Message, error)
}

type arrival struct {
	to, from string
	message  actors.Message
}

// space returns the free part of the buffer, which is never empty.
func (r *reader) space() []byte { return r.buf[r.end:] }

// shrink replaces a buffer that is longer than size, if what it holds leaves free space in the shorter buffer.
func (r *reader) shrink(size int) {
	if len(r.buf) > size && r.end < size {
		r.buf = append(make([]byte, 0, size), r.buf[:r.end]...)[:size]
	}
}

// filled records that n bytes were read into the buffer, and decodes all complete frames into r.arrived. Messages that
// precede an error are kept.
func (r *reader) filled(n int, c decoder) error {
	r.end += n
	for {
		body, rest, need, err := cutFrame(r.buf[r.begin:r.end])
		if err != nil {
			return err
		}
		if body == nil {
			r.need = need
			r.growFor(need)
			return nil
		}
		if err := r.decode(body, c); err != nil {
			return err
		}
		r.begin = r.end - len(rest)
	}
}

func (r *reader) decode(body []byte, c decoder) error {
	if r.isUntrusted {
		r.decodedBytes += len(body)
	}
	for len(body) > 0 {
		p, rest, err := cutPacket(body)
		if err != nil {
			return err
		}
		if r.isUntrusted && len(rest) > frameBytes { // short messages take many times their length when they are decoded
			return fmt.Errorf("%w: a frame of several messages exceeds %d bytes", errFrame, frameBytes)
		}
		m, err := c.Decode(append([]byte(nil), p.message...))
		if err != nil {
			return fmt.Errorf("%w: message from %q to %q: %w", errFrame, p.from, p.to, err)
		}
		r.arrived = append(r.arrived, arrival{to: r.name(p.to), from: r.name(p.from), message: m})
		body = rest
	}
	return nil
}

func (r *reader) name(b []byte) string {
	if s, ok := r.names[string(b)]; ok {
		return s
	}
	if r.names == nil || len(r.names) >= keepNames {
		r.names = make(map[string]string)
	}
	s := string(b)
	r.names[s] = s
	return s
}

// growFor provides capacity for the rest of a frame whose total size is need. The buffer grows only as data arrives, because
// the declared length is not trusted.
func (r *reader) growFor(need int) {
	waiting := r.buf[r.begin:r.end]
	switch {
	case len(waiting) == 0 && len(r.buf) > keepBytes+readBytes: // a full batch of entries is a little longer than keepBytes
		r.buf = make([]byte, readBytes)
	case len(waiting) == len(r.buf):
		r.buf = make([]byte, min(need, 2*len(r.buf)))
		copy(r.buf, waiting)
	case r.begin > 0:
		copy(r.buf, waiting)
	}
	r.begin, r.end = 0, len(waiting)
}
