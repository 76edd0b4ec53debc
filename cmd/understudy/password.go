package main

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"unicode"
	"unicode/utf8"
)

// maxPasswordBytes is the longest password that a client can send before it has logged in.
const maxPasswordBytes = 16 << 10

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
	return readPassword(string(p))
}

// readPassword returns the password in a file: all of it but one line end, and the mark that
// Windows puts at the beginning.
func readPassword(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fileError("password-file", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxPasswordBytes+16))
	if err != nil {
		return nil, fmt.Errorf("--password-file: %w", err)
	}
	password := bytes.TrimPrefix(text, []byte("\ufeff"))
	password = bytes.TrimSuffix(bytes.TrimSuffix(password, []byte("\n")), []byte("\r"))
	problem := ""
	switch {
	case len(password) == 0:
		problem = "is empty"
	case bytes.HasPrefix(text, []byte("\xff\xfe")), bytes.HasPrefix(text, []byte("\xfe\xff")):
		problem = "is UTF-16: save it as UTF-8"
	case bytes.ContainsRune(password, 0):
		problem = "contains NUL bytes, as UTF-16 does: save it as UTF-8"
	case len(bytes.TrimFunc(password, isInvisible)) == 0:
		problem = "contains only whitespace"
	case bytes.ContainsAny(password, "\r\n"):
		problem = "has more than one line: it holds the password and nothing else"
	case len(password) > maxPasswordBytes:
		problem = fmt.Sprintf("has more than %d bytes", maxPasswordBytes)
	}
	if problem != "" {
		return nil, fmt.Errorf("--password-file: %s %s", path, problem)
	}
	return password, nil
}

func isInvisible(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }

// warnOfPassword reports characters that are probably in a password by accident. They stay part of it,
// because existing clients may send them.
func warnOfPassword(password []byte, path string, log *slog.Logger) {
	switch {
	case len(bytes.TrimFunc(password, isInvisible)) < len(password):
		log.Warn("the password starts or ends with a space or another invisible character, which clients must send too; "+
			"remove it from the file if that is not intended", "file", path)
	case !utf8.Valid(password):
		log.Warn("the password is not UTF-8, so most clients cannot send it; save the file as UTF-8", "file", path)
	}
}

// A passwordFile knows the password that its file has at the moment.
type passwordFile struct {
	path string // empty if the password never changes
	log  *slog.Logger

	mu      sync.Mutex
	current [sha256.Size]byte
	problem string // of the file as it is now, for which the last good password stands
}

// judge returns what decides about passwords, or nil if there is no file, and so no password.
func (p passwordPath) judge(log *slog.Logger) (func([]byte) bool, error) {
	password, err := p.read()
	if password == nil || err != nil {
		return nil, err
	}
	warnOfPassword(password, string(p), log)
	f := &passwordFile{path: string(p), log: log, current: sha256.Sum256(password)}
	if info, err := os.Stat(f.path); err == nil && !info.Mode().IsRegular() {
		f.path = "" // a pipe can be read only once
	}
	return f.isRight, nil
}

// isRight reads the file for each login, so that a new password needs no restart.
func (f *passwordFile) isRight(given []byte) bool {
	right, sum := f.read(), sha256.Sum256(given)
	return subtle.ConstantTimeCompare(right[:], sum[:]) == 1
}

func (f *passwordFile) read() [sha256.Size]byte {
	if f.path == "" {
		return f.current
	}
	password, err := readPassword(f.path)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		if f.problem != err.Error() {
			f.problem = err.Error()
			f.log.Error("the password stays as it was, for its file cannot be used", "error", err)
		}
		return f.current
	}
	f.problem = ""
	if sum := sha256.Sum256(password); sum != f.current {
		f.current = sum
		f.log.Info("the password has changed", "file", f.path)
		warnOfPassword(password, f.path, f.log)
	}
	return f.current
}
