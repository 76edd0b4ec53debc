package serve

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// asServer runs a verb that serves until it is told to end. Output that is read slowly, or
// not at all any more, ends a command, but no server.
func asServer(cmd *cobra.Command, serve func(ctx context.Context, out, errs io.Writer) error) error {
	defer cli.IgnoreBrokenPipes()()
	out, errs := newAsyncWriter(cmd.OutOrStdout()), newAsyncWriter(cmd.ErrOrStderr())
	defer out.close()
	defer errs.close()
	err := serve(cmd.Context(), out, errs)
	if err == nil {
		return nil
	}
	exit := cli.AsExit(err)
	exit.Print(errs) // here, since to write it directly may take for ever
	return &cli.ExitError{Code: exit.Code}
}

// ignoreHangup lets SIGHUP change nothing, until stop is called.
func ignoreHangup() (stop func()) {
	hangups := make(chan os.Signal, 1) // never read
	signal.Notify(hangups, syscall.SIGHUP)
	return func() { signal.Stop(hangups) }
}

// hasTerminal reports whether a terminal controls the process.
func hasTerminal() bool {
	terminal, err := os.Open("/dev/tty")
	return err == nil && terminal.Close() == nil
}

const (
	// asyncLines is how many lines may wait to be written; more are lost. Nodes must not
	// wait for the reader of their log.
	asyncLines = 4096
	// flushTime is how long the end of a server waits until what it said is taken.
	flushTime = time.Second
)

// An asyncWriter passes on what a server says, in a goroutine of its own: its reader may be
// slow, stuck or gone. A failed write is not the last: a collector may come back.
type asyncWriter struct {
	to    io.Writer
	ended chan struct{}

	mu    sync.Mutex  // held while a line is added
	lines chan []byte // nil ends it
	lost  int         // behind those that wait
}

func newAsyncWriter(to io.Writer) *asyncWriter {
	o := &asyncWriter{to: to, lines: make(chan []byte, asyncLines), ended: make(chan struct{})}
	go o.run()
	return o
}

func (o *asyncWriter) run() {
	defer close(o.ended)
	for line := range o.lines {
		if line == nil {
			return
		}
		_, _ = o.to.Write(line) // an error could only be reported here
	}
}

// Write implements io.Writer. It never waits, and never fails.
func (o *asyncWriter) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if room := cap(o.lines) - len(o.lines); room < 2 { // one is for the gap
		o.lost++
		return len(line), nil
	}
	o.reportLost()
	o.lines <- bytes.Clone(line)
	return len(line), nil
}

func (o *asyncWriter) reportLost() {
	if o.lost > 0 {
		o.lines <- fmt.Appendf(nil, "understudy: dropped %d log lines because the output was not being read\n", o.lost)
		o.lost = 0
	}
}

// close ends the writer, which is not written to any more, once all has been taken, or time
// is up.
func (o *asyncWriter) close() {
	go func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.reportLost()
		o.lines <- nil
	}()
	select {
	case <-o.ended:
	case <-time.After(flushTime):
	}
}

// logFlags say what a node tells people, and how.
type logFlags struct {
	level  string
	format string
}

func (f *logFlags) add(flags *pflag.FlagSet, level string) {
	flags.StringVar(&f.level, "log-level", level, "minimum log level: debug, info, warn or error")
	flags.StringVar(&f.format, "log-format", "text", "log format: text or json")
}

func (f logFlags) logger(w io.Writer) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(f.level)); err != nil {
		return nil, fmt.Errorf("--log-level %q: choose debug, info, warn or error", f.level)
	}
	options := &slog.HandlerOptions{Level: level}
	switch f.format {
	case "text":
		return slog.New(slog.NewTextHandler(w, options)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(w, options)), nil
	}
	return nil, fmt.Errorf("--log-format %q: choose text or json", f.format)
}
