package cluster

import (
	"runtime/debug"
	"testing"
)

// TestMain makes garbage collection as rare as in sim run, because runs have small heaps and produce a lot of garbage.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

// skipIfShort skips a test that takes more than about a second.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("short: simulates many runs")
	}
}
