package systemtest

import (
	"os"
	"regexp"
	"testing"
)

// firstMatch returns the first match of a pattern in a file of the repository.
func firstMatch(t *testing.T, file, pattern string) string {
	t.Helper()
	text, err := os.ReadFile("../../../" + file)
	match := regexp.MustCompile(pattern).Find(text)
	if match == nil {
		t.Fatalf("%s has nothing like %s: %v", file, pattern, err)
	}
	return string(match)
}

// A test in docs runs the command of the manual.
func TestPackageAdvisesTheDocumentedInit(t *testing.T) {
	const pattern = `understudy init --data-dir .* --replication-factor.*`
	line := firstMatch(t, "docs/operate/install.md", pattern)
	if printed := firstMatch(t, "cmd/release/postinstall.sh", pattern); printed != line {
		t.Errorf("the package advises %q, but the manual %q", printed, line)
	}
}

func TestDocumentedRestoresAreComplete(t *testing.T) {
	firstMatch(t, "docs/operate/install.md", `understudy import .* --with-metadata`)
	firstMatch(t, "docs/operate/kubernetes.md", `"understudy","import",.*"--with-metadata"`)
}

// Go looks for the system's CAs at this path, and the base image has none.
func TestImageHasPublicCAs(t *testing.T) {
	firstMatch(t, "Dockerfile", `(?ms)^FROM busybox.*^COPY --from=build \S+ /etc/ssl/certs/ca-certificates\.crt$`)
}
