package importer

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// A Source is a running Redis or Valkey server, or one node of a Redis Cluster.
type Source struct {
	Address        string // host:port
	User, Password string
	TLS            *tls.Config // nil for plain TCP
}

// String returns the address, so that printing a source never reveals its password.
func (s Source) String() string { return s.Address }

// ParseURL parses redis://[user[:password]@]host[:port], or rediss:// for TLS. The password argument applies if the
// URL has none. Without either, a name before the @ is the password, as it is for redis-cli. Errors quote no part of
// the URL.
func ParseURL(text, password string) (Source, error) {
	const form = "redis://[user:password@]host[:port]"
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Fragment != "" || strings.Contains(u.Path+u.RawQuery, "@") {
		return Source{}, errors.New("the URL must have the form " + form + "; percent-encode special characters in the password")
	}
	s := Source{Address: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "6379")), User: u.User.Username(), Password: password}
	if own, given := u.User.Password(); given {
		s.Password = own
	} else if password == "" {
		s.User, s.Password = "", s.User
	}
	switch u.Scheme {
	case "redis", "valkey":
	case "rediss", "valkeys":
		s.TLS = &tls.Config{ServerName: u.Hostname(), MinVersion: tls.VersionTLS12}
	default:
		return Source{}, errors.New("the URL must begin with redis:// or rediss://; to import a remote file, download it to standard input")
	}
	switch {
	case u.RawQuery != "":
		return Source{}, errors.New("the URL must not have options after a question mark; its form is " + form)
	case u.Path != "" && u.Path != "/" && u.Path != "/0":
		return Source{}, errors.New("the URL must not name a database; all databases are copied unless you select some with --db")
	}
	return s, nil
}

// at returns the source with the address of another node of its cluster. A node that announces only its IP address is
// expected to have a certificate for the name that the user gave.
func (s Source) at(address string) Source {
	host, _, _ := net.SplitHostPort(address)
	s.Address = address
	if s.TLS != nil && (net.ParseIP(host) == nil || net.ParseIP(s.TLS.ServerName) != nil) {
		s.TLS = s.TLS.Clone()
		s.TLS.ServerName = host
	}
	return s
}

const (
	dialTimeout = 10 * time.Second
	// silenceTimeout is how long a source may send nothing. It is Redis's default repl-timeout.
	silenceTimeout = time.Minute
)

// A refusal is an error reply of a source.
type refusal struct{ command, text string }

func (r *refusal) Error() string {
	return fmt.Sprintf("%s was answered with %.200q", r.command, r.text)
}

// temporary reports whether the same command may succeed in a moment.
func (r *refusal) temporary() bool {
	code, _, _ := strings.Cut(r.text, " ")
	switch code {
	case "LOADING", "BUSY", "NOMASTERLINK", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN", "MOVED", "ASK":
		return true
	}
	// A server answers PSYNC with one of the last two errors when it cannot fork or write its snapshot.
	return slices.ContainsFunc([]string{"ERR max number of clients", "ERR BGSAVE failed", "ERR Unable to perform background save"},
		func(prefix string) bool { return strings.HasPrefix(r.text, prefix) })
}

// refusalIn returns the error that a reply is, or nil.
func refusalIn(command string, v reply.Value) error {
	if v.IsError() {
		return &refusal{command, string(v.Text)}
	}
	return nil
}

// isRefused reports whether err is an error reply that waiting will not cure.
func isRefused(err error) bool {
	r, is := errors.AsType[*refusal](err)
	return is && !r.temporary()
}

// A conn is a connection to a source. One goroutine may read while others send.
type conn struct {
	source  Source
	socket  net.Conn
	in      *bufio.Reader
	unwatch func() bool
	sending sync.Mutex
}

