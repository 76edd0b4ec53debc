package server

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/kv/server/resp"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

const secret = "0123456789abcdef0123456789abcdef"

// certified creates certificate files for a process at 127.0.0.1.
func certified(t *testing.T, a *tcptest.Authority) tcp.Files {
	p := a.Issue(t.TempDir(), tcptest.Leaf{Hosts: []string{"127.0.0.1"}})
	return tcp.Files{Cert: p.Cert, Key: p.Key, CA: p.CA}
}

func fileWith(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestTLSAuthClients(t *testing.T) {
	ca := tcptest.NewAuthority(t)
	mine, err := setup.LoadTLS(certified(t, ca), nil)
	if err != nil {
		t.Fatal(err)
	}
	stranger, err := setup.LoadTLS(certified(t, tcptest.NewAuthority(t)), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		clients                string
		nothing, mine, foreign bool // whether a client with no certificate, ours or a foreign one is accepted
	}{{"", false, true, false}, {"yes", false, true, false}, {"optional", true, true, false}, {"no", true, true, true}} {
		f := certified(t, ca)
		s, err := loadSecurity(Security{CertFile: f.Cert, KeyFile: f.Key, CAFile: f.CA, RedisClientCerts: test.clients}, "127.0.0.1:7100", nil)
		if err != nil {
			t.Fatal(err)
		}
		below, err := net.Listen("tcp", loopback(0))
		if err != nil {
			t.Fatal(err)
		}
		server := resp.New(resp.Config{})
		go server.Serve(s.listener(below, slog.New(slog.DiscardHandler)))
		for _, c := range []struct {
			shows []tls.Certificate
			want  bool
		}{{nil, test.nothing}, {mine.Certificates, test.mine}, {stranger.Certificates, test.foreign}} {
			conn, err := tls.Dial("tcp", below.Addr().String(), &tls.Config{RootCAs: mine.RootCAs, Certificates: c.shows})
			if err == nil {
				_, _ = conn.Write([]byte("PING\r\n")) // the read reports a failure
				_, err = conn.Read(make([]byte, 1))
				conn.Close()
			}
			if (err == nil) != c.want {
				t.Errorf("--tls-auth-clients %q, %d certificates: %v", test.clients, len(c.shows), err)
			}
		}
		server.Close()
	}
}

func TestOpenPortsWarning(t *testing.T) {
	for _, test := range []struct {
		listen, redis string
		security      security
		want          string
	}{
		{"127.0.0.1:7100", "[::1]:7000", security{}, ""},
		{"localhost:7100", "127.0.0.2:7000", security{}, ""},
		{"10.0.0.1:7100", "127.0.0.1:7000", security{}, "ports=10.0.0.1:7100"},
		{":7100", "0.0.0.0:7000", security{}, `ports="*:7100 0.0.0.0:7000"`},
		{":7100", ":7000", security{peers: tcp.Credentials{TLS: &tls.Config{}}, auth: tls.RequireAndVerifyClientCert}, ""},
		{":7100", ":7000", security{peers: tcp.Credentials{TLS: &tls.Config{}}, auth: tls.VerifyClientCertIfGiven}, "ports=*:7000"},
	} {
		var said strings.Builder
		c := nodeConfig{listen: test.listen, redis: test.redis, security: test.security, log: slog.New(slog.NewTextHandler(&said, nil))}
		c.warnIfOpen()
		if (said.Len() == 0) != (test.want == "") || !strings.Contains(said.String(), test.want) {
			t.Errorf("%+v: said %q, want %q", test, said.String(), test.want)
		}
	}
}

func TestOpenReplicaPortWarning(t *testing.T) {
	var said strings.Builder
	nodeConfig{listen: "127.0.0.1:7100", redis: "127.0.0.1:7000", optional: [optionalPortCount]portSetting{replicaPort: {listen: ":7300"}}, log: slog.New(slog.NewTextHandler(&said, nil))}.warnIfOpen()
	if !strings.Contains(said.String(), "ports=*:7300") {
		t.Errorf("said %q", said.String())
	}
}

func TestPasswordWarnings(t *testing.T) {
	for password, warns := range map[string]bool{
		"two words": false, "pässword": false, "secret ": true, "\tsecret": true, "secret\u00a0": true, "\u200bsecret": true, "p\xe4ss": true,
	} {
		var log strings.Builder
		_, err := loadPassword(fileWith(t, password), slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil || strings.Contains(log.String(), "WARN") != warns {
			t.Errorf("%q: %v, log %q", password, err, &log)
		}
	}
}

func TestSecretAndPasswordFromPipes(t *testing.T) {
	pipe := func(text string) string {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { r.Close() })
		w.WriteString(text)
		w.Close()
		return fmt.Sprint("/dev/fd/", r.Fd())
	}
	var log strings.Builder
	s, err := loadSecurity(Security{SecretFile: pipe(secret), PasswordFile: pipe("one")}, "", slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil || !s.password([]byte("one")) || !s.peers.Secret.Matches([]byte(secret)) || log.Len() > 0 {
		t.Errorf("%v, log %s", err, &log)
	}
}

func TestPasswordChange(t *testing.T) {
	path := filepath.Join(t.TempDir(), "password")
	save := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save("one")
	var log bytes.Buffer
	isRight, err := loadPassword(path, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil || !isRight([]byte("one")) || isRight([]byte("two")) || isRight(nil) {
		t.Fatalf("the first password is wrong, or another is right; %v", err)
	}
	save("two")
	if isRight([]byte("one")) || !isRight([]byte("two")) {
		t.Error("the old password stays")
	}
	save("")
	if !isRight([]byte("two")) || isRight(nil) || strings.Count(log.String(), "is empty") != 1 {
		t.Errorf("an empty file took the password away, or was not logged once: %s", &log)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if !isRight([]byte("two")) || strings.Count(log.String(), "no such file") != 1 {
		t.Errorf("a file that is gone took the password along, or was not logged: %s", &log)
	}
}
