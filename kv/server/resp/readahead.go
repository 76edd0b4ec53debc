package resp

import (
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
)

// A client that sends its whole pipeline before it reads makes the server hold either its replies or its commands. The backlog
// holds replies as long as they are shorter than the commands. After that the reader receives commands without parsing them, until
// the client begins to read.

// readAheadBytes is the size of each buffer for such commands.
const readAheadBytes = 64 << 10

// mustReadAhead reports whether the client waits for the reader, and everything else waits for the client.
func (c *conn) mustReadAhead() bool {
	w := &c.replies
	return w.backlog.full.Load() && w.isBlockedFor(c.server.sampleInterval()) && socket.MayHaveInput(c.socket)
}

// readAhead receives into c.unparsed until the client pauses, begins to read or has used up its memory.
func (c *conn) readAhead() {
	w, size := &c.replies, c.server.sizes.readAheadBytes
	for c.isOpen() && w.backlog.full.Load() && w.isBlockedFor(c.server.sampleInterval()) {
		if n := len(c.unparsed); n == 0 || len(c.unparsed[n-1]) == cap(c.unparsed[n-1]) {
			if !w.tryUnread(int64(size), 0, true) {
				break
			}
			c.unparsed = append(c.unparsed, make([]byte, 0, size))
		}
		last := &c.unparsed[len(c.unparsed)-1]
		c.hasDeadline = true
		_ = c.socket.SetReadDeadline(time.Now().Add(stuckTime)) // if it fails, so does the read
		n, _ := c.readSocket((*last)[len(*last):cap(*last)])    // a later read meets the same error
		if n == 0 {
			break
		}
		*last = (*last)[:len(*last)+n]
		w.backlog.signal()
	}
	if n := len(c.unparsed); n > 0 && len(c.unparsed[n-1]) == 0 {
		c.unparsed = c.unparsed[:n-1]
		w.releaseUnread(int64(size))
	}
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
