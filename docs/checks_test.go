package docs_test

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/mutants"
)

// Each rule names checks, scenarios and mutants that exist and belong together. A check may be a Go test.
func TestEachRuleNamesWhatChecksIt(t *testing.T) {
	all, err := mutants.Open("..")
	if err != nil {
		t.Fatal(err)
	}
	checkNames, tests := read(t, "../sim/check/check.go")+clientSources(t, false), testNames(t)
	table := strings.Split(strings.TrimSpace(section(t, "internals/checks.md", "| topic |", "\n\n")), "\n")[2:]
	if len(table) < 80 {
		t.Fatalf("the table has %d rows", len(table))
	}
	for _, row := range table {
		cells := strings.Split(strings.Trim(row, "|"), "|")
		if len(cells) != 5 {
			t.Fatalf("%q has %d cells", row, len(cells))
		}
		rule, checks, scenarios, ids := cells[1], inCode(cells[2]), inCode(cells[3]), inCode(cells[4])
		for _, name := range checks {
			if isTest := strings.HasPrefix(name, "Test"); (isTest && !tests[name]) || (!isTest && !strings.Contains(checkNames, `= "`+name+`"`)) {
				t.Errorf("%s: there is no check or test %s", rule, name)
			}
		}
		if len(checks) == 0 || len(scenarios) == 0 || len(ids) == 0 {
			t.Errorf("%s: it needs a check, a scenario and a mutant", rule)
		}
		for _, name := range scenarios {
			if _, err := library.Find(name); err != nil {
				t.Errorf("%s: %v", rule, err)
			}
		}
		for _, id := range ids {
			i := slices.IndexFunc(all, func(m mutants.Mutant) bool { return m.ID == id })
			if i < 0 || !intersect(all[i].Checks, checks) || (len(all[i].Scenarios) > 0 && !intersect(all[i].Scenarios, scenarios)) {
				t.Errorf("%s: the index has no mutant %s that one of %v notices in one of %v", rule, id, checks, scenarios)
			}
		}
	}
}

// Each check of the Redis clients is documented, and some test expects it to fail.
func TestEachClientCheckIsDocumentedAndTested(t *testing.T) {
	declared := regexp.MustCompile(`(?m)^(?:\t|const )([A-Z]\w+) += "([a-z]+(?:-[a-z]+)+)"`).FindAllStringSubmatch(clientSources(t, false), -1)
	tests := clientSources(t, true)
	var documented []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|").FindAllStringSubmatch(section(t, "client-checks.md", "| Check |", "\n\n"), -1) {
		documented = append(documented, row[1])
	}
	for _, match := range declared {
		if !slices.Contains(documented, match[2]) {
			t.Errorf("client-checks.md has no row for %s", match[2])
		}
		if !regexp.MustCompile(`\b` + match[1] + `\b`).MatchString(tests) {
			t.Errorf("no test shows that %s can fail", match[2])
		}
	}
	if len(declared) != len(documented) {
		t.Errorf("the code has %d checks, but client-checks.md has %d", len(declared), len(documented))
	}
}

// clientSources returns the text of package blackbox and its subpackages: either their tests, or everything else.
func clientSources(t *testing.T, tests bool) string {
	var text strings.Builder
	err := filepath.WalkDir("../cmd/internal/blackbox", func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".go") && strings.HasSuffix(path, "_test.go") == tests {
			text.WriteString(read(t, path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// inCode returns the words of a text that are set as code.
func inCode(text string) (words []string) {
	for _, match := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(text, -1) {
		words = append(words, match[1])
	}
	return words
}

func intersect(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}

// testNames returns the names of all tests in the repository.
func testNames(t *testing.T) map[string]bool {
	names, declared := map[string]bool{}, regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	err := filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, "_test.go") {
			for _, match := range declared.FindAllStringSubmatch(read(t, path), -1) {
				names[match[1]] = true
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}
