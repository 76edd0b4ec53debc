package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The Makefile runs with a go command that only reports a version, and the toolchain that it was asked to use.
func TestMakefileSelectsToolchain(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("needs make:", err)
	}
	const script = `#!/bin/sh
case $* in
"env GOVERSION") echo "$VERSION" ;;
env*) ;;
*) echo "toolchain $GOTOOLCHAIN" ;;
esac
`
	fake := filepath.Join(t.TempDir(), "go")
	if err := os.WriteFile(fake, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ version, target, want string }{
		{"go1.27.0", "commands", "local"},
		{"go1.27.0", "static", "local"},
		{"go1.28.1", "commands", "go1.27."},
		{"go1.28rc1", "static", "go1.27."},
		{"go1.28.1", "build", "local"},
	} {
		cmd := exec.Command("make", "-s", "-C", root, "GO="+fake, c.target)
		cmd.Env = append(os.Environ(), "VERSION="+c.version, "GOTOOLCHAIN=local", "MAKEFLAGS=")
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "toolchain "+c.want) {
			t.Errorf("make %s with %s: %v, %s; want the toolchain %s", c.target, c.version, err, out, c.want)
		}
	}
}
