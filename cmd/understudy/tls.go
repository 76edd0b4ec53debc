package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/actors/tcp"
)

// tlsFlags name the files of TLS. Without them there is none.
type tlsFlags struct {
	cert, key, ca string
}

func (f *tlsFlags) add(flags *pflag.FlagSet, whose string) {
	flags.Var((*securityPath)(&f.cert), "tls-cert", "use TLS, with this certificate "+whose+", a PEM file")
	flags.Var((*securityPath)(&f.key), "tls-key", "the private key of --tls-cert, a PEM file")
	flags.Var((*securityPath)(&f.ca), "tls-ca", "the authorities whose certificates are accepted, a PEM file")
}

// load returns the configuration that the flags ask for, nil for none. The host is where
// others dial this process; it is empty if they do not.
func (f tlsFlags) load(host string, log *slog.Logger) (*tls.Config, error) {
	if f == (tlsFlags{}) {
		return nil, nil
	}
	for _, flag := range [][2]string{{"tls-cert", f.cert}, {"tls-key", f.key}, {"tls-ca", f.ca}} {
		if flag[1] == "" {
			return nil, fmt.Errorf("--%s is missing: both sides show a certificate, "+
				"which takes --tls-cert, --tls-key and --tls-ca", flag[0])
		}
	}
	c, err := tcp.LoadTLS(tcp.Files{Cert: f.cert, Key: f.key, CA: f.ca, Host: host}, log)
	if err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return c, nil
}

// loadRedis is load for a Redis client, which some servers ask for no certificate.
func (f tlsFlags) loadRedis() (*tls.Config, error) {
	if f.ca == "" || f.cert != "" || f.key != "" {
		return f.load("", nil)
	}
	pem, err := os.ReadFile(f.ca)
	if err != nil {
		return nil, fmt.Errorf("--tls-ca: %w", err)
	}
	c := &tls.Config{RootCAs: x509.NewCertPool()}
	if !c.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("--tls-ca: %s holds no certificate in PEM", f.ca)
	}
	return c, nil
}

// arguments are the flags again, for another command.
func (f tlsFlags) arguments() (args []string) {
	for _, flag := range [][2]string{{"--tls-cert", f.cert}, {"--tls-key", f.key}, {"--tls-ca", f.ca}} {
		if flag[1] != "" {
			args = append(args, flag[:]...)
		}
	}
	return args
}

// nodeTLSFlags are those of a node, which also serves Redis clients.
type nodeTLSFlags struct {
	tlsFlags
	clients string
}

// clientAuth is what --tls-auth-clients means, in the words of Redis.
var clientAuth = map[string]tls.ClientAuthType{
	"yes":      tls.RequireAndVerifyClientCert,
	"optional": tls.VerifyClientCertIfGiven,
	"no":       tls.NoClientCert,
}

func (f *nodeTLSFlags) add(flags *pflag.FlagSet) {
	f.tlsFlags.add(flags, "for nodes and clients")
	flags.StringVar(&f.clients, "tls-auth-clients", "yes",
		"whether Redis clients must show a certificate: yes, optional or no; nodes and Go clients always must")
}

// loadCertificate loads the node's certificate, which must name the host of the address. The address is
// empty while it is not known, so that only the files are checked.
func (s *security) loadCertificate(address string, log *slog.Logger) error {
	auth, known := clientAuth[cmp.Or(s.files.clients, "yes")]
	if !known {
		return fmt.Errorf("--tls-auth-clients %q: choose yes, optional or no", s.files.clients)
	}
	host, _, _ := net.SplitHostPort(address)
	peers, err := s.files.load(host, log)
	if peers == nil {
		if err == nil && auth != tls.RequireAndVerifyClientCert {
			err = fmt.Errorf("--tls-auth-clients %s: there is no TLS without --tls-cert, --tls-key and --tls-ca", s.files.clients)
		}
		return err
	}
	s.peers.TLS, s.auth = peers, auth
	s.redis = &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := peers.GetConfigForClient(h)
		if err == nil {
			c = c.Clone()
			c.ClientAuth = auth
		}
		return c, err
	}}
	return nil
}

// certificate returns the certificate in use. The node must have TLS.
func (s security) certificate() *x509.Certificate {
	c, _ := s.peers.TLS.GetConfigForClient(nil) // never fails: unusable files are logged
	return c.Certificates[0].Leaf
}

// expiry tells the metrics when the certificate in use ends; nil if there is none.
func (s security) expiry() func() time.Time {
	if s.peers.TLS == nil {
		return nil
	}
	return func() time.Time { return s.certificate().NotAfter }
}

// plainRedis is what a Redis client reads that does not use TLS.
const plainRedis = "-ERR this port takes TLS only: connect with TLS, as redis-cli --tls does\r\n"

// listener protects the one for Redis clients.
func (s security) listener(l net.Listener, log *slog.Logger) net.Listener {
	if s.redis == nil {
		return l
	}
	return tcp.Secure(l, s.redis, plainRedis, log.With("for", "Redis clients"))
}

// watchInterval is how often the files of certificates are looked at while no client
// connects, so that the log soon tells what becomes of a change.
const watchInterval = 5 * time.Second

func (s security) watch(ctx context.Context) {
	for s.peers.TLS != nil && ctx.Err() == nil {
		s.certificate()
		sleep(ctx, watchInterval)
	}
}

// explain says what commands need to reach a node with these flags.
func (f tlsFlags) explain(out io.Writer) {
	if f != (tlsFlags{}) {
		fmt.Fprintf(out, "\nwith TLS: redis-cli … --tls --cacert %s --cert %s --key %s\n          understudy … %s\n",
			f.ca, f.cert, f.key, strings.Join(f.arguments(), " "))
	}
}
