package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
)

func watchCredentials(t *testing.T, files Security) *credentialWatch {
	log := slog.New(slog.DiscardHandler)
	s, err := loadSecurity(files, "127.0.0.1:7100", log)
	if err != nil {
		t.Fatal(err)
	}
	return newCredentialWatch(nodeConfig{security: s, log: log})
}

func TestUnusableCredentialFilesAreReported(t *testing.T) {
	ca := tcptest.NewAuthority(t)
	f := certified(t, ca)
	files := Security{CertFile: f.Cert, KeyFile: f.Key, CAFile: f.CA, SecretFile: fileWith(t, secret), PasswordFile: fileWith(t, "password")}
	w := watchCredentials(t, files)
	renew := func(host string) func() error {
		return func() error {
			ca.Issue(filepath.Dir(f.Cert), tcptest.Leaf{Hosts: []string{host}})
			return nil
		}
	}
	write := func(path, text string) func() error {
		return func() error { return os.WriteFile(path, []byte(text), 0o600) }
	}
	for _, test := range []struct {
		spoil, repair func() error
		want          string
	}{
		{renew("127.0.0.8"), renew("127.0.0.1"), "is not valid for this node's advertised host"},
		{func() error { return os.Remove(f.Key) }, renew("127.0.0.1"), "no such file"},
		{write(files.SecretFile, "short"), write(files.SecretFile, secret), "--secret-file"},
		{write(files.PasswordFile, ""), write(files.PasswordFile, "new"), "--password-file"},
	} {
		after := func(change func() error) string {
			if err := change(); err != nil {
				t.Fatal(err)
			}
			w.check(time.Now())
			return w.status().Rejected
		}
		if got := after(test.spoil); got != "" {
			t.Errorf("files that may be in the middle of a change are reported: %s", got)
		}
		if got := after(func() error { return nil }); !strings.Contains(got, test.want) {
			t.Errorf("the report is %q, want %q", got, test.want)
		}
		if got := after(test.repair); got != "" {
			t.Errorf("repaired files are reported: %s", got)
		}
	}
}

// The CA of these tests is valid from yesterday until tomorrow.
func TestExpiringCertificatesAreReported(t *testing.T) {
	const day = 24 * time.Hour
	for _, test := range []struct {
		age, left       time.Duration // the certificate's age and remaining validity
		certificate, ca bool
	}{
		{age: time.Hour, left: time.Hour},
		{age: time.Hour, left: 5 * time.Minute, certificate: true},
		{age: time.Hour, left: 365 * day, ca: true},
		{age: 355 * day, left: 10 * day, certificate: true, ca: true},
	} {
		now := time.Now()
		leaf := tcptest.Leaf{Hosts: []string{"127.0.0.1"}, From: now.Add(-test.age), Until: now.Add(test.left)}
		f := tcptest.NewAuthority(t).Issue(t.TempDir(), leaf)
		w := watchCredentials(t, Security{CertFile: f.Cert, KeyFile: f.Key, CAFile: f.CA})
		w.check(now)
		s := w.status()
		if s.CertificateExpiring != test.certificate || s.CAExpiring != test.ca || time.Unix(int64(s.CAExpiry), 0).Sub(now).Round(time.Hour) != day {
			t.Errorf("%+v is reported as %+v", test, s)
		}
	}
}
