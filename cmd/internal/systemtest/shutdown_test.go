package systemtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// A node that receives SIGTERM under load transfers its leadership first. Its output must count every partition that it
// led, and the terms must show that no election has failed. The election timeout is long, so that a process that gets
// no CPU for a second starts no election.
func TestShutdownTransfersLeadership(t *testing.T) {
	skipIfShort(t)
	said := filepath.Join(t.TempDir(), "said")
	output, err := os.Create(said)
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	p := &localCluster{Data: t.TempDir(), Flags: []string{"--partitions", "8", "--election-timeout", "5s"}, Output: output, Errors: os.Stderr}
	defer p.Stop()
	if err := p.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	w := startWriters(t, p, 4)
	w.waitFor(t, 50)
	before := waitUntil(t, p, "all partitions are led", everyPartitionIsLed)
	victim := before.Partitions[0].Leader
	led := 0
	for _, p := range before.Partitions {
		if p.Leader == victim {
			led++
		}
	}
	p.End(int(victim-1), syscall.SIGTERM)
	w.waitFor(t, 50)
	words, err := os.ReadFile(said)
	if want := fmt.Sprintf("transferred leadership of %d partitions\n", led); !strings.Contains(string(words), want) {
		t.Errorf("of %d partitions, the nodes said (%v)\n%s", led, err, words)
	}
	after := waitUntil(t, p, "all partitions are led", everyPartitionIsLed)
	for i, p := range after.Partitions {
		was := before.Partitions[i]
		if (was.Leader == victim && (p.Leader == victim || p.Term != was.Term+1)) || (was.Leader != victim && p.Term != was.Term) {
			t.Errorf("partition %d was led by %d in term %d, and then by %d in term %d",
				i, was.Leader, was.Term, p.Leader, p.Term)
		}
	}
	w.stop()
	w.readBack(t)
}

// A node whose output is closed or stuck must keep serving, and must still shut down gracefully.
func TestOutputClosed(t *testing.T) {
	skipIfShort(t)
	for name, spoil := range map[string]func(reader, writer *os.File) error{
		"gone":  func(reader, _ *os.File) error { return reader.Close() },
		"stuck": func(_, writer *os.File) error { _, err := writer.Write(make([]byte, 64<<10)); return err },
	} {
		t.Run(name, func(t *testing.T) {
			reader, writer, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer writer.Close()
			defer reader.Close()
			if err := spoil(reader, writer); err != nil {
				t.Fatal(err)
			}
			p := &localCluster{
				Data: t.TempDir(), Flags: []string{"--log-level", "debug"}, Commands: make([]*exec.Cmd, 1),
				Output: writer, Errors: writer,
			}
			defer p.Stop()
			if err := p.Begin(t.Context()); err != nil {
				t.Fatal(err)
			}
			node := p.Commands[0]
			if err := node.Process.Signal(syscall.SIGHUP); err != nil {
				t.Fatal(err)
			}
			if err := p.Ready(t.Context()); err != nil {
				t.Errorf("after SIGHUP: %v", err)
			}
			if err := node.Process.Signal(syscall.SIGTERM); err != nil {
				t.Fatal(err)
			}
			p.Commands[0] = nil
			if err := node.Wait(); err != nil {
				t.Errorf("the node ended with %v", err)
			}
		})
	}
}
