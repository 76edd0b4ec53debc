package resp

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
)

// A closeReason is a limit because of which the server closes a connection.
type closeReason uint8

const (
	memoryNeeded closeReason = iota
	unreadMessages
	unreadReplies
	blockedInput
	backupNeeded
	deadHost
	stalledEnding
	idleTooLong
	closeReasonCount
)

// closeReasons holds the label of each reason in the metrics, and its explanation in the log.
var closeReasons = [closeReasonCount]struct{ label, explanation string }{
	memoryNeeded:   {"memory", "the client reads or sends too slowly, and others need its memory"},
	unreadMessages: {"unread_messages", "the client does not read its messages fast enough"},
	unreadReplies:  {"unread_replies", "the client keeps sending commands without reading the replies"},
	blockedInput:   {"blocked_input", "there is no memory for the commands behind the client's blocked command"},
	backupNeeded:   {"backup", "the client does not read its backup, and another client needs a backup"},
	deadHost:       {"dead_host", "the client's host does not respond"},
	stalledEnding:  {"ending", "the connection has to end, and the client does not read its last replies"},
	idleTooLong:    {"idle", "the client has been idle for longer than the idle timeout"},
}

// closeLogInterval is the shortest time between two log lines with the same reason.
const closeLogInterval = 10 * time.Second

// A closeCounter counts the connections that were closed for one reason.
type closeCounter struct {
	counter
	quietUntil atomic.Int64 // the server's uptime before which no further line is logged
}

// DisconnectCount is the number of connections that a server has closed because of one limit.
type DisconnectCount struct {
	Reason string
	Count  uint64
}

func (s *Server) disconnectCounts() (counts [closeReasonCount]DisconnectCount) {
	for reason := range closeReasonCount {
		counts[reason] = DisconnectCount{closeReasons[reason].label, s.closes[reason].Load()}
	}
	return counts
}

// noteClose counts a closed connection, and logs it unless its reason was logged recently. It does not block.
func (s *Server) noteClose(reason closeReason, client net.Conn, attributes ...any) {
	closes, now := &s.closes[reason], s.uptime()
	total := closes.Add(1)
	quietUntil := closes.quietUntil.Load()
	if int64(now) < quietUntil || !closes.quietUntil.CompareAndSwap(quietUntil, int64(now+closeLogInterval)) {
		return
	}
	level, r := slog.LevelWarn, closeReasons[reason]
	if reason == idleTooLong { // the operator has asked for it
		level = slog.LevelInfo
	}
	attributes = append([]any{"client", client.RemoteAddr(), "reason", r.label, "total", total}, attributes...)
	go s.config.Log.Log(context.Background(), level, "closing a Redis connection: "+r.explanation, attributes...)
}

// disconnect resets the connection because of a limit. Any goroutine may call it, and only the first call counts. It does not block.
func (c *conn) disconnect(reason closeReason, attributes ...any) {
	if c.replies.disconnected.Swap(true) {
		return
	}
	c.server.noteClose(reason, c.socket, attributes...)
	socket.DiscardOnClose(c.socket)
	c.queue.abandon()
	go c.abort() // closing a socket with TLS can block
}
