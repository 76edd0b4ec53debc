package tcp

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Files holds the paths of a process's TLS files, all in PEM format.
type Files struct {
	Cert string // its certificate, followed by any intermediate certificates
	Key  string // the private key of the certificate
	CA   string // the certificates of the CAs that it trusts
	// Host is the host at which others dial this process, for which its certificate must be valid. It is empty for a
	// process that only dials.
	Host string
}

// checkInterval is the minimum time between two checks of the files for changes.
const checkInterval = time.Second

// LoadTLS returns a mutual TLS configuration that reloads its files when they change. If the new files are invalid, the
// error is logged once and the previous files stay in use. A nil log selects [slog.Default].
//
// The configuration is meant for [Config.TLS], where each new connection uses the newest files. If it is used directly
// with crypto/tls, accepted connections also use the newest files, but dialed connections keep the initial CAs.
func LoadTLS(f Files, log *slog.Logger) (*tls.Config, error) {
	c, err := loadCertificates(f, cmp.Or(log, slog.Default()), time.Now())
	if err != nil {
		return nil, err
	}
	config := c.current.Load().Clone()
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return c.newest(time.Now()), nil }
	return config, nil
}

// certificates holds the last valid configuration that was loaded from the files.
type certificates struct {
	files   Files
	log     *slog.Logger
	current atomic.Pointer[tls.Config]

	mu       sync.Mutex // held while the files are checked
	checked  time.Time
	sum      [sha256.Size]byte // hash of the contents in use
	failed   [sha256.Size]byte // hash of the contents that failed to load at the last check
	reported [sha256.Size]byte // hash of the contents whose error was last logged
	age      age               // the certificate's age at the last check, to log each change once
}

func loadCertificates(f Files, log *slog.Logger, now time.Time) (*certificates, error) {
	contents, err := f.read()
	if err != nil {
		return nil, err
	}
	config, err := contents.config(f, now)
	if err != nil {
		return nil, err
	}
	c := &certificates{files: f, log: log, checked: now, sum: contents.sum()}
	c.current.Store(config)
	return c, nil
}

// An age classifies how close a certificate is to expiry.
type age int

const (
	fresh age = iota
	old       // it expires soon and should have been replaced
	expired
)

// lateRenewal is how long before its expiry a certificate should have been replaced. For a short-lived certificate, a
// fifth of its validity period applies instead.
const lateRenewal = 7 * 24 * time.Hour

func ageOf(c *x509.Certificate, now time.Time) age {
	switch left := c.NotAfter.Sub(now); {
	case left < 0:
		return expired
	case left < min(lateRenewal, c.NotAfter.Sub(c.NotBefore)/5):
		return old
	}
	return fresh
}

// newest returns the configuration for a new handshake. At most one handshake at a time blocks on reading the files.
func (c *certificates) newest(now time.Time) *tls.Config {
	if c.mu.TryLock() {
		defer c.mu.Unlock()
		if now.Sub(c.checked) >= checkInterval {
			c.checked = now
			c.reload(now)
		}
	}
	return c.current.Load()
}

// reload reads the files, and uses them if they have changed and are valid. It logs an error only when it sees the same
// invalid contents twice, because the files are replaced one at a time.
func (c *certificates) reload(now time.Time) {
	c.warnOfExpiry(now)
	contents, err := c.files.read()
	sum := contents.sum()
	if err == nil && sum == c.sum {
		c.failed, c.reported = sum, sum // so that an error that recurs is logged again
		return
	}
	var config *tls.Config
	if err == nil {
		config, err = contents.config(c.files, now)
	}
	switch {
	case err == nil:
		c.current.Store(config)
		c.sum, c.age = sum, fresh
		c.log.Info("loaded new certificates", "certificate", c.files.Cert, "expires", expiry(config))
	case sum != c.failed:
		c.failed = sum
	case sum != c.reported:
		c.reported = sum
		c.log.Error("cannot load the changed certificate files; keeping the previous certificates",
			"error", err, "expires", expiry(c.current.Load()))
	}
}

// warnOfExpiry logs once that the certificate expires soon, and once that it has expired.
func (c *certificates) warnOfExpiry(now time.Time) {
	was := c.age
	c.age = ageOf(c.current.Load().Certificates[0].Leaf, now)
	switch {
	case c.age <= was:
	case c.age == old:
		c.log.Warn("the certificate expires soon: replace the file; no restart is needed",
			"certificate", c.files.Cert, "expires", expiry(c.current.Load()))
	default:
		c.log.Error("the certificate has expired, so other processes reject it: replace the file; no restart is needed",
			"certificate", c.files.Cert, "expired", expiry(c.current.Load()))
	}
}

func expiry(c *tls.Config) time.Time { return c.Certificates[0].Leaf.NotAfter }

// contents holds the contents of the files, in the order of the fields of [Files].
type contents [3][]byte

