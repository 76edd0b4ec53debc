package simulate

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim"
)

// errNoTerminal explains why --step does not work.
var errNoTerminal = errors.New("--step needs a terminal on standard input; use --trace instead")

// stepHelp lists the commands of a stepper.
const stepHelp = `enter: next event   n: next event on this node   20: skip ahead 20 events   2.5s: skip to that time
/term=3: next event containing that text   q: stop stepping and finish the run   ?: this help`

// A stepper prints events one at a time, and reads a command after each. The simulation is paused while it waits.
type stepper struct {
	typed <-chan string   // input lines; closed at the end of the input
	done  <-chan struct{} // closed by an interrupt
	out   io.Writer
	over  bool
	skip  int           // the number of events to skip
	node  actors.NodeID // if not zero, skip to an event on this node
	at    time.Duration // skip to this time
	text  string        // skip to an event that contains this text
}

// newStepper returns a stepper that reads commands from in, which must be a terminal.
func newStepper(ctx context.Context, in io.Reader, out io.Writer) (*stepper, error) {
	if file, ok := in.(*os.File); !ok || !term.IsTerminal(int(file.Fd())) {
		return nil, errNoTerminal
	}
	fmt.Fprintln(out, stepHelp)
	return &stepper{typed: readLines(in), done: ctx.Done(), out: out}, nil
}

// readLines returns a channel with the lines of in. A read from a terminal cannot be interrupted, so its goroutine may
// run until the process exits.
func readLines(in io.Reader) <-chan string {
	lines := make(chan string)
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(in); s.Scan(); {
			lines <- s.Text()
		}
	}()
	return lines
}

// observe prints an event and prompts for a command, unless the previous command skips the event.
func (s *stepper) observe(e *sim.Event) {
	if s.over || (s.node != 0 && e.Node != s.node) || e.At < s.at {
		return
	}
	if s.skip > 0 {
		s.skip--
		return
	}
	line := e.String()
	if !strings.Contains(line, s.text) {
		return
	}
	s.node, s.at, s.text = 0, 0, ""
	fmt.Fprintln(s.out, line)
	for !s.ask(e) {
		fmt.Fprintln(s.out, stepHelp)
	}
}

// ask reads the command that follows the event e, and reports whether it was valid.
func (s *stepper) ask(e *sim.Event) bool {
	fmt.Fprint(s.out, "> ")
	select {
	case answer, more := <-s.typed:
		if more {
			return s.apply(strings.TrimSpace(answer), e)
		}
	case <-s.done:
	}
	fmt.Fprintln(s.out)
	s.over = true
	return true
}

// apply sets up the skipping that a command asks for, and reports whether the command was valid.
func (s *stepper) apply(answer string, e *sim.Event) bool {
	if text, is := strings.CutPrefix(answer, "/"); is && text != "" {
		s.text = text
		return true
	}
	if n, err := strconv.Atoi(answer); err == nil && n > 0 {
		s.skip = n - 1
		return true
	}
	if at, err := time.ParseDuration(answer); err == nil && at > 0 {
		s.at = at
		return true
	}
	switch answer {
	case "":
	case "n":
		s.node = e.Node
	case "q":
		s.over = true
	default:
		return false
	}
	return true
}

// end announces the end of the trace, unless the user has stopped stepping.
func (s *stepper) end() {
	if !s.over {
		fmt.Fprintln(s.out, "end of the trace")
	}
}
