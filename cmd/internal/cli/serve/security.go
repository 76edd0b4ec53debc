package serve

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server"
)

// nodeTLSFlags are those of a node, which also serves Redis clients.
type nodeTLSFlags struct {
	cli.TLSFlags
	clients string
}

const defaultClientAuth = "yes"

func (f *nodeTLSFlags) add(flags *pflag.FlagSet) {
	f.TLSFlags.Add(flags, "of this node")
	flags.StringVar(&f.clients, "tls-auth-clients", defaultClientAuth,
		"whether Redis clients must present a certificate: yes, optional or no; nodes and Go clients always must")
}

// explainTLS says what commands need to reach a node with these flags.
func explainTLS(out io.Writer, f cli.TLSFlags) {
	if f != (cli.TLSFlags{}) {
		fmt.Fprintf(out, "\nwith TLS: redis-cli … --tls --cacert %s --cert %s --key %s\n          understudy … %s\n",
			f.CA, f.Cert, f.Key, strings.Join(f.Arguments(), " "))
	}
}

// explainSecret says what clients need to reach a dev cluster with these flags.
func explainSecret(out io.Writer, f cli.SecretFlags) {
	if f.File != "" {
		fmt.Fprintf(out, "\nwith the secret: understudy … --secret-file %s\n"+
			"                 REDISCLI_AUTH=PASSWORD redis-cli …  (the secret, or the content of --password-file)\n", f.File)
	}
}

// securityOf returns the security settings of a node with these flags.
func securityOf(secret cli.SecretFlags, password cli.PasswordPath, tls nodeTLSFlags) server.Security {
	return server.Security{
		SecretFile: string(secret.File), SecretOptional: secret.Optional, SecretStrict: secret.Strict, PasswordFile: string(password),
		CertFile: tls.Cert, KeyFile: tls.Key, CAFile: tls.CA, RedisClientCerts: tls.clients,
	}
}
