package server

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// A security holds the credentials with which a node protects its connections. The zero value protects nothing.
type security struct {
	peers tcp.Credentials // for nodes and Go clients
	files Security
	host  string      // the host that the certificate must name
	redis *tls.Config // for Redis clients
	auth  tls.ClientAuthType
	// password checks the content of --password-file. It is nil without that flag.
	password func([]byte) bool
}

// loadSecurity reads all files that protect a node, and warns about likely mistakes in them. The address
// is where others dial the node, or empty if that is not known yet.
func loadSecurity(files Security, address string, log *slog.Logger) (s security, err error) {
	s.files = files
	if login := files.SentinelLogin; login != "" && login != "required" && login != optionalLogin {
		return s, fmt.Errorf("--sentinel-login %q: choose required or optional", login)
	}
	s.peers, err = setup.LoadSecret(files.SecretFile, files.SecretOptional, log)
	if err == nil && files.SecretStrict {
		s.peers, err = setup.Strict(s.peers)
	}
	if err != nil {
		return s, err
	}
	if info, err := os.Stat(files.SecretFile); err == nil && info.Mode().IsRegular() && info.Mode()&0o006 != 0 {
		log.Warn("all users of this machine can access the secret file; restrict it with chmod 600", "file", files.SecretFile)
	}
	s.password, err = loadPassword(files.PasswordFile, log)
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

// optionalLogin is the value of [Security.SentinelLogin] that is not the default.
const optionalLogin = "optional"

func (s security) sentinelLoginOptional() bool { return s.files.SentinelLogin == optionalLogin }

// profileLogin returns the check that protects profiles, or nil.
func (s security) profileLogin() func([]byte) bool {
	if !s.peers.RequiresSecret() {
		return nil
	}
	return s.peers.Secret.Matches
}

// warnOfSentinelLogin warns if other machines can use the Sentinel port without the credentials that the other client
// ports need.
func (c nodeConfig) warnOfSentinelLogin() {
	s, address := c.security, c.optional[sentinelPort].listen
	_, redisOpen := s.openPorts()
	allOpen := redisOpen && node.DefaultUserIsOpen(c.users) // warnIfOpen reports that
	reachable := address != "" && !setup.IsLoopback(address)
	if !reachable || !s.sentinelLoginOptional() || allOpen || s.auth == tls.RequireAndVerifyClientCert {
		return
	}
	c.log.Warn("anyone who reaches the Sentinel port can see the nodes' addresses and failovers, but no data; set --sentinel-login to "+
		"required if all clients can log in there", "port", setup.Shown(address))
}

// warnOfRedisHost warns if Redis clients are redirected to a host that the certificate does not name.
func (c nodeConfig) warnOfRedisHost() {
	redis, _, _ := net.SplitHostPort(c.self.Redis)
	hosts := []string{redis}
	for _, p := range optionalPorts {
		if host, _, _ := net.SplitHostPort(*p.address(&c.self)); host != "" && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	for _, host := range hosts {
		if c.security.peers.TLS != nil && c.security.certificate().VerifyHostname(host) != nil {
			c.log.Warn("the certificate is not valid for the host advertised to Redis clients, so clients that verify it will fail; add the "+
				"host as a subjectAltName", "host", host, "certificate", c.security.files.CertFile)
		}
	}
}

// clientAuth maps the values of --tls-auth-clients, which are the same as in Redis, to TLS policies.
var clientAuth = map[string]tls.ClientAuthType{
	"yes":      tls.RequireAndVerifyClientCert,
	"optional": tls.VerifyClientCertIfGiven,
	"no":       tls.NoClientCert,
}

// loadCertificate loads the node's certificate, which must name the host of the address. The address is
// empty while it is not known, so that only the files are checked.
func (s *security) loadCertificate(address string, log *slog.Logger) error {
	auth, known := clientAuth[cmp.Or(s.files.RedisClientCerts, "yes")]
	if !known {
		return fmt.Errorf("--tls-auth-clients %q: choose yes, optional or no", s.files.RedisClientCerts)
	}
	host, _, _ := net.SplitHostPort(address)
	peers, err := setup.LoadTLS(tcp.Files{Cert: s.files.CertFile, Key: s.files.KeyFile, CA: s.files.CAFile, Host: host}, log)
	if peers == nil {
		if err == nil && auth != tls.RequireAndVerifyClientCert {
			err = fmt.Errorf("--tls-auth-clients %s requires --tls-cert, --tls-key and --tls-ca", s.files.RedisClientCerts)
		}
		return err
	}
	s.peers.TLS, s.auth, s.host = peers, auth, host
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

// expiry returns a function that reports when the current certificate expires, or nil if there is no certificate.
func (s security) expiry() func() time.Time {
	if s.peers.TLS == nil {
		return nil
	}
	return func() time.Time { return s.certificate().NotAfter }
}

// plainRedis is the error that a Redis client receives if it connects without TLS.
const plainRedis = "-ERR this port requires TLS: connect with TLS, for example with redis-cli --tls\r\n"

// listener wraps a listener for Redis clients in TLS, if the node uses TLS.
func (s security) listener(l net.Listener, log *slog.Logger) net.Listener {
	if s.redis == nil {
		return l
	}
	return tcp.Secure(l, s.redis, plainRedis, log.With("for", "Redis clients"))
}
