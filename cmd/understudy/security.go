package main

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/client"
)

// A securityPath is a flag that names a secret, password or certificate file. It cannot be empty: an
// unset shell variable must not turn the protection off.
type securityPath string

func (p *securityPath) String() string { return string(*p) }

func (p *securityPath) Type() string { return "file" }

func (p *securityPath) Set(path string) error {
	if path == "" {
		return errors.New("the name of the file is empty; name a file, or omit the flag to run without this protection")
	}
	*p = securityPath(path)
	return nil
}

// secretFlags name the cluster's shared secret.
type secretFlags struct {
	file     securityPath
	optional bool
}

func (f *secretFlags) add(flags *pflag.FlagSet) {
	flags.Var(&f.file, "secret-file", "file with the cluster's shared secret, or with two secrets during a rotation")
	flags.BoolVar(&f.optional, "secret-optional", false, "also allow nodes and clients without a secret, while a running cluster introduces one")
}

// load returns credentials without TLS.
func (f secretFlags) load(log *slog.Logger) (c tcp.Credentials, err error) {
	if f.file == "" {
		if f.optional {
			err = errors.New("--secret-optional needs --secret-file")
		}
		return c, err
	}
	if c.Secret, err = tcp.LoadSecret(string(f.file), log); err != nil {
		return c, fileError("secret-file", err)
	}
	c.SecretOptional = f.optional
	return c, nil
}

// fileError describes an unusable secret or password file. The name of a missing file is left out if it
// does not look like a path, because people pass the secret itself by mistake.
func fileError(flag string, err error) error {
	if e, ok := errors.AsType[*os.PathError](err); ok && errors.Is(err, os.ErrNotExist) && !strings.ContainsAny(e.Path, "/.") {
		return fmt.Errorf("--%s: no such file in the current directory; give the name of a file, not its content", flag)
	}
	return fmt.Errorf("--%s: %w", flag, err)
}

// explain says what clients need to reach a dev cluster with these flags.
func (f secretFlags) explain(out io.Writer) {
	if f.file != "" {
		fmt.Fprintf(out, "\nwith the secret: understudy … --secret-file %s\n"+
			"                 REDISCLI_AUTH=PASSWORD redis-cli …  (the secret, or the content of --password-file)\n", f.file)
	}
}

// clientCredentials returns the credentials of a process that only dials.
func clientCredentials(secret secretFlags, files tlsFlags, log *slog.Logger) (c tcp.Credentials, err error) {
	if c, err = secret.load(log); err == nil {
		c.TLS, err = files.load("", log)
	}
	return c, err
}

// clientConfig returns the configuration of a client with these credentials.
func clientConfig(c tcp.Credentials, log *slog.Logger, addresses ...string) client.Config {
	return client.Config{Addresses: addresses, TLS: c.TLS, Secret: c.Secret, SecretOptional: c.SecretOptional, Log: log}
}

// secretMismatch returns an error if a joining process should give up because of its secret. It keeps
// waiting if more waiting processes share its secret than refuse it, since the mistake is then elsewhere.
func secretMismatch(found probeResults) error {
	var refusals []error
	for _, a := range found.failed {
		if errors.Is(a.Err, tcp.ErrSecret) {
			refusals = append(refusals, a.Err)
		}
	}
	if len(refusals) == 0 || len(refusals) < len(found.waiting) {
		return nil
	}
	return fmt.Errorf("cannot join: %w", refusals[0])
}

// A security is how a node protects its connections. The zero value does not.
type security struct {
	peers tcp.Credentials // for nodes and Go clients
	files nodeTLSFlags
	redis *tls.Config // for Redis clients
	auth  tls.ClientAuthType
	// password checks the content of --password-file. It is nil without that flag.
	password func([]byte) bool
}

// loadSecurity reads all files that protect a node, and warns about likely mistakes in them. The address
// is where others dial the node, or empty if that is not known yet.
func loadSecurity(secret secretFlags, password passwordPath, files nodeTLSFlags, address string, log *slog.Logger) (s security, err error) {
	s.files = files
	if s.peers, err = secret.load(log); err != nil {
		return s, err
	}
	if info, err := os.Stat(string(secret.file)); err == nil && info.Mode().IsRegular() && info.Mode()&0o006 != 0 {
		log.Warn("all users of this machine can access the secret file; restrict it with chmod 600", "file", string(secret.file))
	}
	s.password, err = password.judge(log)
	return s, cmp.Or(err, s.loadCertificate(address, log))
}

// redisLogin returns the check for AUTH, or nil, and whether clients may skip AUTH. A separate password
// takes precedence, so that Redis clients need not know the secret or send it over the network.
func (s security) redisLogin() (check func([]byte) bool, optional bool) {
	if s.password != nil || s.peers.Secret == nil {
		return s.password, false
	}
	return s.peers.Secret.Matches, s.peers.SecretOptional
}

// profileLogin returns the check that protects profiles, or nil.
func (s security) profileLogin() func([]byte) bool {
	if !s.peers.RequiresSecret() {
		return nil
	}
	return s.peers.Secret.Matches
}

// openPorts reports which ports accept clients without any credentials.
func (s security) openPorts() (peer, redis bool) {
	if s.peers.RequiresSecret() {
		return false, false
	}
	return s.peers.TLS == nil, s.auth != tls.RequireAndVerifyClientCert && s.password == nil
}

// warnIfOpen warns about ports that need no credentials. Loopback ports are exempt only on a node without
// any protection, whose operator expects none.
func (c serverConfig) warnIfOpen() {
	s := c.security
	protected := s.password != nil || s.peers != tcp.Credentials{}
	peer, redis := s.openPorts()
	var names, addresses []string
	if peer && (protected || !isLoopback(c.listen)) {
		names, addresses = append(names, "peer"), append(addresses, shown(c.listen))
	}
	if redis && (protected || !isLoopback(c.redis)) {
		names, addresses = append(names, "redis"), append(addresses, shown(c.redis))
	}
	if len(names) == 0 {
		return
	}
	fix := "give all nodes --secret-file"
	if s.peers.SecretOptional {
		fix = "remove --secret-optional once all nodes and clients have the secret"
	} else if s.password != nil {
		fix = "--password-file protects only the Redis port, so " + fix
	}
	c.log.Warn(describeOpenPorts(names)+"; "+fix, "ports", strings.Join(addresses, " "))
}

func describeOpenPorts(names []string) string {
	if len(names) == 1 {
		return "the " + names[0] + " port is open: anyone who reaches it can read, change and delete all data"
	}
	return "the " + strings.Join(names, " and ") + " ports are open: anyone who reaches them can read, change and delete all data"
}

// warnOfRedisHost warns if Redis clients are redirected to a host that the certificate does not name.
func (c serverConfig) warnOfRedisHost() {
	host, _, _ := net.SplitHostPort(c.self.Redis)
	if c.security.peers.TLS != nil && c.security.certificate().VerifyHostname(host) != nil {
		c.log.Warn("the certificate does not name the host that is advertised to Redis clients, so clients that verify it will fail; "+
			"add the host as a subjectAltName", "host", host, "certificate", c.security.files.cert)
	}
}

// isLoopback reports whether only this machine reaches an address.
func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip, noIP := netip.ParseAddr(host)
	return err == nil && (noIP == nil && ip.Unmap().IsLoopback() || noIP != nil && isLocalhost(host))
}
