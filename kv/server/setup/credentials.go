package setup

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/understudy-kv/understudy/actors/tcp"
)

// LoadTLS loads a TLS configuration from three PEM files, or returns nil if no file is named.
func LoadTLS(f tcp.Files, log *slog.Logger) (*tls.Config, error) {
	if f.Cert+f.Key+f.CA == "" {
		return nil, nil
	}
	for _, flag := range [][2]string{{"--tls-cert", f.Cert}, {"--tls-key", f.Key}, {"--tls-ca", f.CA}} {
		if flag[1] == "" {
			return nil, fmt.Errorf("%s is missing: mutual TLS requires --tls-cert, --tls-key and --tls-ca", flag[0])
		}
	}
	c, err := tcp.LoadTLS(f, log)
	if err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return c, nil
}

// LoadSecret returns credentials without TLS. They are zero if the file name is empty.
func LoadSecret(file string, optional bool, log *slog.Logger) (c tcp.Credentials, err error) {
	if file == "" {
		if optional {
			err = errors.New("--secret-optional needs --secret-file")
		}
		return c, err
	}
	if c.Secret, err = tcp.LoadSecret(file, log); err != nil {
		return c, fileError("secret-file", err)
	}
	c.SecretOptional = optional
	return c, nil
}

// Strict returns credentials with a strict secret. It fails if the secret is missing or optional.
func Strict(c tcp.Credentials) (tcp.Credentials, error) {
	switch {
	case c.Secret == nil:
		return c, errors.New("--secret-strict needs --secret-file")
	case c.SecretOptional:
		return c, errors.New("--secret-strict requires the secret, but --secret-optional does not: use only one of them")
	}
	c.Secret = c.Secret.Strict()
	return c, nil
}

// fileError describes an unusable secret or password file. The name of a missing file is left out if it
// does not look like a path, because people pass the secret itself by mistake.
func fileError(flag string, err error) error {
	if e, ok := errors.AsType[*os.PathError](err); ok && errors.Is(err, os.ErrNotExist) && !strings.ContainsAny(e.Path, "/.") {
		return fmt.Errorf("--%s: no such file in the current directory; pass a file name, not the file's content", flag)
	}
	return fmt.Errorf("--%s: %w", flag, err)
}

// MaxPasswordBytes is the longest password that a client can send before it has logged in.
const MaxPasswordBytes = 16 << 10

// maxPasswordFileBytes allows for blank lines around the longest password.
const maxPasswordFileBytes = 2 * MaxPasswordBytes

// ReadPassword returns the only non-blank line of a file, without its line end and without a byte order mark.
func ReadPassword(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fileError("password-file", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxPasswordFileBytes+1))
	if err != nil {
		return nil, fmt.Errorf("--password-file: %w", err)
	}
	isLineEnd := func(r rune) bool { return r == '\r' || r == '\n' }
	isBlank := func(line []byte) bool { return len(bytes.TrimFunc(line, IsInvisible)) == 0 }
	lines := bytes.FieldsFunc(bytes.TrimPrefix(text, []byte("\ufeff")), isLineEnd)
	isEmpty := len(lines) == 0
	lines = slices.DeleteFunc(lines, isBlank)
	problem := ""
	switch {
	case isEmpty:
		problem = "is empty"
	case bytes.HasPrefix(text, []byte("\xff\xfe")), bytes.HasPrefix(text, []byte("\xfe\xff")):
		problem = "is UTF-16: save it as UTF-8"
	case bytes.ContainsRune(text, 0):
		problem = "contains NUL bytes, as UTF-16 does: save it as UTF-8"
	case len(lines) == 0:
		problem = "contains only whitespace"
	case len(lines) > 1:
		problem = "has more than one line: it must contain only the password"
	case len(lines[0]) > MaxPasswordBytes || len(text) > maxPasswordFileBytes:
		problem = fmt.Sprintf("has more than %d bytes", MaxPasswordBytes)
	}
	if problem != "" {
		return nil, fmt.Errorf("--password-file: %s %s", path, problem)
	}
	return lines[0], nil
}

// IsInvisible reports whether r is whitespace or cannot be printed.
func IsInvisible(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }

// DescribeOpenPorts returns the warning about ports that need no credentials.
func DescribeOpenPorts(names []string) string {
	if len(names) == 1 {
		return "the " + names[0] + " port is open: anyone who reaches it can read, change and delete all data"
	}
	return "the " + strings.Join(names, " and ") + " ports are open: anyone who reaches them can read, change and delete all data"
}
