package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// IgnoreBrokenPipes makes a write to closed output return an error instead of ending the process.
func IgnoreBrokenPipes() (restore func()) {
	pipes := make(chan os.Signal, 1) // never read
	signal.Notify(pipes, syscall.SIGPIPE)
	return func() { signal.Stop(pipes) }
}

// UntilHangup returns a context that is also canceled when the process's terminal is closed. A process that nohup
// started continues to ignore SIGHUP.
func UntilHangup(ctx context.Context) (_ context.Context, stop context.CancelFunc) {
	if signal.Ignored(syscall.SIGHUP) {
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}
