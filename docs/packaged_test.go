//go:build unix

package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The manual of a release has every page, also under its former paths, and its links work without the source tree.
func TestPackagedManual(t *testing.T) {
	if testing.Short() {
		t.Skip("short: starts several processes for each file")
	}
	dir, source, moved := t.TempDir(), pages(t), movedPages(t)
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

	// Earlier releases print or install these paths too.
	for _, path := range strings.Fields("README.md CHANGELOG.md CONTRIBUTING.md LICENSE docs/examples docs/images docs/internals/wire.proto") {
		if _, err := os.Stat(filepath.Join(dir, path)); err != nil {
			t.Errorf("the release lacks %s", path)
		}
	}
	for old, page := range moved {
		checkPointer(t, filepath.Join(dir, old), filepath.Join(dir, page))
	}
}

var pointerTarget = regexp.MustCompile(`(?:\]\(|href=")([^)"]+)`)

// checkPointer checks that a file has one line, which links to a page.
func checkPointer(t *testing.T, file, page string) {
	t.Helper()
	text := read(t, file)
	match := pointerTarget.FindStringSubmatch(text)
	if strings.Count(text, "\n") != 1 || match == nil || filepath.Join(filepath.Dir(file), match[1]) != page {
		t.Errorf("%s is not a pointer of one line to %s: %.100q", file, page, text)
	}
	if _, err := os.Stat(page); err != nil {
		t.Errorf("%s points to a page that the release lacks: %v", file, err)
	}
}
