package docs_test

import (
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/understudy-kv/understudy/sim/mutants"
)

// A rule is an entry in the first document of the mutants' index.
type rule struct {
	Text    string   `yaml:"rule"`
	Mutants []string `yaml:"mutants"`
	Checks  []string `yaml:"checks"` // if omitted, the checks that catch its mutants
}

// readRules returns the rules of all subjects.
func readRules(t *testing.T) (rules []rule) {
	text, _, _ := strings.Cut(read(t, "../scenarios/mutants/index.yaml"), "\n---\n")
	var subjects map[string][]rule
	if err := yaml.UnmarshalWithOptions([]byte(text), &subjects, yaml.Strict()); err != nil {
		t.Fatal(err)
	}
	for _, subject := range slices.Sorted(maps.Keys(subjects)) {
		rules = append(rules, subjects[subject]...)
	}
	return rules
}

// Each rule names checks and mutants that exist and belong together. A check may be a Go test.
func TestEachRuleNamesWhatChecksIt(t *testing.T) {
	all, err := mutants.Open("..")
	if err != nil {
		t.Fatal(err)
	}
	caughtBy := map[string][]string{}
	for _, m := range all {
		caughtBy[m.ID] = m.Checks
	}
	checkNames, tests := read(t, "../sim/check/names.go")+clientSources(t, false), testNames(t)
	rules := readRules(t)
	if len(rules) < 150 {
		t.Fatalf("the index has %d rules", len(rules))
	}
	for _, r := range rules {
		checks := r.Checks
		if len(checks) == 0 {
			for _, id := range r.Mutants {
				checks = append(checks, caughtBy[id]...)
			}
		}
		for _, name := range checks {
			if isTest := strings.HasPrefix(name, "Test"); (isTest && !tests[name]) || (!isTest && !strings.Contains(checkNames, `= "`+name+`"`)) {
				t.Errorf("%s: there is no check or test %s", r.Text, name)
			}
		}
		if r.Text == "" || len(checks) == 0 || len(r.Mutants) == 0 {
			t.Errorf("%+v needs a text, a check and a mutant", r)
		}
		for _, id := range r.Mutants {
			if !intersect(caughtBy[id], checks) {
				t.Errorf("%s: the index has no mutant %s that one of %v catches", r.Text, id, checks)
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