// dial connects and logs in. The connection is closed when ctx ends.
func (s Source) dial(ctx context.Context) (*conn, error) {
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	dial := new(net.Dialer).DialContext
	if s.TLS != nil {
		dial = (&tls.Dialer{Config: s.TLS}).DialContext
	}
	socket, err := dial(dialing, "tcp", s.Address)
	if err != nil {
		if s.TLS != nil && errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("%w; if the server does not use TLS, use redis://", err)
		}
		return nil, fmt.Errorf("cannot connect to Redis at %v: %w", s, err)
	}
	c := &conn{source: s, socket: socket, unwatch: context.AfterFunc(ctx, func() { socket.Close() })}
	c.in = bufio.NewReaderSize(c, 256<<10)
	late := time.AfterFunc(dialTimeout, func() { socket.Close() })
	defer late.Stop()
	if err := s.logIn(c); err != nil {
		c.close()
		return nil, fmt.Errorf("cannot log in to Redis at %v: %w", s, err)
	}
	return c, nil
}

var (
	errRejected   = errors.New("the user name or password was rejected")
	errNoPassword = errors.New("it requires a password; put it in the URL, in REDISCLI_AUTH or in --source-password-file")
)

// logIn authenticates a new connection. Its errors never include the reply to AUTH, because the error for an unknown
// command quotes the arguments, and so the password.
func (s Source) logIn(c *conn) error {
	if s.Password != "" {
		args := []string{"AUTH", s.User, s.Password}
		if s.User == "" || s.User == "default" {
			args = []string{"AUTH", s.Password}
		}
		_, err := c.do(args...)
		r, refused := errors.AsType[*refusal](err)
		switch {
		case refused && !strings.Contains(r.text, "without any password") && !strings.Contains(r.text, "no password is set"):
			if strings.TrimSpace(s.Password) != s.Password {
				return fmt.Errorf("%w; the password begins or ends with white space", errRejected)
			}
			return errRejected
		case !refused && err != nil:
			return s.explainSilence(err)
		}
	}
	_, err := c.do("PING")
	switch r, refused := errors.AsType[*refusal](err); {
	case !refused:
		return s.explainSilence(err)
	case strings.HasPrefix(r.text, "NOAUTH"):
		return errNoPassword
	case strings.HasPrefix(r.text, "NOPERM"), strings.HasPrefix(r.text, "MISCONF"): // a server that cannot save still serves reads
		return nil
	}
	return err
}

// explainSilence adds the usual cause to an error of the first exchange.
func (s Source) explainSilence(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, reply.ErrMalformed):
		return errors.New("the server does not speak the Redis protocol")
	case s.TLS == nil:
		return fmt.Errorf("the server did not answer (%w); if it uses TLS, use rediss://", err)
	}
	return fmt.Errorf("the server did not answer (%w); it may require a client certificate", err)
}

func (c *conn) close() {
	c.unwatch()
	c.socket.Close()
}

// Read reads from the socket, and fails if the source stays silent.
func (c *conn) Read(b []byte) (int, error) {
	_ = c.socket.SetReadDeadline(time.Now().Add(silenceTimeout)) // if it fails, so does the read
	return c.socket.Read(b)
}

func (c *conn) send(b []byte) error {
	c.sending.Lock()
	defer c.sending.Unlock()
	_ = c.socket.SetWriteDeadline(time.Now().Add(silenceTimeout)) // if it fails, so does the write
	_, err := c.socket.Write(b)
	return err
}

// do runs one command. An error reply is returned as a [*refusal].
func (c *conn) do(args ...string) (reply.Value, error) {
	if err := c.send(appendCommand(nil, args...)); err != nil {
		return reply.Value{}, err
	}
	return c.receive(args[0])
}

// receive reads the reply to a command. An error reply is returned as a [*refusal].
func (c *conn) receive(command string) (reply.Value, error) {
	v, err := reply.Read(c.in)
	return v, cmp.Or(err, refusalIn(command, v))
}

func appendCommand[S string | []byte](b []byte, args ...S) []byte {
	b = append(strconv.AppendInt(append(b, '*'), int64(len(args)), 10), "\r\n"...)
	for _, arg := range args {
		b = append(strconv.AppendInt(append(b, '$'), int64(len(arg)), 10), "\r\n"...)
		b = append(append(b, arg...), "\r\n"...)
	}
	return b
}

// infoField returns a field of the reply to INFO, or an empty string.
func infoField(info []byte, name string) string {
	_, rest, _ := strings.Cut(string(info), "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// sleep waits for d, and reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
