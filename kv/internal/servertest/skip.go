package servertest

import (
	"os/exec"
	"testing"
)

// SkipIfShort skips a slow test under -short, unless the race detector is on. The race run passes -short to avoid
// large inputs, but it still needs the tests that run real servers.
func SkipIfShort(t *testing.T, reason string) {
	t.Helper()
	if testing.Short() && !raceDetector {
		t.Skip("short: " + reason)
	}
}

// NeedProgram skips the test if a program is not installed.
func NeedProgram(t *testing.T, program string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		t.Skipf("needs %s: %v", program, err)
	}
}
