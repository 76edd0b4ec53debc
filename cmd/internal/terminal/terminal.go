// Package terminal escapes output for terminals and draws progress bars on them.
package terminal

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// A terminalWriter escapes whatever a terminal would interpret instead of showing. All output passes
// through it, so no subcommand can forget to escape a value, a name, a file or an error from a server.
type terminalWriter struct {
	file *os.File

	mu      sync.Mutex
	partial []byte // the start of a character that the next write completes
}

// Escape wraps w if it is a terminal. Pipes and files get the exact bytes.
func Escape(w io.Writer) io.Writer {
	if file := File(w); file != nil {
		return &terminalWriter{file: file}
	}
	return w
}

// File returns the terminal behind w, or nil. Writes to the result are not escaped.
func File(w io.Writer) *os.File {
	if t, ok := w.(*terminalWriter); ok {
		return t.file
	}
	if file, ok := w.(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		return file
	}
	return nil
}

// unescaped returns a writer for output that is meant to control the terminal.
func unescaped(w io.Writer) io.Writer {
	if file := File(w); file != nil {
		return file
	}
	return w
}

func (t *terminalWriter) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	escaped, partial := escapeControls(append(t.partial, b...))
	t.partial = append([]byte(nil), partial...)
	if _, err := t.file.Write(escaped); err != nil {
		return 0, err
	}
	return len(b), nil
}

// escapeControls escapes invalid UTF-8, bidirectional overrides, and control characters other than
// newline and tab. It returns an incomplete character at the end separately. Characters that JSON
// encoders leave as they are get the \u form, so JSON stays valid.
func escapeControls(b []byte) (escaped, partial []byte) {
	for len(b) > 0 && utf8.FullRune(b) {
		r, size := utf8.DecodeRune(b)
		switch {
		case r == utf8.RuneError && size == 1, r < ' ' && r != '\n' && r != '\t':
			escaped = fmt.Appendf(escaped, `\x%02x`, b[0])
		case r > '~' && unicode.In(r, unicode.Cc, unicode.Bidi_Control):
			escaped = fmt.Appendf(escaped, `\u%04x`, r)
		default:
			escaped = append(escaped, b[:size]...)
		}
		b = b[size:]
	}
	return escaped, b
}

// Printable replaces all unprintable characters, including newlines and tabs, so that text from a node cannot control a
// terminal or break a table.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}
