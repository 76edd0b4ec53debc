package resp

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

func isSecret(password []byte) bool { return string(password) == "secret" }

func TestCommandsAreRefusedBeforeLogin(t *testing.T) {
	const denied = "-" + noLogin + "\r\n"
	rows := []row{
		{"PING", denied, ""},
		{"SET a 1", denied, ""},
		{"GET", denied, ""},
		{"FOO", denied, ""},
		{"MULTI", denied, ""},
		{"EXEC", denied, ""},
		{"INFO", denied, ""},
		{"CLIENT SETNAME x", denied, ""},
		{"RESET", "+RESET\r\n", ""},
		{"HELLO", "-" + noLoginHello + "\r\n", ""},
		{"HELLO 3 SETNAME x", "-" + noLoginHello + "\r\n", ""},
		{"HELLO 4", "-NOPROTO unsupported protocol version\r\n", ""},
		{"AUTH", "-ERR wrong number of arguments for 'auth' command\r\n", ""},
		{"AUTH a b c", "-ERR syntax error\r\n", ""},
		{"AUTH wrong", "-" + wrongPassword + "\r\n", ""},
		{"AUTH default wrong", "-" + wrongPassword + "\r\n", ""},
		{"AUTH bob secret", "-" + wrongPassword + "\r\n", ""},
		{"HELLO 3 AUTH default wrong", "-" + wrongPassword + "\r\n", ""},
		{"PING", denied, ""},
		{"AUTH secret", "+OK\r\n", ""},
		{"GET a", "$-1\r\n", ""},
		{"AUTH wrong", "-" + wrongPassword + "\r\n", ""},
		{"PING", "+PONG\r\n", ""},
		{"RESET", "+RESET\r\n", ""},
		{"PING", denied, ""},
		{"AUTH default secret", "+OK\r\n", ""},
		{"PING", "+PONG\r\n", ""},
	}
	_, address := start(t, Config{Password: isSecret})
	playOn(t, address, false, rows)
	if got := servertest.Exchange(t, address, "HELLO 3 SETNAME me AUTH default secret\r\nCLIENT GETNAME\r\n"); !strings.HasSuffix(got, "$2\r\nme\r\n") {
		t.Errorf("HELLO: %q", got)
	}
	c := redis.NewClient(&redis.Options{Addr: address, Password: "secret"})
	defer c.Close()
	if err := c.Set(t.Context(), "k", "v", 0).Err(); err != nil {
		t.Error(err)
	}
}

func TestUnauthenticatedConnectionsCostLittle(t *testing.T) {
	_, address := start(t, Config{Password: isSecret, LoginTimeout: 100 * time.Millisecond})
	for request, want := range map[string]string{
		"*11\r\n":                        "-ERR Protocol error: unauthenticated multibulk length\r\n",
		"*2\r\n$4\r\nAUTH\r\n$16385\r\n": "-ERR Protocol error: unauthenticated bulk length\r\n",
		"POST / HTTP/1.1\r\nAUTH secret\r\nSET a 1\r\n": "-" + noLogin + "\r\n",
		"AUTH secret\r\n" + servertest.Encode("STRLEN", long(300_000)): "+OK\r\n-ERR STRLEN \"" + long(64) +
			"\"… (300000 bytes): kv: key of 300000 bytes exceeds the limit of 262144\r\n",
	} {
		if got := servertest.Exchange(t, address, request); got != want {
			t.Errorf("%.40q: %q, want %q", request, got, want)
		}
	}
	late := servertest.Dial(t, address)
	if reply, err := io.ReadAll(late); string(reply) != "-"+loginTimedOut+"\r\n" || err != nil {
		t.Errorf("silent: %q, %v", reply, err)
	}
	known := servertest.Dial(t, address)
	known.DoInline("AUTH secret")
	time.Sleep(150 * time.Millisecond)
	if got := known.DoInline("PING"); got != "+PONG\r\n" {
		t.Errorf("logged in: %q", got)
	}
}

func TestTooManyLoginsEvictTheOldest(t *testing.T) {
	s, address := start(t, Config{Password: isSecret, MaxConnections: loginShare * minLogins})
	known := servertest.Dial(t, address)
	known.DoInline("AUTH secret")
	var waiting []*servertest.Conn
	for range minLogins {
		waiting = append(waiting, servertest.Dial(t, address))
		for s.loginsNow() < len(waiting) {
			time.Sleep(time.Millisecond)
		}
	}
	last := servertest.Dial(t, address)
	if got := last.DoInline("AUTH secret"); got != "+OK\r\n" {
		t.Errorf("with the password: %q", got)
	}
	if reply, err := io.ReadAll(waiting[0]); string(reply) != "-"+tooManyLogins+"\r\n" || err != nil {
		t.Errorf("the oldest: %q, %v", reply, err)
	}
	for i, socket := range waiting[1:] {
		if got := socket.DoInline("AUTH secret"); got != "+OK\r\n" {
			t.Errorf("connection %d: %q", i+1, got)
		}
	}
	if got := known.DoInline("PING"); got != "+PONG\r\n" || s.loginsNow() != 0 {
		t.Errorf("%q, and %d waiting", got, s.loginsNow())
	}
}

func (s *Server) loginsNow() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unauthenticated.Len()
}

// The login timeout also limits the TLS handshake on a server without a password.
func TestTLSHandshakeTimesOut(t *testing.T) {
	certificate := selfSigned(t)
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{Store: newFake(), LoginTimeout: 200 * time.Millisecond})
	defer s.Close()
	go s.Serve(tls.NewListener(plain, &tls.Config{Certificates: []tls.Certificate{certificate}}))
	silent := servertest.Dial(t, plain.Addr().String())
	socket, err := tls.Dial("tcp", plain.Addr().String(), &tls.Config{InsecureSkipVerify: true}) // the certificate is self-signed
	if err != nil {
		t.Fatal(err)
	}
	client := servertest.NewConn(t, socket)
	client.DoInline("PING")
	if _, err := silent.Read(make([]byte, 1)); err == nil {
		t.Error("a connection without a handshake is answered")
	}
	if got := client.DoInline("PING"); got != "+PONG\r\n" {
		t.Errorf("%q", got)
	}
}

func selfSigned(t *testing.T) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}
