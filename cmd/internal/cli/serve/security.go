package serve

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server"
)

// nodeTLSFlags add the policy for the certificates of Redis clients to the TLS flags.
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

// explainTLS prints the TLS flags that clients need to connect to a dev cluster.
func explainTLS(out io.Writer, f cli.TLSFlags) {
	if f != (cli.TLSFlags{}) {
		fmt.Fprintf(out, "\nwith TLS: redis-cli … --tls --cacert %s --cert %s --key %s\n          understudy … %s\n",
			f.CA, f.Cert, f.Key, strings.Join(f.Arguments(), " "))
	}
}

// explainSecret prints how clients pass the secret to a dev cluster.
func explainSecret(out io.Writer, f cli.SecretFlags) {
	if f.File != "" {
		fmt.Fprintf(out, "\nwith the secret: understudy … --secret-file %s\n"+
			"                 REDISCLI_AUTH=PASSWORD redis-cli …  (the secret, or the content of --password-file)\n", f.File)
	}
}

// securityOf returns the security settings of a node with these flags.
func securityOf(secret cli.SecretFlags, s settings, tls nodeTLSFlags) server.Security {
	return server.Security{
		SecretFile: string(secret.File), SecretOptional: secret.Optional, SecretStrict: secret.Strict, PasswordFile: string(s.password),
		CertFile: tls.Cert, KeyFile: tls.Key, CAFile: tls.CA, RedisClientCerts: tls.clients, SentinelLogin: s.sentinelLogin,
	}
}
