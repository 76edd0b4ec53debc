package tcp

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"
	"unicode/utf8"
)

const (
	maxSecrets         = 2  // the old and the new secret, during a rotation
	minSecretBytes     = 16 // a recorded handshake allows offline guessing
	maxSecretFileBytes = 4 << 10
)

// A Secret is shared by the nodes and clients of a cluster. During a rotation it has two values, and
// two processes accept each other if they have either value in common. It is safe for concurrent use.
type Secret struct {
	path   string // empty if the values never change
	log    *slog.Logger
	strict bool

	reading sync.Mutex // held while the file is read
	problem string     // the file's last logged error
	keys    atomic.Pointer[secretKeys]
}

// A secretKey is what a proof is computed from.
type secretKey = [sha256.Size]byte

// A keyPair has one key for each value of a [Secret]. A single value fills both places.
type keyPair [maxSecrets]secretKey

// secretKeys holds what is kept of a secret's values.
type secretKeys struct {
	// derived are the keys of the proofs. They cannot be computed from hashes.
	derived keyPair
	// hashes are plain SHA-256 hashes, against which passwords are checked. ACLs store passwords in the same form.
	hashes keyPair
}

// deriveKey passes the value as the HMAC's message and not as its key, because HMAC replaces a long key with its
// SHA-256 hash.
func deriveKey(value []byte) secretKey {
	h := hmac.New(sha256.New, []byte("understudy peer key"))
	h.Write(value)
	return secretKey(h.Sum(nil))
}

// NewSecret returns a secret that never changes. The text has the format of a file for [LoadSecret].
func NewSecret(text string) (*Secret, error) {
	keys, err := parseSecret(text)
	if err != nil {
		return nil, fmt.Errorf("the secret %w", err)
	}
	s := new(Secret)
	s.keys.Store(keys)
	return s, nil
}

// LoadSecret returns the secret in a file, and reloads it when the file changes. The file has one line of at least 16
// bytes, or two such lines during a rotation. Surrounding white space and empty lines are ignored. If the file becomes
// unusable, the error is logged and the previous secret stays in use. A nil log selects [slog.Default].
func LoadSecret(path string, log *slog.Logger) (*Secret, error) {
	keys, err := readSecret(path)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		path = "" // a pipe can be read only once
	}
	s := &Secret{path: path, log: cmp.Or(log, slog.Default())}
	s.keys.Store(keys)
	return s, nil
}

// Strict returns a copy of s that cannot be made optional: [Config.SecretOptional] is then an error.
func (s *Secret) Strict() *Secret {
	strict := &Secret{path: s.path, log: s.log, strict: true}
	strict.keys.Store(s.keys.Load())
	return strict
}

// PasswordHashes returns the hashes that a Redis ACL would show for the secret's values, as they were last read. It does
// not block. The hashes let anyone test guesses of the secret, so they must not be shown or saved.
func (s *Secret) PasswordHashes() []string {
	var hashes []string
	for _, hash := range s.keys.Load().hashes {
		hashes = append(hashes, hex.EncodeToString(hash[:]))
	}
	return slices.Compact(hashes)
}

// Matches reports, in constant time, whether a password is a value of the secret.
func (s *Secret) Matches(password []byte) bool {
	sum, found := sha256.Sum256(password), 0
	for _, key := range s.current().hashes {
		found |= subtle.ConstantTimeCompare(sum[:], key[:])
	}
	return found == 1
}

// Format keeps the secret out of logs, whatever the formatting verb.
func (*Secret) Format(f fmt.State, _ rune) { io.WriteString(f, "(secret)") }

// current reads the file on every call, so that a new value works as soon as it is written.
func (s *Secret) current() *secretKeys {
	if s.path == "" {
		return s.keys.Load()
	}
	s.reading.Lock()
	defer s.reading.Unlock()
	keys, err := readSecret(s.path)
	if err != nil {
		if s.problem != err.Error() {
			s.problem = err.Error()
			s.log.Error("cannot load the secret file; keeping the previous secret", "error", err)
		}
		return s.keys.Load()
	}
	s.problem = ""
	if old := s.keys.Swap(keys); *old != *keys {
		s.log.Info("loaded a new secret", "file", s.path, "rotating", keys.hashes[0] != keys.hashes[1])
	}
	return keys
}

func readSecret(path string) (*secretKeys, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxSecretFileBytes+1))
	if err != nil {
		return nil, err
	}
	keys, err := parseSecret(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return keys, nil
}

// parseSecret parses the text of a secret. Its errors are phrased to follow a subject such as the file name, and never
// quote the text.
func parseSecret(text string) (*secretKeys, error) {
	const create = "create a secret with 'openssl rand -hex 32'"
	switch {
	case len(text) > maxSecretFileBytes:
		return nil, fmt.Errorf("exceeds %d bytes: %s", maxSecretFileBytes, create)
	case strings.HasPrefix(text, "\xff\xfe"), strings.HasPrefix(text, "\xfe\xff"):
		return nil, errors.New("is UTF-16: save it as UTF-8")
	case !utf8.ValidString(text) || strings.Contains(text, "\x00"):
		return nil, errors.New("is not UTF-8 text: save it as UTF-8, or " + create)
	}
	var values []string
	for line := range strings.Lines(text) {
		// Concatenated files can have a byte order mark on any line.
		if line = strings.TrimFunc(line, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' }); line != "" {
			values = append(values, line)
		}
	}
	has := func(f func(string) bool) bool { return slices.ContainsFunc(values, f) }
	switch {
	case len(values) == 0:
		return nil, errors.New("is empty: " + create)
	case has(func(v string) bool { return strings.HasPrefix(v, "#") }):
		return nil, errors.New("has a line that starts with #: remove comments, because every line is accepted as a secret")
	case len(values) > maxSecrets:
		return nil, fmt.Errorf("has %d lines: it must contain one secret, or two during a rotation", len(values))
	case has(func(v string) bool { return strings.ContainsFunc(v, func(r rune) bool { return !unicode.IsPrint(r) }) }):
		return nil, errors.New("contains a control or invisible character: remove it, or " + create)
	case has(func(v string) bool { return len(v) < minSecretBytes }):
		return nil, fmt.Errorf("has a line shorter than %d bytes, which could be guessed: %s", minSecretBytes, create)
	}
	keys := new(secretKeys)
	for i := range maxSecrets {
		value := []byte(values[i%len(values)])
		keys.derived[i], keys.hashes[i] = deriveKey(value), sha256.Sum256(value)
	}
	return keys, nil
}
