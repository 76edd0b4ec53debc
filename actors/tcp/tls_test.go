package tcp

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/internal/testsize"
	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
)

var local = tcptest.Leaf{Hosts: []string{"127.0.0.1"}}

// issue creates the certificate, key and CA files for one process.
func issue(t *testing.T, a *tcptest.Authority, l tcptest.Leaf) Files {
	p := a.Issue(t.TempDir(), l)
	return Files{Cert: p.Cert, Key: p.Key, CA: p.CA}
}

func load(t *testing.T, f Files) *tls.Config {
	t.Helper()
	c, err := LoadTLS(f, slogTo(&logbook{}))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestMutualTLS(t *testing.T) {
	ca := tcptest.NewAuthority(t)
	config := func() *tls.Config { return load(t, issue(t, ca, local)) }
	b := start(t, Config{Node: 2, TLS: config(), Peers: map[actors.NodeID]string{1: "127.0.0.1:1"}})
	a := start(t, Config{Node: 1, TLS: config(), Peers: map[actors.NodeID]string{2: b.addr()}})
	a.talk(b, "secret")
	long := strings.Repeat("x", 1<<20)
	a.Send(a.ref("a"), b.ref("b"), long)
	for got := b.receive(); got.m != long; got = b.receive() {
		if got.m != "secret" {
			t.Fatalf("got %.20v", got.m)
		}
	}
	if id, err := Probe(t.Context(), b.addr(), config()); err != nil || id.Node != 2 {
		t.Errorf("probe: %+v, %v", id, err)
	}
}

// Both sides log why TLS failed.
func TestTLSRefusals(t *testing.T) {
	ca, other := tcptest.NewAuthority(t), tcptest.NewAuthority(t)
	good := load(t, issue(t, ca, local))
	with := func(change func(*tls.Config)) *tls.Config {
		c := good.Clone()
		c.GetConfigForClient = nil
		change(c)
		return c
	}
	certified := func(a *tcptest.Authority, l tcptest.Leaf) *tls.Config {
		p := a.Issue(t.TempDir(), l)
		pair, err := tls.LoadX509KeyPair(p.Cert, p.Key)
		if err != nil {
			t.Fatal(err)
		}
		return with(func(c *tls.Config) { c.Certificates = []tls.Certificate{pair} })
	}
	past := tcptest.Leaf{Hosts: local.Hosts, Until: time.Now().Add(-time.Minute)}
	for _, test := range []struct {
		name              string
		dialler, acceptor *tls.Config
		dials, accepts    string // expected in the log of the dialler and of the acceptor
	}{
		{"authority of the dialler", certified(other, local), good,
			"the other side rejected this process's certificate", "is not signed by a trusted CA"},
		{"authority of the acceptor", good, certified(other, local),
			"is not signed by a trusted CA", "the other side rejected this process's certificate"},
		{"expired dialler", certified(ca, past), good,
			"the other side rejected this process's certificate", "the other side's certificate has expired"},
		{"expired acceptor", good, certified(ca, past),
			"the other side's certificate has expired", "the other side rejected this process's certificate"},
		{"no certificate", with(func(c *tls.Config) { c.Certificates = nil }), good,
			"the other side requires a client certificate", "the other side did not present the required certificate"},
		{"host of the acceptor", good, certified(ca, tcptest.Leaf{Hosts: []string{"db1"}}),
			"is not valid for the requested host", "the other side rejected this process's certificate"},
		{"host of the dialler", certified(ca, tcptest.Leaf{Hosts: []string{"db1"}}), good,
			"the certificate of node 1 is not valid for the host at which node 2 reaches it", "the certificate of node 1 is not valid for the host"},
		{"for servers only", certified(ca, tcptest.Leaf{Hosts: local.Hosts, Uses: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}), good,
			"the other side rejected this process's certificate", "is not valid for this use"},
		{"plain dialler", nil, good,
			"only one side uses TLS", "the other side does not use TLS"},
		{"plain acceptor", good, nil,
			"the other side does not use TLS", "the other side uses TLS"},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := start(t, Config{Node: 2, TLS: test.acceptor, Peers: map[actors.NodeID]string{1: "127.0.0.1:1"}})
			a := start(t, Config{Node: 1, TLS: test.dialler, Peers: map[actors.NodeID]string{2: b.addr()}})
			a.Send(a.ref("a"), b.ref("b"), "m")
			a.logs(test.dials)
			b.logs(test.accepts)
			if len(b.letters) > 0 {
				t.Error("the message was delivered despite the refusal")
			}
		})
	}
}

// A plainAlert simulates an OpenSSL client that rejects the server's certificate: it replies with an unencrypted TLS
// alert.
type plainAlert struct{ net.Conn }

func (c plainAlert) Read(b []byte) (int, error) {
	if _, err := c.Conn.Read(b); err != nil {
		return 0, err
	}
	const unknownAuthority = "\x15\x03\x03\x00\x02\x02\x30"
	if _, err := io.WriteString(c.Conn, unknownAuthority); err != nil {
		return 0, err
	}
	return 0, io.EOF
}

func TestAlertOfOpenSSL(t *testing.T) {
	if testsize.Short() {
		t.Skip("waits a second for a refused connection to close")
	}
	config := load(t, issue(t, tcptest.NewAuthority(t), local))
	a := start(t, Config{Node: 1, TLS: config})
	socket, err := net.Dial("tcp", a.addr())
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	if err := tls.Client(plainAlert{socket}, clientConfig(config, socket, a.addr())).Handshake(); !errors.Is(err, io.EOF) {
		t.Fatalf("the client sees %v", err)
	}
	a.logs("probably because it rejected this process's certificate")
}

