package cli

import (
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/term"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
)

// How often progress is shown.
const (
	DrawEvery = 200 * time.Millisecond // on a terminal
	logEvery  = 10 * time.Second       // in a file or pipe, where each update adds a line
)

const clearLine = "\r\x1b[K"

// A StatusLine shows progress. On a terminal it rewrites one line, and elsewhere it logs a line for each update.
type StatusLine struct {
	Out   io.Writer
	Every time.Duration // the interval at which callers should show progress

	terminal *os.File // nil if Out is not a terminal
	drawn    bool
}

// NewStatusLine returns a status line that writes to out.
func NewStatusLine(out io.Writer) *StatusLine {
	if file := terminal.File(out); file != nil {
		return &StatusLine{Out: out, terminal: file, Every: DrawEvery}
	}
	return &StatusLine{Out: out, Every: logEvery}
}

// IsTerminal reports whether the line is drawn on a terminal.
func (l *StatusLine) IsTerminal() bool { return l.terminal != nil }

// Show updates the progress. On a terminal it displays the result of draw, which must fit the given width. Otherwise it
// logs line.
func (l *StatusLine) Show(line string, draw func(width int) string) {
	if l.terminal == nil {
		fmt.Fprintf(l.Out, "understudy: %s\n", line)
		return
	}
	width, _, err := term.GetSize(int(l.terminal.Fd()))
	if err != nil || width < 20 {
		width = 80
	}
	fmt.Fprint(l.terminal, clearLine, terminal.Printable(draw(width-1)))
	l.drawn = true
}

// ShowText shows ASCII text. A terminal gets only as much as fits, because a wrapped line cannot be cleared.
func (l *StatusLine) ShowText(text string) {
	if l.terminal == nil {
		fmt.Fprintln(l.Out, text)
		return
	}
	l.Show(text, func(width int) string { return text[:min(len(text), width)] })
}

// Clear removes the line from a terminal, before output that should stay.
func (l *StatusLine) Clear() {
	if l.drawn {
		fmt.Fprint(l.terminal, clearLine)
		l.drawn = false
	}
}
