package controller

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
)

func TestSlowDiskIsMarkedAlthoughAnotherHasStalledTwice(t *testing.T) {
	w := newModelOf(t, 1, "", "", "")
	w.alter = func(s *wire.NodeStatus) {
		s.SyncLatency = time.Millisecond
		switch s.ID {
		case 1:
			s.SyncStalls = 2
		case 2:
			s.SyncLatency, s.SyncStalls = 100*time.Millisecond, 1
		}
	}
	w.run(time.Minute)
	for _, member := range w.m.Members {
		if member.SlowDisk != (member.ID == 2) {
			t.Errorf("node %d is marked as slow: %v", member.ID, member.SlowDisk)
		}
	}
}
