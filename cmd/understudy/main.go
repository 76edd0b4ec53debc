// Understudy is a distributed key-value store that is tested in simulation.
package main

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
)

// program is how people call this program, so that commands that it prints can be pasted.
var program = "understudy"

func main() {
	program = os.Args[0]
	if len(os.Args) > 1 && (os.Args[1] == "serve" || os.Args[1] == "dev") {
		raiseTimerSlack()
	}
	if len(os.Args) > 1 && os.Args[1] == "backup" {
		lowerPriority()
		tuneCollector(slog.New(slog.DiscardHandler)) // it holds a partition as a node does
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}
