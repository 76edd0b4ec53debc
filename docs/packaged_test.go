//go:build unix

package docs_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The manual of a release has every page, and its links work without the source tree.
func TestPackagedManual(t *testing.T) {
	if testing.Short() {
		t.Skip("short: starts several processes for each file")
	}
	dir, source := t.TempDir(), pages(t)
	script := exec.CommandContext(t.Context(), "cmd/release/manual.sh", dir)
	script.Dir = ".."
	if output, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	t.Chdir(filepath.Join(dir, "docs"))
	packaged := pages(t)
	for _, page := range source {
		if strings.HasPrefix(page, "../docs/") && !slices.Contains(packaged, page) {
			t.Errorf("the release lacks %s", page)
		}
	}
	checkLinks(t, packaged)
}
