// Package functions holds the function libraries of a store, and implements the subcommands of FUNCTION on them. Libraries and
// sets of libraries are immutable, so a change can be undone, and a snapshot needs no copy.
package functions

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
)

// The limits of libraries. They are part of the format of the log.
const (
	// MaxLibraryBytes is the longest text of a library.
	MaxLibraryBytes = lua.MaxTextBytes
	// MaxBytes limits the [Set.Bytes] of all libraries together.
	MaxBytes = 4 << 20
	// MaxLoadSteps limits the work of the top levels that one command loads.
	MaxLoadSteps = 1 << 24

	// entryBytes is counted for each library and each function, in addition to its texts.
	entryBytes = 64
)

// A Library is the text of a function library, and the functions that it registers.
type Library struct {
	Name      string
	Text      []byte
	Functions []lua.Function // in the order of their registration

	hash [sha256.Size]byte // of the text
	// program is compiled on first use. It is not replicated, so no result may depend on it.
	program *lua.Script
}

func (l *Library) bytes() int {
	bytes := entryBytes + len(l.Name) + len(l.Text)
	for _, f := range l.Functions {
		bytes += entryBytes + len(f.Name) + len(f.Description)
	}
	return bytes
}

// Program returns the compiled library, and the steps that compiling it has taken. The text of an error is the reply for the client.
func (l *Library) Program(edition lua.Edition, pace func(steps int)) (_ *lua.Script, steps int, err error) {
	if l.program != nil && l.program.Edition == edition {
		return l.program, 0, nil
	}
	program, err := lua.CompileLibrary(l.Text, edition, pace)
	l.program = program
	return program, lua.CompileSteps(len(l.Text)), err
}

// CheckLength checks the length of a library. The text of an error is the reply for the client.
func CheckLength(text []byte) error {
	if len(text) > MaxLibraryBytes {
		return fmt.Errorf("ERR library of %d bytes exceeds the limit of %d", len(text), MaxLibraryBytes)
	}
	return nil
}

// newLibrary returns a library that has no functions yet. It reads only the first line of the text, such as "#!lua name=tools".
func newLibrary(text []byte) (*Library, error) {
	if err := CheckLength(text); err != nil {
		return nil, err
	}
	if bytes.HasPrefix(text, []byte("\uFEFF")) {
		return nil, errors.New("ERR Missing library metadata: remove the byte order mark before #!lua")
	}
	if !bytes.HasPrefix(text, []byte("#!")) {
		return nil, errors.New("ERR Missing library metadata")
	}
	line, _, found := bytes.Cut(text, []byte("\n"))
	if !found {
		return nil, errors.New("ERR Invalid library metadata")
	}
	words := strings.FieldsFunc(string(line), func(r rune) bool { return strings.ContainsRune(" \t\r\v\f", r) })
	name, err := nameIn(words[1:])
	if err != nil {
		return nil, err
	}
	if engine := words[0][len("#!"):]; !strings.EqualFold(engine, "lua") {
		return nil, fmt.Errorf("ERR Engine '%.100s' not found", engine)
	}
	return &Library{Name: strings.Clone(name), Text: bytes.Clone(text), hash: sha256.Sum256(text)}, nil
}

// nameIn returns the name among the options of a first line.
func nameIn(options []string) (string, error) {
	var names []string
	for _, option := range options {
		key, name, found := strings.Cut(option, "=")
		if !found || !strings.EqualFold(key, "name") {
			return "", fmt.Errorf("ERR Invalid metadata value given: %.100s", option)
		}
		if len(names) > 0 {
			return "", errors.New("ERR Invalid metadata value, name argument was given multiple times")
		}
		names = append(names, unquoted(name))
	}
	if len(names) == 0 {
		return "", errors.New("ERR Library name was not given")
	}
	return names[0], lua.CheckName(names[0])
}

func unquoted(s string) string {
	if len(s) >= 2 && slices.Contains([]byte{'"', '\''}, s[0]) && s[len(s)-1] == s[0] {
		return s[1 : len(s)-1]
	}
	return s
}
