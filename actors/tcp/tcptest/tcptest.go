// Package tcptest creates certificates for tests.
package tcptest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// An Authority is a temporary CA for one test.
type Authority struct {
	t    testing.TB
	key  *ecdsa.PrivateKey
	cert *x509.Certificate
}

// A Leaf describes a certificate to issue. By default, it is valid from an hour ago until an hour from now, and for all
// uses.
type Leaf struct {
	Hosts       []string // names and IP addresses
	From, Until time.Time
	Uses        []x509.ExtKeyUsage
}

// Paths holds the paths of PEM files.
type Paths struct{ Cert, Key, CA string }

// NewAuthority creates a CA.
func NewAuthority(t testing.TB) *Authority {
	a := &Authority{t: t, key: newKey(t)}
	a.cert = &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "authority"},
		NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	var err error
	if a.cert, err = x509.ParseCertificate(a.sign(a.cert, a.key.Public())); err != nil {
		t.Fatal(err)
	}
	return a
}

// Issue writes a new certificate, its key and the CA's certificate to dir.
func (a *Authority) Issue(dir string, l Leaf) Paths {
	a.t.Helper()
	if l.From.IsZero() {
		l.From = time.Now().Add(-time.Hour)
	}
	if l.Until.IsZero() {
		l.Until = time.Now().Add(time.Hour)
	}
	leaf := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: "leaf"},
		NotBefore: l.From, NotAfter: l.Until, ExtKeyUsage: l.Uses,
	}
	for _, host := range l.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			leaf.IPAddresses = append(leaf.IPAddresses, ip)
		} else {
			leaf.DNSNames = append(leaf.DNSNames, host)
		}
	}
	key := newKey(a.t)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	return Paths{
		Cert: a.write(dir, "cert.pem", "CERTIFICATE", a.sign(leaf, key.Public())),
		Key:  a.write(dir, "key.pem", "PRIVATE KEY", private),
		CA:   a.write(dir, "ca.pem", "CERTIFICATE", a.cert.Raw),
	}
}

func (a *Authority) sign(c *x509.Certificate, key crypto.PublicKey) []byte {
	der, err := x509.CreateCertificate(rand.Reader, c, a.cert, key, a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	return der
}

func (a *Authority) write(dir, name, kind string, der []byte) string {
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		a.t.Fatal(err)
	}
	return path
}

func newKey(t testing.TB) *ecdsa.PrivateKey {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}
