package cli

import (
	"errors"
	"log/slog"
	"os"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// A SecurityPath is a flag that names a secret, password or certificate file. It rejects an empty value, so that an
// unset shell variable cannot turn the protection off. Only [NoFile] turns it off, and leaves the path empty.
type SecurityPath string

// NoFile is the flag value that turns a protection off.
const NoFile = "off"

// String implements [pflag.Value].
func (p *SecurityPath) String() string { return string(*p) }

// Type implements [pflag.Value].
func (p *SecurityPath) Type() string { return "file" }

// Set implements [pflag.Value].
func (p *SecurityPath) Set(path string) error {
	if path == "" {
		return errors.New("the file name is empty; specify a file, or \"off\" to run without this protection")
	}
	if path == NoFile {
		if info, err := os.Stat(path); err == nil && !info.IsDir() {
			return errors.New("this value turns the protection off, but a file has the same name; write ./off to use the file")
		}
		path = ""
	}
	*p = SecurityPath(path)
	return nil
}

// SecretFlags name the cluster's shared secret.
type SecretFlags struct {
	File     SecurityPath
	Optional bool
	Strict   bool
}

// Add declares the flags.
func (f *SecretFlags) Add(flags *pflag.FlagSet) {
	flags.Var(&f.File, "secret-file", "file containing the cluster's shared secret, or two secrets during a rotation; the secret protects "+
		"the peer port and the ports for Redis clients")
	flags.BoolVar(&f.Optional, "secret-optional", false, "also accept nodes and clients without the secret; use this while adding a secret "+
		"to a running cluster")
	flags.BoolVar(&f.Strict, "secret-strict", false, "fail if the secret is missing or optional")
}

// clientCredentials loads the credentials of a process that opens connections but accepts none.
func clientCredentials(secret SecretFlags, files TLSFlags, log *slog.Logger) (c tcp.Credentials, err error) {
	c, err = setup.LoadSecret(string(secret.File), secret.Optional, log)
	if err == nil && secret.Strict {
		c, err = setup.Strict(c)
	}
	if err == nil {
		c.TLS, err = files.Load("", log)
	}
	return c, err
}

// A PasswordPath is a flag that names a file with a password for Redis clients. It accepts the same values as a
// [SecurityPath].
type PasswordPath string

// String implements [pflag.Value].
func (p *PasswordPath) String() string { return string(*p) }

// Type implements [pflag.Value].
func (p *PasswordPath) Type() string { return "file" }

// Set implements [pflag.Value].
func (p *PasswordPath) Set(path string) error { return (*SecurityPath)(p).Set(path) }

// Read returns the password, or nil if there is no file.
func (p PasswordPath) Read() ([]byte, error) {
	if p == "" {
		return nil, nil
	}
	return setup.ReadPassword(string(p))
}