func (f Files) read() (c contents, err error) {
	for i, path := range []string{f.Cert, f.Key, f.CA} {
		b, failed := os.ReadFile(path)
		if bytes.HasPrefix(b, []byte("\xff\xfe")) || bytes.HasPrefix(b, []byte("\xfe\xff")) {
			failed = fmt.Errorf("%s is UTF-16: save it as UTF-8", path)
		}
		c[i], err = bytes.TrimPrefix(b, []byte("\ufeff")), cmp.Or(err, failed) // some Windows editors add a byte order mark
	}
	return c, err
}

func (c contents) sum() [sha256.Size]byte {
	var all []byte
	for _, b := range c {
		one := sha256.Sum256(b)
		all = append(all, one[:]...)
	}
	return sha256.Sum256(all)
}

// config builds a TLS configuration from the contents. It rejects certificates that the other side would reject, so
// that the operator sees the error on this process.
func (c contents) config(f Files, now time.Time) (*tls.Config, error) {
	pair, err := tls.X509KeyPair(c[0], c[1])
	if err != nil {
		return nil, c.explainPair(f, err)
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(c[2]) {
		return nil, fmt.Errorf("%s contains no PEM certificate: specify the certificate of the CA that signed %s", f.CA, f.Cert)
	}
	intermediates := x509.NewCertPool()
	for _, der := range pair.Certificate[1:] {
		if one, err := x509.ParseCertificate(der); err == nil {
			intermediates.AddCert(one)
		}
	}
	uses := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if f.Host != "" {
		uses = append(uses, x509.ExtKeyUsageServerAuth)
	}
	for _, use := range uses {
		_, err := pair.Leaf.Verify(x509.VerifyOptions{
			Roots: authorities, Intermediates: intermediates, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{use},
		})
		if err != nil {
			return nil, c.explainLeaf(f, pair.Leaf, now, err)
		}
	}
	if f.Host != "" {
		if err := pair.Leaf.VerifyHostname(f.Host); err != nil {
			return nil, fmt.Errorf("certificate %s is not valid for this node's advertised host %s: issue one with that host as a "+
				"subjectAltName (%w)", f.Cert, f.Host, err)
		}
	}
	return &tls.Config{
		Certificates: []tls.Certificate{pair},
		RootCAs:      authorities,
		ClientCAs:    authorities,
		ClientAuth:   tls.RequireAndVerifyClientCert,
		MinVersion:   tls.VersionTLS12,
		// A resumed session would skip certificate verification.
		SessionTicketsDisabled: true,
	}, nil
}

// explainPair explains why a certificate and a key could not be loaded as a pair.
func (c contents) explainPair(f Files, err error) error {
	const begin = "-----BEGIN "
	has := func(b []byte, what string) bool { return bytes.Contains(b, []byte(what)) }
	switch {
	case !has(c[0], begin+"CERTIFICATE") && has(c[1], begin+"CERTIFICATE"):
		return fmt.Errorf("%s contains no certificate, but %s does: the certificate and key files are swapped", f.Cert, f.Key)
	case !has(c[0], begin+"CERTIFICATE"):
		return fmt.Errorf("%s contains no PEM certificate (expected %sCERTIFICATE-----)", f.Cert, begin)
	case has(c[1], "ENCRYPTED"):
		return fmt.Errorf("the key in %s is encrypted: remove the passphrase with 'openssl pkey -in %s -out FILE', and make FILE readable "+
			"only by this process's user", f.Key, f.Key)
	case !has(c[1], "PRIVATE KEY"):
		return fmt.Errorf("%s contains no PEM private key (expected %sPRIVATE KEY-----)", f.Key, begin)
	}
	if strings.Contains(err.Error(), "does not match") {
		return fmt.Errorf("the key in %s does not match the certificate in %s: %w", f.Key, f.Cert, err)
	}
	return fmt.Errorf("certificate %s and key %s: %w", f.Cert, f.Key, err)
}

// explainLeaf explains why other processes would reject a certificate.
func (c contents) explainLeaf(f Files, leaf *x509.Certificate, now time.Time, err error) error {
	var invalid x509.CertificateInvalidError
	var unknown x509.UnknownAuthorityError
	switch {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("certificate %s expired at %v: issue a new one", f.Cert, leaf.NotAfter)
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("certificate %s is not valid until %v: wait, or correct this machine's clock", f.Cert, leaf.NotBefore)
	case errors.As(err, &unknown):
		return fmt.Errorf("certificate %s was not signed by any CA in %s; if there is an intermediate CA, append its certificate to %s: %w", f.Cert, f.CA, f.Cert, err)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Errorf("a CA certificate in %s has expired or is not valid yet: %w", f.CA, err)
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage && f.Host != "":
		return fmt.Errorf("certificate %s is not valid for both server and client use, which a node requires: its extendedKeyUsage must be "+
			"serverAuth,clientAuth or absent", f.Cert)
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return fmt.Errorf("certificate %s is not valid for client use: its extendedKeyUsage must include clientAuth or be absent", f.Cert)
	}
	return fmt.Errorf("certificate %s: %w", f.Cert, err)
}
