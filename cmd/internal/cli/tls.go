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

// TLSFlags name the files of TLS. Without them there is none.
type TLSFlags struct {
	Cert, Key, CA string
}

func (f *TLSFlags) Add(flags *pflag.FlagSet, whose string) {
	flags.Var((*SecurityPath)(&f.Cert), "tls-cert", "PEM file with the certificate "+whose+"; enables TLS")
	flags.Var((*SecurityPath)(&f.Key), "tls-key", "PEM file with the private key of --tls-cert")
	flags.Var((*SecurityPath)(&f.CA), "tls-ca", "PEM file with the trusted CA certificates")
}

// Load returns the configuration that the flags ask for, nil for none. The host is where
// others dial this process; it is empty if they do not.
func (f TLSFlags) Load(host string, log *slog.Logger) (*tls.Config, error) {
	return setup.LoadTLS(tcp.Files{Cert: f.Cert, Key: f.Key, CA: f.CA, Host: host}, log)
}

// LoadRedis is load for a Redis client, which some servers ask for no certificate.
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

// Arguments are the flags again, for another command.
func (f TLSFlags) Arguments() (args []string) {
	for _, flag := range [][2]string{{"--tls-cert", f.Cert}, {"--tls-key", f.Key}, {"--tls-ca", f.CA}} {
		if flag[1] != "" {
			args = append(args, flag[:]...)
		}
	}
	return args
}
