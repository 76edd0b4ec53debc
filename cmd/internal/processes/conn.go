package processes

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// ReplyTimeout is how long to wait for a server's reply.
const ReplyTimeout = 30 * time.Second

// ErrRefused is wrapped by the errors for error replies, malformed replies and replies of an unexpected type.
var ErrRefused = errors.New("answered")

// A Conn is a minimal RESP2 client connection, which is built for low overhead.
type Conn struct {
	net.Conn
	Replies *bufio.Reader
}

// Dial connects to a Redis port. It uses TLS if secured is not nil.
func Dial(ctx context.Context, address string, secured *tls.Config) (*Conn, error) {
	var dialer interface {
		DialContext(ctx context.Context, network, address string) (net.Conn, error)
	} = &net.Dialer{}
	if secured != nil {
		dialer = &tls.Dialer{Config: secured}
	}
	c, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: c, Replies: bufio.NewReaderSize(c, 64<<10)}, nil
}

// DialAs connects, and logs in if there is a password. The connection is closed when ctx ends,
// and has a deadline of [ReplyTimeout], which the caller renews.
func DialAs(ctx context.Context, address string, secured *tls.Config, password []byte) (*Conn, error) {
	dialing, cancel := context.WithTimeout(ctx, ReplyTimeout)
	defer cancel()
	c, err := Dial(dialing, address, secured)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(ReplyTimeout)) // after an error, the first write fails too
	if password != nil {
		err = c.Do(AppendCommand(nil, []byte("AUTH"), password), 1)
	}
	return c, err
}

// AppendCommand appends an encoded command to b.
func AppendCommand(b []byte, words ...[]byte) []byte {
	b = AppendHeader(b, '*', len(words))
	for _, w := range words {
		b = AppendBulk(b, w)
	}
	return b
}

// AppendBulk appends an encoded bulk string to b.
func AppendBulk(b, word []byte) []byte {
	return append(append(AppendHeader(b, '$', len(word)), word...), "\r\n"...)
}

// AppendHeader appends the first line of an array or bulk string of length n to b. The kind is '*' or '$'.
func AppendHeader(b []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(b, kind), int64(n), 10), "\r\n"...)
}

// Do sends encoded commands, and discards the given number of replies as [Conn.SkipReply] does.
func (c *Conn) Do(commands []byte, replies int) error {
	if _, err := c.Write(commands); err != nil {
		return err
	}
	for range replies {
		if err := c.SkipReply(); err != nil {
			return err
		}
	}
	return nil
}

// SkipReply discards one reply. It fails if the reply is an error or an aggregate, such as an array.
func (c *Conn) SkipReply() error {
	v, err := reply.Skip(c.Replies)
	if err != nil || v.IsError() || v.IsAggregate() {
		return c.Refusal(v, err)
	}
	return nil
}

// Ask sends a command whose words are separated by spaces, and returns its string or integer reply. For an array, it
// returns the last element.
func (c *Conn) Ask(command string) (string, error) {
	_ = c.SetDeadline(time.Now().Add(ReplyTimeout)) // after an error, the write fails too
	if _, err := c.Write(AppendCommand(nil, bytes.Fields([]byte(command))...)); err != nil {
		return "", err
	}
	v, err := reply.Read(c.Replies)
	if len(v.Items) > 0 {
		v = v.Items[len(v.Items)-1]
	}
	if err != nil || v.Null || (v.Kind != '$' && v.Kind != ':' && v.Kind != '*') {
		return "", c.Refusal(v, err)
	}
	return string(v.Text), nil
}

// Refusal returns the error for a reply that could not be read, or that was not expected.
func (c *Conn) Refusal(v reply.Value, err error) error {
	switch {
	case errors.Is(err, reply.ErrMalformed):
		return fmt.Errorf("%v %w with a %w", c.RemoteAddr(), ErrRefused, err)
	case err != nil:
		return err
	}
	return fmt.Errorf("%v %w %.200q", c.RemoteAddr(), ErrRefused, string(v.Kind)+string(v.Text))
}

// InfoField returns a field's value from the reply to INFO, or "" if the field is absent.
func InfoField(info, name string) string {
	_, rest, _ := strings.Cut("\n"+info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}