func TestInvalidFiles(t *testing.T) {
	ca, other := tcptest.NewAuthority(t), tcptest.NewAuthority(t)
	good, another := issue(t, ca, local), issue(t, other, local)
	write := func(text string) string {
		path := t.TempDir() + "/file.pem"
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	text := func(path string) string {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	node := func(l tcptest.Leaf) Files {
		f := issue(t, ca, l)
		f.Host = "127.0.0.1"
		return f
	}
	clients := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	for _, test := range []struct {
		name  string
		files Files
		want  string
	}{
		{"missing", Files{Cert: good.Cert, Key: good.Key, CA: "none.pem"}, "open none.pem: no such file"},
		{"key of another", Files{Cert: good.Cert, Key: another.Key, CA: good.CA}, "does not match the certificate in"},
		{"mixed up", Files{Cert: good.Key, Key: good.Cert, CA: good.CA}, "the certificate and key files are swapped"},
		{"no certificate", Files{Cert: write("\x30\x82"), Key: good.Key, CA: good.CA}, "contains no PEM certificate"},
		{"no key", Files{Cert: good.Cert, Key: write(""), CA: good.CA}, "contains no PEM private key"},
		{"encrypted key", Files{Cert: good.Cert, Key: write("-----BEGIN ENCRYPTED PRIVATE KEY-----"), CA: good.CA}, "is encrypted"},
		{"UTF-16", Files{Cert: good.Cert, Key: good.Key, CA: write("\xff\xfe-\x00")}, "is UTF-16: save it as UTF-8"},
		{"Windows", Files{Cert: write("\ufeff" + strings.ReplaceAll(text(good.Cert), "\n", "\r\n")), Key: good.Key, CA: good.CA}, ""},
		{"no authority", Files{Cert: good.Cert, Key: good.Key, CA: good.Key}, "specify the certificate of the CA"},
		{"another authority", Files{Cert: good.Cert, Key: good.Key, CA: another.CA}, "was not signed by any CA in"},
		{"expired", issue(t, ca, tcptest.Leaf{Until: time.Now().Add(-time.Minute)}), "expired at"},
		{"not yet valid", issue(t, ca, tcptest.Leaf{From: time.Now().Add(time.Minute)}), "correct this machine's clock"},
		{"another host", node(tcptest.Leaf{Hosts: []string{"db1"}}), "is not valid for this node's advertised host 127.0.0.1"},
		{"no host", node(tcptest.Leaf{}), "issue one with that host as a subjectAltName"},
		{"not for servers", node(tcptest.Leaf{Hosts: local.Hosts, Uses: clients}), "must be serverAuth,clientAuth or absent"},
		{"for clients", issue(t, ca, tcptest.Leaf{Uses: clients}), ""},
		{"for a node", node(local), ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := LoadTLS(test.files, nil)
			if (err == nil) != (test.want == "") || (err != nil && !strings.Contains(err.Error(), test.want)) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}

// Changed certificate files take effect without a restart. Invalid files are logged once.
func TestReloadCertificates(t *testing.T) {
	before, after := tcptest.NewAuthority(t), tcptest.NewAuthority(t)
	dir, log := t.TempDir(), &logbook{}
	p := before.Issue(dir, local)
	now := time.Now()
	c, err := loadCertificates(Files{Cert: p.Cert, Key: p.Key, CA: p.CA, Host: "127.0.0.1"}, slogTo(log), now)
	if err != nil {
		t.Fatal(err)
	}
	first := c.current.Load()
	look := func() *tls.Config {
		now = now.Add(checkInterval)
		return c.newest(now)
	}

	next := after.Issue(t.TempDir(), local)
	replace(t, next.Cert, p.Cert)
	if look() != first || log.String() != "" {
		t.Errorf("between two files: %s", log)
	}
	for range 5 {
		if look() != first {
			t.Error("a certificate without its key is in use")
		}
	}
	if n := strings.Count(log.String(), "cannot load the changed certificate files"); n != 1 || !strings.Contains(log.String(), "does not match") {
		t.Errorf("logged %d times:\n%s", n, log)
	}
	replace(t, next.Key, p.Key)
	replace(t, next.CA, p.CA)
	if c.newest(now) != first {
		t.Error("the files are read for each handshake")
	}
	if look() == first || !strings.Contains(log.String(), "loaded new certificates") {
		t.Errorf("the new files are not in use:\n%s", log)
	}
	now = now.Add(time.Hour)
	look()
	look()
	if n := strings.Count(log.String(), "the certificate has expired"); n != 1 {
		t.Errorf("its expiry was logged %d times:\n%s", n, log)
	}
}

// Both sides use the changed certificate files for new connections, without a restart.
func TestConnectionsUseNewCertificates(t *testing.T) {
	if testsize.Short() {
		t.Skip("waits a second for the files to be read again")
	}
	before, after := tcptest.NewAuthority(t), tcptest.NewAuthority(t)
	here, there := issue(t, before, local), issue(t, before, local)
	mine := load(t, here)
	b := start(t, Config{Node: 2, TLS: load(t, there)})
	if _, err := Probe(t.Context(), b.addr(), mine); err != nil {
		t.Fatal(err)
	}
	next := issue(t, after, local)
	for _, old := range []Files{here, there} {
		replace(t, next.Cert, old.Cert)
		replace(t, next.Key, old.Key)
		replace(t, next.CA, old.CA)
	}
	for _, c := range []*tls.Config{load(t, next), mine} {
		eventually(t, "a connection under the new authority", func() bool {
			_, err := Probe(t.Context(), b.addr(), c)
			return err == nil
		})
	}
	if _, err := Probe(t.Context(), b.addr(), load(t, issue(t, before, local))); err == nil {
		t.Error("the old authority is still trusted")
	}
}

func replace(t *testing.T, from, to string) {
	t.Helper()
	b, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
