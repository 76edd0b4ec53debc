package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/actors/tcp"
)

// tlsFlags name the files of TLS. Without them there is none.
type tlsFlags struct {
	cert, key, ca string
}

func (f *tlsFlags) add(flags *pflag.FlagSet, whose string) {
	flags.StringVar(&f.cert, "tls-cert", "", "use TLS, with this certificate "+whose+", a PEM file")
	flags.StringVar(&f.key, "tls-key", "", "the private key of --tls-cert, a PEM file")
	flags.StringVar(&f.ca, "tls-ca", "", "the authorities whose certificates are accepted, a PEM file")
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

// A security is how a node protects its connections. The zero value does not.
type security struct {
	peers *tls.Config // for nodes and Go clients
	redis *tls.Config // for Redis clients
	auth  tls.ClientAuthType
	cert  string // the file of the certificate
}

// expiry tells the metrics when the certificate in use ends; nil if there is none.
func (s security) expiry() func() time.Time {
	if s.peers == nil {
		return nil
	}
	return func() time.Time {
		c, err := s.peers.GetConfigForClient(nil)
		if err != nil || len(c.Certificates) == 0 || c.Certificates[0].Leaf == nil {
			return time.Time{}
		}
		return c.Certificates[0].Leaf.NotAfter
	}
}

// load returns what the flags ask for. The address is where others dial the node.
func (f nodeTLSFlags) load(address string, log *slog.Logger) (security, error) {
	auth, known := clientAuth[cmp.Or(f.clients, "yes")]
	if !known {
		return security{}, fmt.Errorf("--tls-auth-clients %q: choose yes, optional or no", f.clients)
	}
	host, _, _ := net.SplitHostPort(address)
	peers, err := f.tlsFlags.load(host, log)
	if peers == nil {
		if err == nil && auth != tls.RequireAndVerifyClientCert {
			err = fmt.Errorf("--tls-auth-clients %s: there is no TLS without --tls-cert, --tls-key and --tls-ca", f.clients)
		}
		return security{}, err
	}
	redis := &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := peers.GetConfigForClient(h)
		if err == nil {
			c = c.Clone()
			c.ClientAuth = auth
		}
		return c, err
	}}
	return security{peers: peers, redis: redis, auth: auth, cert: f.cert}, nil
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
	for s.peers != nil && ctx.Err() == nil {
		_, _ = s.peers.GetConfigForClient(nil) // what is wrong is in the log
		sleep(ctx, watchInterval)
	}
}

// warnIfOpen warns if ports are open to the network without a certificate or password.
func (c serverConfig) warnIfOpen() {
	var open []string
	if c.security.peers == nil && !isLoopback(c.listen) {
		open = append(open, shown(c.listen))
	}
	if c.security.auth != tls.RequireAndVerifyClientCert && c.settings.password == "" && !isLoopback(c.redis) {
		open = append(open, shown(c.redis))
	}
	if len(open) > 0 {
		c.log.Warn("anyone who reaches these ports can read, change and delete all data: give the nodes certificates "+
			"(--tls-cert, --tls-key, --tls-ca) and Redis clients a password (--password-file), or let only machines "+
			"that you trust reach them", "ports", strings.Join(open, " "))
	}
}

// isLoopback reports whether only this machine reaches an address.
func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip, noIP := netip.ParseAddr(host)
	return err == nil && (noIP == nil && ip.Unmap().IsLoopback() || noIP != nil && isLocalhost(host))
}

// explain says what commands need to reach a node with these flags.
func (f tlsFlags) explain(out io.Writer) {
	if f != (tlsFlags{}) {
		fmt.Fprintf(out, "\nwith TLS: redis-cli … --tls --cacert %s --cert %s --key %s\n          understudy … %s\n",
			f.ca, f.cert, f.key, strings.Join(f.arguments(), " "))
	}
}

// maxPasswordBytes is the longest password that a client can send before it has logged in.
const maxPasswordBytes = 16 << 10

// A passwordPath is a flag that names a file with a password for Redis clients. It cannot be
// empty: a variable that is not set must not leave a node without a password.
type passwordPath string

func (p *passwordPath) String() string { return string(*p) }

func (p *passwordPath) Type() string { return "file" }

func (p *passwordPath) Set(path string) error {
	if path == "" {
		return errors.New("the name of the file is empty; leave the flag, or the variable, out for no password")
	}
	*p = passwordPath(path)
	return nil
}

// read returns the password, or nil if there is no file.
func (p passwordPath) read() ([]byte, error) {
	if p == "" {
		return nil, nil
	}
	return readPassword(string(p))
}

func (p passwordPath) validate() error {
	_, err := p.read()
	return err
}

// readPassword returns the password in a file: all of it but one line end, and the mark that
// Windows puts at the beginning.
func readPassword(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("--password-file: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxPasswordBytes+16))
	if err != nil {
		return nil, fmt.Errorf("--password-file: %w", err)
	}
	password := bytes.TrimPrefix(text, []byte("\ufeff"))
	password = bytes.TrimSuffix(bytes.TrimSuffix(password, []byte("\n")), []byte("\r"))
	problem := ""
	switch {
	case len(password) == 0:
		problem = "is empty"
	case bytes.HasPrefix(text, []byte("\xff\xfe")), bytes.HasPrefix(text, []byte("\xfe\xff")):
		problem = "is UTF-16: save it as UTF-8"
	case bytes.ContainsAny(password, "\r\n\x00"):
		problem = "has more than one line: it holds the password and nothing else"
	case len(password) > maxPasswordBytes:
		problem = fmt.Sprintf("has more than %d bytes", maxPasswordBytes)
	}
	if problem != "" {
		return nil, fmt.Errorf("--password-file: %s %s", path, problem)
	}
	return password, nil
}

// A passwordFile knows the password that its file has at the moment.
type passwordFile struct {
	path string
	log  *slog.Logger

	mu      sync.Mutex
	current [sha256.Size]byte
	problem string // of the file as it is now, for which the last good password stands
}

// judge returns what decides about passwords, or nil if there is no file, and so no password.
func (p passwordPath) judge(log *slog.Logger) (func([]byte) bool, error) {
	password, err := p.read()
	if password == nil || err != nil {
		return nil, err
	}
	f := &passwordFile{path: string(p), log: log, current: sha256.Sum256(password)}
	return f.isRight, nil
}

// isRight reads the file for each login, so that a new password needs no restart.
func (f *passwordFile) isRight(given []byte) bool {
	right, sum := f.read(), sha256.Sum256(given)
	return subtle.ConstantTimeCompare(right[:], sum[:]) == 1
}

func (f *passwordFile) read() [sha256.Size]byte {
	password, err := readPassword(f.path)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		if f.problem != err.Error() {
			f.problem = err.Error()
			f.log.Error("the password stays as it was, for its file cannot be used", "error", err)
		}
		return f.current
	}
	f.problem = ""
	if sum := sha256.Sum256(password); sum != f.current {
		f.current = sum
		f.log.Info("the password has changed", "file", f.path)
	}
	return f.current
}
