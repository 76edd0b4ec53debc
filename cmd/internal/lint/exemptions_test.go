package lint

import (
	"go/ast"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim/exempt"
)

// TestEachExemptionIsUsed also accepts a comment that names a row of placement, because those rows are only listed.
func TestEachExemptionIsUsed(t *testing.T) {
	inCode, inComments := map[string]bool{}, map[string]bool{}
	reference := regexp.MustCompile(`\bexempt\.([A-Z]\w*)`)
	for _, folder := range []string{"sim", "cmd"} {
		err := filepath.WalkDir(filepath.Join(root, folder), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for line := range strings.Lines(string(source)) {
				if !strings.Contains(line, "exempt.") {
					continue
				}
				code, comment, _ := strings.Cut(line, "// ")
				for _, match := range reference.FindAllStringSubmatch(code, -1) {
					inCode[match[1]] = true
				}
				for _, match := range reference.FindAllStringSubmatch(comment, -1) {
					inComments[match[1]] = true
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for file, frontEnd := range map[string]bool{"simulator.go": false, "frontend.go": true} {
		var variables []string
		ast.Inspect(parseFile(t, filepath.Join(root, "sim/exempt", file)), func(n ast.Node) bool {
			if spec, ok := n.(*ast.ValueSpec); ok && spec.Names[0].IsExported() {
				variables = append(variables, spec.Names[0].Name)
			}
			return true
		})
		rows := exempt.Rows(frontEnd)
		if len(rows) != len(variables) {
			t.Fatalf("%s has %d exported variables, but its campaign has %d rows", file, len(variables), len(rows))
		}
		for i, name := range variables {
			if used := inCode[name] || (rows[i].Placement && inComments[name]); !used {
				t.Errorf("no check uses exempt.%s; delete the row", name)
			}
		}
	}
}

// The links of the rows are checked in docs/reference/checks.md, by TestLinksLeadSomewhere.
func TestExemptionsAreWellFormed(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs/reference/checks.md"))
	if err != nil {
		t.Fatal(err)
	}
	checks, _, _ := strings.Cut(string(page), "\n## Exemptions\n")
	name, section := regexp.MustCompile(`^[a-z]+(-[a-z]+)*$`), regexp.MustCompile(`^(([a-z/-]+|\.\./CHANGELOG)\.md#[a-z0-9-]+)?$`)
	seen := map[string]bool{}
	for _, row := range slices.Concat(exempt.Rows(false), exempt.Rows(true)) {
		if !name.MatchString(row.Name) || seen[row.Name] {
			t.Errorf("the name %q is not unique, or is not lowercase words with hyphens", row.Name)
		}
		seen[row.Name] = true
		if row.Checks == "" || !strings.HasSuffix(row.Reason, ".") || !section.MatchString(row.Manual) {
			t.Errorf("%s needs checks, a reason in full sentences, and either no link or a link to a section", row.Name)
		}
		for _, c := range strings.Fields(row.Checks) {
			if c != exempt.Drills && c != exempt.Vacuous && !strings.Contains(checks, "`"+c+"`") {
				t.Errorf("%s names the check %q, which docs/reference/checks.md does not list", row.Name, c)
			}
		}
	}
}
