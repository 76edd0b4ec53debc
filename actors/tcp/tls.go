package tcp

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"

	"github.com/understudy-kv/understudy/actors"
)

// errCertificateHost means that a node has the certificate of another host.
var errCertificateHost = errors.New("the certificate does not match the node")

// maxHandshakeBytes limits what the other side may send before it is authenticated. It is several times what
// certificates need.
const maxHandshakeBytes = 128 << 10

// A serverConn is the accepting side of a TLS connection.
type serverConn struct {
	*tls.Conn
	below *limited
	plain []byte // the answer to a client that does not use TLS
}

func newServerConn(conn net.Conn, c *tls.Config, plain []byte) *serverConn {
	below := &limited{Conn: conn, left: maxHandshakeBytes}
	return &serverConn{tls.Server(below, c), below, plain}
}

// HandshakeContext runs the TLS handshake. On failure, it returns an explanation, and also notifies a client that does
// not use TLS.
func (c *serverConn) HandshakeContext(ctx context.Context) error {
	err := c.Conn.HandshakeContext(ctx)
	if err == nil {
		c.below.left = unlimited
		return nil
	}
	if record := (tls.RecordHeaderError{}); errors.As(err, &record) {
		_, _ = c.below.Write(c.plain) // its error does not matter: the handshake has failed
	}
	closeGracefully(c.below.Conn)
	return explain(err)
}

// NetConn returns the connection that the listener has accepted.
func (c *serverConn) NetConn() net.Conn { return c.below.Conn }

// CloseWrite shuts down the writing side of both TLS and the underlying connection.
func (c *serverConn) CloseWrite() error {
	err := c.Conn.CloseWrite()
	if half, ok := c.below.Conn.(interface{ CloseWrite() error }); ok && err == nil {
		err = half.CloseWrite()
	}
	return err
}

// A limited is a connection that limits the bytes read until its handshake is complete.
type limited struct {
	net.Conn
	left int
}

const unlimited = -1

func (l *limited) Read(b []byte) (int, error) {
	if l.left == unlimited {
		return l.Conn.Read(b)
	}
	if l.left == 0 {
		return 0, fmt.Errorf("handshake exceeds %d bytes", maxHandshakeBytes)
	}
	n, err := l.Conn.Read(b[:min(len(b), l.left)])
	l.left -= n
	return n, err
}

// tlsMismatch returns the reply for a connection on which only one side uses TLS. It reveals nothing about this
// process.
func (v versions) tlsMismatch() []byte {
	return hello{version: v.oldest, verdict: TLSMismatch}.append(nil)
}

// certificateFits reports whether a node that has dialed in has a certificate for the host at which this process dials
// that node. So a process with the certificate of a client, or of another node, cannot connect as that node.
func (t *Transport) certificateFits(conn net.Conn, id actors.NodeID) bool {
	secured, ok := conn.(*serverConn)
	if !ok {
		return true
	}
	t.mu.RLock()
	p := t.peers[id]
	t.mu.RUnlock()
	chains := secured.ConnectionState().VerifiedChains
	if p == nil || len(chains) == 0 {
		return true // not a known peer, or client certificates are not required
	}
	host := cmp.Or(t.config.TLS.ServerName, hostOf(p.lanes[small].address()))
	return chains[0][0].VerifyHostname(host) == nil
}

// clientConfig returns the TLS configuration for dialing addr. A configuration from [LoadTLS] provides its newest
// version through GetConfigForClient, which crypto/tls itself calls only for accepted connections.
func clientConfig(c *tls.Config, conn net.Conn, addr string) *tls.Config {
	name := c.ServerName
	if c.GetConfigForClient != nil {
		now, err := c.GetConfigForClient(&tls.ClientHelloInfo{Conn: conn, ServerName: hostOf(addr)})
		if err == nil && now != nil && now.RootCAs != nil {
			c = now
		}
	}
	c = c.Clone()
	c.ServerName = name
	if name == "" && !c.InsecureSkipVerify {
		c.ServerName = hostOf(addr)
	}
	return c
}

// closedSilently reports whether a handshake failed because the other side closed the connection at
// once, as a port check does.
func closedSilently(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}

// explain adds a likely cause and a remedy to a handshake error.
func explain(err error) error {
	var (
		record    tls.RecordHeaderError
		timeout   net.Error
		remote    *net.OpError
		host      x509.HostnameError
		invalid   x509.CertificateInvalidError
		authority x509.UnknownAuthorityError
	)
	reason := ""
	switch {
	case errors.As(err, &record):
		reason = "the other side does not use TLS: enable TLS on both sides or on neither"
	case errors.As(err, &host):
		reason = "the other side's certificate is not valid for the requested host: connect to a host that it lists, or issue one with " +
			"this host as a subjectAltName"
	case errors.As(err, &authority):
		reason = "the other side's certificate is not signed by a trusted CA: give both sides certificates from the same CA"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		reason = "the other side's certificate has expired, or a clock is wrong"
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		reason = "the other side's certificate is not valid for this use: check its extendedKeyUsage"
	case strings.Contains(err.Error(), "didn't provide a certificate"):
		reason = "the other side did not present the required certificate"
	case errors.As(err, &remote) && remote.Op == "remote error" && strings.Contains(err.Error(), "certificate required"):
		reason = "the other side requires a client certificate: give this process one"
	case errors.As(err, &remote) && remote.Op == "remote error" && strings.Contains(err.Error(), "certificate"):
		reason = "the other side rejected this process's certificate"
	case strings.Contains(err.Error(), "bad record MAC"):
		// OpenSSL, which most Redis clients use, aborts a TLS 1.3 handshake with an unencrypted alert, which crypto/tls
		// reports as a damaged record.
		reason = "the other side aborted the handshake, probably because it rejected this process's certificate: give it the CA " +
			"certificate, as with redis-cli --cacert"
	case errors.As(err, &timeout) && timeout.Timeout():
		reason = "the other side did not finish its handshake in time"
	case errors.Is(err, io.EOF):
		reason = "the other side closed the connection before the handshake"
	default:
		return err
	}
	return fmt.Errorf("%s: %w", reason, err)
}

// Secure wraps a listener for another protocol in TLS. The caller must first call HandshakeContext on each accepted
// connection, and close the connection if that fails. The failure is reported to the other side and logged, at most
// once a minute for each reason. plain is the reply to a client that does not use TLS.
func Secure(l net.Listener, c *tls.Config, plain string, log *slog.Logger) net.Listener {
	return &secureListener{l, c, []byte(plain), newWarnings(cmp.Or(log, slog.Default()))}
}

type secureListener struct {
	net.Listener
	config   *tls.Config
	plain    []byte
	warnings *warnings
}

// Accept returns the next connection.
func (l *secureListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &secureConn{newServerConn(conn, l.config, l.plain), l.warnings}, nil
}

// NetListener returns the listener that accepts the plain connections.
func (l *secureListener) NetListener() net.Listener { return l.Listener }

type secureConn struct {
	*serverConn
	warnings *warnings
}

// HandshakeContext is like [tls.Conn.HandshakeContext], but also logs failures.
func (c *secureConn) HandshakeContext(ctx context.Context) error {
	err := c.serverConn.HandshakeContext(ctx)
	if err != nil && !closedSilently(err) {
		reason, _, _ := strings.Cut(err.Error(), ":")
		c.warnings.warn(reason, "connection refused", "address", c.RemoteAddr().String(), "reason", err.Error())
	}
	return err
}
