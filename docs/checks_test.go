package docs_test

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim/mutants"
)

// Each rule names checks and mutants that exist and belong together. A check may be a Go test.
func TestEachRuleNamesWhatChecksIt(t *testing.T) {
	all, err := mutants.Open("..")
	if err != nil {
		t.Fatal(err)
	}
	checkNames, tests := read(t, "../sim/check/names.go")+clientSources(t, false), testNames(t)
	table := regexp.MustCompile(`(?m)^\| .*`).FindAllString(read(t, "../scenarios/mutants/README.md"), -1)
	table = slices.DeleteFunc(table, func(row string) bool { return strings.HasPrefix(row, "| Rule |") || strings.HasPrefix(row, "| --- |") })
	if len(table) < 150 {
		t.Fatalf("the tables have %d rows", len(table))
	}
	for _, row := range table {
		cells := strings.Split(strings.Trim(row, "|"), "|")
		if len(cells) != 3 {
			t.Fatalf("%q has %d cells", row, len(cells))
		}
		rule, checks, ids := cells[0], inCode(cells[1]), inCode(cells[2])
		for _, name := range checks {
			if isTest := strings.HasPrefix(name, "Test"); (isTest && !tests[name]) || (!isTest && !strings.Contains(checkNames, `= "`+name+`"`)) {
				t.Errorf("%s: there is no check or test %s", rule, name)
			}
		}
		if len(checks) == 0 || len(ids) == 0 {
			t.Errorf("%s: it needs a check and a mutant", rule)
		}
		for _, id := range ids {
			i := slices.IndexFunc(all, func(m mutants.Mutant) bool { return m.ID == id })
			if i < 0 || !intersect(all[i].Checks, checks) {
				t.Errorf("%s: the index has no mutant %s that one of %v catches", rule, id, checks)
			}
		}
	}
}

// For each check of the Redis clients, some test expects it to fail.
func TestEachClientCheckCanFail(t *testing.T) {
	declared := regexp.MustCompile(`(?m)^(?:\t|const )([A-Z]\w+) += "([a-z]+(?:-[a-z]+)+)"`).FindAllStringSubmatch(clientSources(t, false), -1)
	tests := clientSources(t, true)
	for _, match := range declared {
		if !regexp.MustCompile(`\b` + match[1] + `\b`).MatchString(tests) {
			t.Errorf("no test shows that %s can fail", match[2])
		}
	}
	if len(declared) < 50 {
		t.Errorf("only %d checks were found", len(declared))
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
