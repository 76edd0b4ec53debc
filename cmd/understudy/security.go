package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// A securityPath is a flag that names a secret, password or certificate file. It cannot be empty: an
// unset shell variable must not turn the protection off. Only [noFile] does that, and leaves the path empty.
type securityPath string

const noFile = "off"

func (p *securityPath) String() string { return string(*p) }

func (p *securityPath) Type() string { return "file" }

func (p *securityPath) Set(path string) error {
	if path == "" {
		return errors.New("the file name is empty; specify a file, or \"off\" to run without this protection")
	}
	if path == noFile {
		if info, err := os.Stat(path); err == nil && !info.IsDir() {
			return errors.New("this value turns the protection off, but a file has the same name; write ./off to use the file")
		}
		path = ""
	}
	*p = securityPath(path)
	return nil
}

// secretFlags name the cluster's shared secret.
type secretFlags struct {
	file     securityPath
	optional bool
	strict   bool
}

func (f *secretFlags) add(flags *pflag.FlagSet) {
	flags.Var(&f.file, "secret-file", "file containing the cluster's shared secret, or two secrets during a rotation")
	flags.BoolVar(&f.optional, "secret-optional", false, "also accept nodes and clients without the secret; use this while adding a secret "+
		"to a running cluster")
	flags.BoolVar(&f.strict, "secret-strict", false, "refuse the old proof of the secret, for which the secret's SHA-256 hash is enough; "+
		"use this in a new cluster, or once all nodes and Go clients are upgraded")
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
	c, err = setup.LoadSecret(string(secret.file), secret.optional, log)
	if err == nil && secret.strict {
		c, err = setup.Strict(c)
	}
	if err == nil {
		c.TLS, err = files.load("", log)
	}
	return c, err
}

// clientConfig returns the configuration of a client with these credentials.
func clientConfig(c tcp.Credentials, log *slog.Logger, addresses ...string) client.Config {
	return client.Config{Addresses: addresses, TLS: c.TLS, Secret: c.Secret, SecretOptional: c.SecretOptional, Log: log}
}

// A passwordPath is a flag that names a file with a password for Redis clients. It cannot be
// empty: a variable that is not set must not leave a node without a password.
type passwordPath string

func (p *passwordPath) String() string { return string(*p) }

func (p *passwordPath) Type() string { return "file" }

func (p *passwordPath) Set(path string) error { return (*securityPath)(p).Set(path) }

// read returns the password, or nil if there is no file.
func (p passwordPath) read() ([]byte, error) {
	if p == "" {
		return nil, nil
	}
	return setup.ReadPassword(string(p))
}

// securityOf returns the security settings of a node with these flags.
func securityOf(secret secretFlags, password passwordPath, tls nodeTLSFlags) server.Security {
	return server.Security{
		SecretFile: string(secret.file), SecretOptional: secret.optional, SecretStrict: secret.strict, PasswordFile: string(password),
		CertFile: tls.cert, KeyFile: tls.key, CAFile: tls.ca, RedisClientCerts: tls.clients,
	}
}
