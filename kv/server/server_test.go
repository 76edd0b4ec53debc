package server

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

func TestDescribeLeft(t *testing.T) {
	for left, want := range map[node.Left]string{
		{Moved: 2, Kept: 3}: "transferred leadership of 2 of 5 partitions; no other node can lead the rest right now",
		{Moved: 4}:          "transferred leadership of 4 partitions",
		{}:                  "this node was not leading any partition",
	} {
		if got := describeTransfers(left); got != want {
			t.Errorf("%+v: %q, want %q", left, got, want)
		}
	}
}

// A node that hangs must not prevent its process from exiting.
func TestStopWithin(t *testing.T) {
	thaw := make(chan struct{})
	ended := make(chan struct{})
	err := stopWithin(time.Millisecond, func() {
		<-thaw
		close(ended)
	})
	if !errors.Is(err, errUnstopped) || !strings.Contains(err.Error(), "disk is not responding") {
		t.Errorf("a node that hangs: %v", err)
	}
	close(thaw)
	<-ended
	if err := stopWithin(time.Minute, func() {}); err != nil {
		t.Errorf("a node that ends: %v", err)
	}
}

func TestShutdownOfOnlyNode(t *testing.T) {
	var said strings.Builder
	var reserved reservedPorts
	defer reserved.release()
	self := Member{1, loopback(0), loopback(0)}
	if err := reserved.choose(&self.Addr, &self.RedisAddr); err != nil {
		t.Fatal(err)
	}
	s, err := Start(t.Context(), Config{
		DataDir: t.TempDir(), Members: []Member{self}, ID: 1, Logger: slog.New(slog.DiscardHandler), Process: &setup.Process{Out: &said},
	})
	if err != nil {
		t.Fatal(err)
	}
	said.Reset()
	if err := s.Shutdown(t.Context()); err != nil || said.Len() > 0 {
		t.Errorf("it says %q, %v", &said, err)
	}
}
