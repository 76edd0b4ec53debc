package systemtest

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// TestManyIdleClients connects more clients than the limit on open files allows, and then checks that the journal can
// still create files.
func TestManyIdleClients(t *testing.T) {
	skipIfShort(t)
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	limited := filepath.Join(t.TempDir(), "limited")
	script := fmt.Sprintf("#!/bin/sh\nulimit -n 256\nexec '%s' \"$@\"\n", program)
	if err := os.WriteFile(limited, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	p := &localCluster{
		Program: limited, Data: t.TempDir(), Errors: os.Stderr, Commands: make([]*exec.Cmd, 1),
		Flags: []string{"--partitions", "1", "--journal-generation", "1", "--snapshot-every", "1"},
	}
	defer p.Stop()
	if err := p.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	c, err := processes.Dial(t.Context(), p.Redis[0], nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Do(processes.AppendCommand(nil, []byte("PING")), 1); err != nil {
		t.Fatal(err) // this connection was accepted before the limit was reached
	}
	var last *processes.Conn
	for range 300 {
		if last, err = processes.Dial(t.Context(), p.Redis[0], nil); err != nil {
			t.Fatal(err)
		}
		defer last.Close()
	}
	if line, err := bufio.NewReader(last).ReadString('\n'); !strings.HasPrefix(line, "-ERR max number of clients reached") {
		t.Errorf("the last client was told %q, %v", line, err)
	}
	for i := range 10 {
		if err := c.Do(processes.AppendCommand(nil, []byte("SET"), []byte("long"), make([]byte, 1<<20)), 1); err != nil {
			t.Fatalf("after %d values: %v", i, err)
		}
	}
}
