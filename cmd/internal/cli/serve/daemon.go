package serve

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// asServer runs a subcommand that serves until it receives a signal. Unlike other subcommands, a server keeps running
// when its output is closed or is read slowly.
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
	exit.Print(errs) // a direct write by the caller could block forever
	return &cli.ExitError{Code: exit.Code}
}

// ignoreHangup ignores SIGHUP until stop is called.
func ignoreHangup() (stop func()) {
	hangups := make(chan os.Signal, 1) // never read
	signal.Notify(hangups, syscall.SIGHUP)
	return func() { signal.Stop(hangups) }
}

// hasTerminal reports whether the process has a controlling terminal.
func hasTerminal() bool {
	terminal, err := os.Open("/dev/tty")
	return err == nil && terminal.Close() == nil
}

const (
	// asyncLines is the number of lines that can be queued. Further lines are dropped, because a node must not wait for
	// the reader of its log.
	asyncLines = 4096
	// flushTime is how long an exiting server waits for its queued lines to be written.
	flushTime = time.Second
)

// An asyncWriter writes a server's output in a separate goroutine, because the reader may be slow, stuck or gone. It
// continues after a failed write, since a log collector may come back.
type asyncWriter struct {
	to    io.Writer
	ended chan struct{}

	mu    sync.Mutex  // held while a line is added
	lines chan []byte // a nil line stops the goroutine
	lost  int         // lines dropped since the last queued line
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
		_, _ = o.to.Write(line) // there is no other place to report an error
	}
}

// Write implements io.Writer. It never waits, and never fails.
func (o *asyncWriter) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if free := cap(o.lines) - len(o.lines); free < 2 { // one slot is reserved for the notice about dropped lines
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

// close waits until all queued lines are written, or for at most flushTime. The writer must not be used afterwards.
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
