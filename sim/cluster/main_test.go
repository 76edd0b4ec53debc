package cluster

import (
	"runtime/debug"
	"testing"
)

// TestMain collects garbage as seldom as sim run does, because runs are small and make much of it.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}
