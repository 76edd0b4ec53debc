package lint

import (
	"path/filepath"
	"strings"
	"testing"
)

const scriptFolder = root + "/raft/testdata"

// A script about the literature begins with what it shows, where that was written,
// and what goes wrong otherwise.
func TestScriptsOfTheLiteratureSayWhatTheyAreAbout(t *testing.T) {
	for _, file := range literature(t) {
		head, _, _ := strings.Cut(read(t, file), "\n---")
		source, otherwise := strings.Index(head, "\n# Source: "), strings.Index(head, "\n# Otherwise: ")
		if !strings.HasPrefix(head, "# ") || source < 0 || otherwise < source {
			t.Errorf("%s does not begin with what it shows, then \"# Source: \", then \"# Otherwise: \"", file)
		}
	}
}

func literature(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(scriptFolder, "literature", "*.txt"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts of the literature: %v", err)
	}
	return files
}
