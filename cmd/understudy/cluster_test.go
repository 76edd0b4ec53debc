package main

import (
	"context"
	"os"
	"os/exec"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// A localCluster runs each node in a process of its own.
type localCluster = processes.Cluster

// startNodes starts n nodes with their data in a directory, and waits until they accept writes.
func startNodes(ctx context.Context, n int, data string, flags ...string) (*localCluster, error) {
	p := &localCluster{Data: data, Flags: flags, Errors: os.Stderr, Commands: make([]*exec.Cmd, n)}
	return p, p.Begin(ctx)
}
