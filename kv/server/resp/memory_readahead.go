package resp

import (
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
)

// A client that sends its whole pipeline before it reads makes the server hold either its replies or its commands. The backlog
// holds replies as long as they are shorter than the commands. After that the reader receives commands without parsing them, until
// the client begins to read.
//
// The reader also receives the commands behind a blocked command that way, because it has to notice the end of the stream.

// readAheadBytes is the size of each buffer for such commands.
const readAheadBytes = 64 << 10

// mustReadAhead reports whether the client waits for the reader, and everything else waits for the client.
func (c *conn) mustReadAhead() bool {
	w := &c.replies
	return w.backlog.full.Load() && w.isBlockedFor(c.server.sampleInterval()) && socket.MayHaveInput(c.socket)
}

// readAhead receives into c.unparsed until the client pauses, begins to read or has used up its memory.
func (c *conn) readAhead() {
	w := &c.replies
	reserve := func(bytes int64) bool { return w.tryUnread(bytes, 0, true) }
	for c.isOpen() && w.backlog.full.Load() && w.isBlockedFor(c.server.sampleInterval()) && c.growUnparsed(reserve) {
		c.hasDeadline = true
		_ = c.socket.SetReadDeadline(time.Now().Add(stuckTime)) // if it fails, so does the read
		if n, _ := c.receiveUnparsed(); n == 0 {                // a later read meets the same error
			return
		}
		w.backlog.signal()
	}
}

// growUnparsed extends c.unparsed for receiveUnparsed. It reports false if it cannot reserve the memory.
func (c *conn) growUnparsed(reserve func(bytes int64) bool) bool {
	if n := len(c.unparsed); n > 0 && len(c.unparsed[n-1]) < cap(c.unparsed[n-1]) {
		return true
	}
	size := c.server.sizes.readAheadBytes
	if !reserve(int64(size)) {
		return false
	}
	c.unparsed = append(c.unparsed, make([]byte, 0, size))
	return true
}

// receiveUnparsed reads once into the last buffer of c.unparsed, and releases that buffer if it stays empty.
func (c *conn) receiveUnparsed() (int, error) {
	last := &c.unparsed[len(c.unparsed)-1]
	n, err := c.readSocket((*last)[len(*last):cap(*last)])
	*last = (*last)[:len(*last)+n]
	if len(*last) == 0 {
		*last = nil
		c.unparsed = c.unparsed[:len(c.unparsed)-1]
		c.replies.releaseUnread(int64(c.server.sizes.readAheadBytes))
	}
	return n, err
}

// trySpareUnread takes memory for the commands behind a blocked command, if that leaves enough for another client's
// largest command.
func (w *replyWriter) trySpareUnread(bytes int64) bool {
	if !w.account.try(final, bytes, w.account.pool.usable()*3/4) {
		return false
	}
	w.countUnread(bytes)
	return true
}

// takeUnparsed moves the oldest bytes of c.unparsed to b, and returns their number.
func (c *conn) takeUnparsed(b []byte) int {
	n := copy(b, c.unparsed[0])
	if c.unparsed[0] = c.unparsed[0][n:]; len(c.unparsed[0]) == 0 {
		c.unparsed[0] = nil
		c.unparsed = c.unparsed[1:]
		c.replies.releaseUnread(int64(c.server.sizes.readAheadBytes))
	}
	return n
}

// hasNextCommand reports whether a command that has not been started is known to have arrived, at least in part.
func (c *conn) hasNextCommand() bool {
	return c.parser.UnparsedBytes() > 0 || c.parser.InCommand() || c.hasInput()
}

// hasInput reports whether bytes are known to have arrived that the parser does not have yet.
func (c *conn) hasInput() bool { return len(c.unparsed) > 0 || socket.HasInput(c.socket) }
