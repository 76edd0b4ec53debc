package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// tlsFlags name the files of TLS. Without them there is none.
type tlsFlags struct {
	cert, key, ca string
}

func (f *tlsFlags) add(flags *pflag.FlagSet, whose string) {
	flags.Var((*securityPath)(&f.cert), "tls-cert", "PEM file with the certificate "+whose+"; enables TLS")
	flags.Var((*securityPath)(&f.key), "tls-key", "PEM file with the private key of --tls-cert")
	flags.Var((*securityPath)(&f.ca), "tls-ca", "PEM file with the trusted CA certificates")
}

// load returns the configuration that the flags ask for, nil for none. The host is where
// others dial this process; it is empty if they do not.
func (f tlsFlags) load(host string, log *slog.Logger) (*tls.Config, error) {
	return setup.LoadTLS(tcp.Files{Cert: f.cert, Key: f.key, CA: f.ca, Host: host}, log)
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
		return nil, fmt.Errorf("--tls-ca: %s contains no PEM certificate", f.ca)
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

const defaultClientAuth = "yes"

func (f *nodeTLSFlags) add(flags *pflag.FlagSet) {
	f.tlsFlags.add(flags, "of this node")
	flags.StringVar(&f.clients, "tls-auth-clients", defaultClientAuth,
		"whether Redis clients must present a certificate: yes, optional or no; nodes and Go clients always must")
}

// explain says what commands need to reach a node with these flags.
func (f tlsFlags) explain(out io.Writer) {
	if f != (tlsFlags{}) {
		fmt.Fprintf(out, "\nwith TLS: redis-cli … --tls --cacert %s --cert %s --key %s\n          understudy … %s\n",
			f.ca, f.cert, f.key, strings.Join(f.arguments(), " "))
	}
}
