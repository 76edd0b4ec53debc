package cli

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// TLSFlags name the certificate, key and CA files. The zero value turns TLS off.
type TLSFlags struct {
	Cert, Key, CA string
}

// Add declares the flags. In their help, whose follows "the certificate", as in "of this node".
func (f *TLSFlags) Add(flags *pflag.FlagSet, whose string) {
	flags.Var((*SecurityPath)(&f.Cert), "tls-cert", "PEM file with the certificate "+whose+"; enables TLS")
	flags.Var((*SecurityPath)(&f.Key), "tls-key", "PEM file with the private key of --tls-cert")
	flags.Var((*SecurityPath)(&f.CA), "tls-ca", "PEM file with the trusted CA certificates")
}

// Load reads the files, and returns nil if TLS is off. If others connect to this process, host is the name or address
// that they use, and the certificate must be valid for it. Otherwise host is empty.
func (f TLSFlags) Load(host string, log *slog.Logger) (*tls.Config, error) {
	return setup.LoadTLS(tcp.Files{Cert: f.Cert, Key: f.Key, CA: f.CA, Host: host}, log)
}

// LoadRedis is like [TLSFlags.Load], for a Redis client. It also accepts --tls-ca without a certificate, because some
// servers do not ask for one.
func (f TLSFlags) LoadRedis() (*tls.Config, error) {
	if f.CA == "" || f.Cert != "" || f.Key != "" {
		return f.Load("", nil)
	}
	pem, err := os.ReadFile(f.CA)
	if err != nil {
		return nil, fmt.Errorf("--tls-ca: %w", err)
	}
	c := &tls.Config{RootCAs: x509.NewCertPool()}
	if !c.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("--tls-ca: %s contains no PEM certificate", f.CA)
	}
	return c, nil
}

// Arguments returns the flags as command-line arguments, to pass them to another command.
func (f TLSFlags) Arguments() (args []string) {
	for _, flag := range [][2]string{{"--tls-cert", f.Cert}, {"--tls-key", f.Key}, {"--tls-ca", f.CA}} {
		if flag[1] != "" {
			args = append(args, flag[:]...)
		}
	}
	return args
}
