package main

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
	drawEvery = 200 * time.Millisecond // on a terminal
	sayEvery  = 10 * time.Second       // elsewhere, where each update is a line of a log
)

const clearLine = "\r\x1b[K"

// A statusLine shows progress. On a terminal it rewrites one line, and elsewhere it logs a line for each update.
type statusLine struct {
	out      io.Writer
	terminal *os.File // nil if out is not a terminal
	every    time.Duration
	drawn    bool
}

func newStatusLine(out io.Writer) *statusLine {
	if file := terminal.File(out); file != nil {
		return &statusLine{out: out, terminal: file, every: drawEvery}
	}
	return &statusLine{out: out, every: sayEvery}
}

// show logs a line, or draws what draw returns for a terminal of that width.
func (l *statusLine) show(line string, draw func(width int) string) {
	if l.terminal == nil {
		fmt.Fprintf(l.out, "understudy: %s\n", line)
		return
	}
	width, _, err := term.GetSize(int(l.terminal.Fd()))
	if err != nil || width < 20 {
		width = 80
	}
	fmt.Fprint(l.terminal, clearLine, terminal.Printable(draw(width-1)))
	l.drawn = true
}

// showText shows ASCII text. A terminal gets only as much as fits, because a wrapped line cannot be cleared.
func (l *statusLine) showText(text string) {
	if l.terminal == nil {
		fmt.Fprintln(l.out, text)
		return
	}
	l.show(text, func(width int) string { return text[:min(len(text), width)] })
}

// clear removes the line from a terminal, before output that should stay.
func (l *statusLine) clear() {
	if l.drawn {
		fmt.Fprint(l.terminal, clearLine)
		l.drawn = false
	}
}
