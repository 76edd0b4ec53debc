package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/kv/wire"
)

const (
	// credentialInterval is how often the credential files are checked.
	credentialInterval = 2 * time.Second
	// expiryNotice is how long before its expiry a certificate needs attention, as in the alert rules.
	expiryNotice = 14 * 24 * time.Hour
)

// A credentialWatch finds credentials that work now but will fail later. A running node keeps its previous credentials
// when their files become unusable, but it cannot start with such files.
type credentialWatch struct {
	security security
	log      *slog.Logger
	newest   atomic.Pointer[wire.Credentials]

	failed   bool        // the previous check found an unusable file
	verified *tls.Config // the configuration in which ca was found
	ca       *x509.Certificate
}

func newCredentialWatch(c nodeConfig) *credentialWatch {
	w := &credentialWatch{security: c.security, log: c.log}
	w.newest.Store(new(wire.Credentials))
	return w
}

// status returns the result of the last check. It does not block.
func (w *credentialWatch) status() wire.Credentials { return *w.newest.Load() }

func (w *credentialWatch) run(ctx context.Context) {
	for ; ctx.Err() == nil; sleep(ctx, credentialInterval) {
		w.check(time.Now())
	}
}

// check reports an unusable file only if the previous check has found one too, because files are replaced one at a time.
func (w *credentialWatch) check(now time.Time) {
	var s wire.Credentials
	err := w.loadFiles()
	if err != nil && w.failed {
		s.Rejected = err.Error()
	}
	w.failed = err != nil
	if w.security.peers.TLS != nil {
		w.checkExpiry(&s, now)
	}
	if old := w.newest.Swap(&s); s.CAExpiring && !old.CAExpiring {
		w.log.Warn("the CA certificate expires soon: add a new CA to the CA files of all nodes and clients, and then renew their certificates",
			"subject", w.ca.Subject.String(), "expires", w.ca.NotAfter)
	}
}

// loadFiles returns the error with which the node would fail to load its credentials at its next start.
func (w *credentialWatch) loadFiles() error {
	var certificate, secret, password error
	f := w.security.files
	if canReread(f.CertFile) && canReread(f.KeyFile) && canReread(f.CAFile) {
		_, certificate = tcp.LoadTLS(tcp.Files{Cert: f.CertFile, Key: f.KeyFile, CA: f.CAFile, Host: w.security.host}, w.log)
	}
	if canReread(f.SecretFile) {
		_, secret = setup.LoadSecret(f.SecretFile, false, w.log)
	}
	if canReread(f.PasswordFile) {
		_, password = setup.ReadPassword(f.PasswordFile)
	}
	return cmp.Or(certificate, secret, password)
}

// canReread reports whether a path is set, and does not name something that can be read only once, such as a pipe.
func canReread(path string) bool {
	info, err := os.Stat(path)
	return path != "" && (err != nil || info.Mode().IsRegular() || info.IsDir())
}

// checkExpiry adds the expiry of the certificates in use to s.
func (w *credentialWatch) checkExpiry(s *wire.Credentials, now time.Time) {
	config, _ := w.security.peers.TLS.GetConfigForClient(nil) // never fails; it also loads changed files and logs their errors
	leaf := config.Certificates[0].Leaf
	s.CertificateExpiry, s.CertificateExpiring = uint64(leaf.NotAfter.Unix()), isLate(leaf, now)
	if config != w.verified {
		w.verified, w.ca = config, limitingCA(config, now)
	}
	if w.ca == nil {
		return
	}
	// A short-lived CA is fine as long as it outlives the certificates that it signs.
	cutsShort := !w.ca.NotAfter.After(leaf.NotAfter) && w.ca.NotAfter.Sub(now) < expiryNotice
	s.CAExpiry, s.CAExpiring = uint64(w.ca.NotAfter.Unix()), cutsShort || isLate(w.ca, now)
}

// isLate reports whether a certificate should have been renewed by now. A short-lived certificate is late only in the
// last fifth of its validity.
func isLate(c *x509.Certificate, now time.Time) bool {
	return c.NotAfter.Sub(now) < min(expiryNotice, c.NotAfter.Sub(c.NotBefore)/5)
}

// limitingCA returns the root or intermediate certificate whose expiry ends the last valid chain of the configuration's
// certificate. It returns nil if there is no such chain, or if the certificate is its own root.
func limitingCA(config *tls.Config, now time.Time) (limit *x509.Certificate) {
	pair, intermediates := config.Certificates[0], x509.NewCertPool()
	for _, der := range pair.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			intermediates.AddCert(c)
		}
	}
	chains, _ := pair.Leaf.Verify(x509.VerifyOptions{Roots: config.RootCAs, Intermediates: intermediates, CurrentTime: now})
	for _, chain := range chains {
		if len(chain) == 1 {
			return nil
		}
		first := slices.MinFunc(chain[1:], func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if limit == nil || first.NotAfter.After(limit.NotAfter) {
			limit = first
		}
	}
	return limit
}
