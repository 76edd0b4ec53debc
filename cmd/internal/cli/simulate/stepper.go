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

// stepHelp says what a stepper understands.
const stepHelp = `enter: next event   n: next event on this node   20: skip ahead 20 events   2.5s: skip to that time
/term=3: next event containing that text   q: stop stepping and finish the run   ?: this help`

// A stepper shows events and asks after each how to go on. The world stands still
// meanwhile.
type stepper struct {
	typed <-chan string   // lines; closed at their end
	done  <-chan struct{} // closed by an interrupt
	out   io.Writer
	over  bool
	skip  int           // how many events are not shown
	node  actors.NodeID // on which the next one must be, unless zero
	at    time.Duration // from when on it must be
	text  string        // which it must say
}

// newStepper returns a stepper for people at a terminal, or an error if in is none.
func newStepper(ctx context.Context, in io.Reader, out io.Writer) (*stepper, error) {
	if file, ok := in.(*os.File); !ok || !term.IsTerminal(int(file.Fd())) {
		return nil, errNoTerminal
	}
	fmt.Fprintln(out, stepHelp)
	return &stepper{typed: readLines(in), done: ctx.Done(), out: out}, nil
}

// typed hands out the lines of in. A read from a terminal cannot be interrupted, so this goes
// on until the process ends.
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

// see takes the next event.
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

// ask reads how to go on after e, and reports whether it understood.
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

// take goes on as the answer says, and reports whether it understood it.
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

// end says that nothing more comes, unless the user has ended the run.
func (s *stepper) end() {
	if !s.over {
		fmt.Fprintln(s.out, "end of the trace")
	}
}
