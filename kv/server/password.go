package server

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"log/slog"
	"os"
	"sync"
	"unicode/utf8"

	"github.com/understudy-kv/understudy/kv/server/setup"
)

// warnOfPassword reports characters that are probably in a password by accident. They stay part of it,
// because existing clients may send them.
func warnOfPassword(password []byte, path string, log *slog.Logger) {
	switch {
	case len(bytes.TrimFunc(password, setup.IsInvisible)) < len(password):
		log.Warn("the password starts or ends with a space or another invisible character, which clients must send too; "+
			"remove it from the file if that is not intended", "file", path)
	case !utf8.Valid(password):
		log.Warn("the password is not UTF-8, so most clients cannot send it; save the file as UTF-8", "file", path)
	}
}

// A passwordFile checks passwords against the current content of a file.
type passwordFile struct {
	path string // empty if the password never changes
	log  *slog.Logger

	mu      sync.Mutex
	current [sha256.Size]byte
	problem string // why the file is unusable now; the last valid password still applies
}

// loadPassword returns the function that checks passwords, or nil if the path is empty.
func loadPassword(path string, log *slog.Logger) (func([]byte) bool, error) {
	if path == "" {
		return nil, nil
	}
	password, err := setup.ReadPassword(path)
	if err != nil {
		return nil, err
	}
	warnOfPassword(password, path, log)
	f := &passwordFile{path: path, log: log, current: sha256.Sum256(password)}
	if info, err := os.Stat(f.path); err == nil && !info.Mode().IsRegular() {
		f.path = "" // a pipe can be read only once
	}
	return f.isRight, nil
}

// isRight checks a password. It reads the file for each login, so that a new password needs no restart.
func (f *passwordFile) isRight(given []byte) bool {
	right, sum := f.read(), sha256.Sum256(given)
	return subtle.ConstantTimeCompare(right[:], sum[:]) == 1
}

func (f *passwordFile) read() [sha256.Size]byte {
	if f.path == "" {
		return f.current
	}
	password, err := setup.ReadPassword(f.path)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		if f.problem != err.Error() {
			f.problem = err.Error()
			f.log.Error("cannot load the password file; keeping the previous password", "error", err)
		}
		return f.current
	}
	f.problem = ""
	if sum := sha256.Sum256(password); sum != f.current {
		f.current = sum
		f.log.Info("loaded a new password", "file", f.path)
		warnOfPassword(password, f.path, f.log)
	}
	return f.current
}
