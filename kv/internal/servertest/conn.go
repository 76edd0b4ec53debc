package servertest

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// A Conn is a Redis client for tests. Unlike a library, it sends nothing by itself, never retries, and preserves the
// exact type and bytes of every reply.
//
// Its methods wait for at most a minute, and fail the test if the connection fails. A test that expects a failure uses
// TryReceive and the methods of [net.Conn] instead, which return errors and do not extend the deadline.
type Conn struct {
	net.Conn
	t  testing.TB
	in *bufio.Reader
}

// Dial connects to a TCP address, or to a Unix socket if the address is an absolute path.
func Dial(t testing.TB, address string) *Conn {
	t.Helper()
	socket, err := dial(address)
	check(t, err)
	c := NewConn(t, socket)
	c.extendDeadline()
	return c
}

func dial(address string) (net.Conn, error) {
	if filepath.IsAbs(address) {
		return net.Dial("unix", address)
	}
	return net.Dial("tcp", address)
}

// NewConn wraps an open connection, such as a TLS connection or a simulated one, and closes it when the test ends.
func NewConn(t testing.TB, socket net.Conn) *Conn {
	t.Cleanup(func() { socket.Close() })
	return &Conn{Conn: socket, t: t, in: bufio.NewReader(socket)}
}

// extendDeadline ignores errors, because a closed connection also fails the next read or write.
func (c *Conn) extendDeadline() { _ = c.SetDeadline(time.Now().Add(patience)) }

// Encode returns a command as an array of bulk strings, which is how libraries send it.
func Encode(args ...string) string {
	var w reply.Writer
	w.Array(len(args))
	for _, arg := range args {
		w.Text(arg)
	}
	return string(w.Buf)
}

// Send sends a command and does not wait for its reply.
func (c *Conn) Send(args ...string) {
	c.t.Helper()
	c.SendRaw(Encode(args...))
}

// SendRaw sends bytes unchanged, in one write.
func (c *Conn) SendRaw(request string) {
	c.t.Helper()
	c.extendDeadline()
	if _, err := io.WriteString(c.Conn, request); err != nil {
		c.t.Fatalf("sending %.100q: %v", request, err)
	}
}

// CloseWrite closes the sending side of a TCP connection, so that the server reads EOF.
func (c *Conn) CloseWrite() error { return c.Conn.(*net.TCPConn).CloseWrite() }

// Read reads raw bytes, starting with those that an earlier Receive has buffered.
func (c *Conn) Read(b []byte) (int, error) { return c.in.Read(b) }

// TryReceive returns the next reply or push message, or the error of the connection.
func (c *Conn) TryReceive() (reply.Value, error) { return reply.Read(c.in) }

// Receive returns the next reply or push message.
func (c *Conn) Receive() reply.Value {
	c.t.Helper()
	v, _, err := reply.Parse([]byte(c.ReceiveRaw()))
	check(c.t, err)
	return v
}

// ReceiveRaw returns the bytes of the next reply or push message.
func (c *Conn) ReceiveRaw() string {
	c.t.Helper()
	c.extendDeadline()
	encoded, err := reply.ReadEncoded(c.in)
	if err != nil {
		c.t.Fatalf("reading a reply from %v: %v after %.200q", c.RemoteAddr(), err, encoded)
	}
	return string(encoded)
}

// ReceiveLine returns the next line with its line end. Unlike ReceiveRaw, it accepts a line of any length.
func (c *Conn) ReceiveLine() string {
	c.t.Helper()
	c.extendDeadline()
	line, err := c.in.ReadString('\n')
	if err != nil {
		c.t.Fatalf("reading a line from %v: %v after %.200q", c.RemoteAddr(), err, line)
	}
	return line
}

// ReceiveRest returns all bytes until the server closes the connection. A connection reset fails the test.
func (c *Conn) ReceiveRest() string {
	c.t.Helper()
	c.extendDeadline()
	rest, err := io.ReadAll(c.in)
	if err != nil {
		c.t.Fatalf("reading until %v closes the connection: %v after %.200q", c.RemoteAddr(), err, rest)
	}
	return string(rest)
}

// AwaitClose is like ReceiveRest, but also accepts a connection reset.
func (c *Conn) AwaitClose() string {
	c.t.Helper()
	c.extendDeadline()
	rest, err := io.ReadAll(c.in)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Errorf("the connection to %v is still open", c.RemoteAddr())
	}
	return string(rest)
}

// Do sends a command and returns its reply, which may be an error reply.
func (c *Conn) Do(args ...string) reply.Value {
	c.t.Helper()
	c.Send(args...)
	return c.Receive()
}

// DoInline sends a line, such as "SET k v", as an inline command, and returns the bytes of the next reply.
func (c *Conn) DoInline(command string) string {
	c.t.Helper()
	c.SendRaw(command + "\r\n")
	return c.ReceiveRaw()
}

// Expect sends an inline command and checks the bytes of the next reply.
func (c *Conn) Expect(command, want string) {
	c.t.Helper()
	if got := c.DoInline(command); got != want {
		c.t.Errorf("%.60q: got %q, want %q", command, got, want)
	}
}

// ExpectRest checks all bytes that arrive until the server closes the connection.
func (c *Conn) ExpectRest(want string) {
	c.t.Helper()
	if got := c.ReceiveRest(); got != want {
		c.t.Errorf("got %.200q before the connection closed, want %.200q", got, want)
	}
}

// Exchange sends raw bytes on a new TCP connection, closes the sending side, and returns all that the server sends.
// It reads while it writes, so the request may be larger than the socket buffers.
func Exchange(t testing.TB, address, request string) string {
	t.Helper()
	c := Dial(t, address)
	go func() {
		_, _ = io.WriteString(c, request) // the server may close the connection first
		_ = c.CloseWrite()
	}()
	return c.ReceiveRest()
}
