package manual

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim/exempt"
)

// The page names every exemption with its subject and its checks. For the reasons, it links to the files of the rows.
func TestExemptions(t *testing.T) {
	for _, part := range []struct {
		name, file string
		frontEnd   bool
	}{
		{"exemptions of the simulator", "simulator.go", false},
		{"exemptions of Redis clients", "frontend.go", true},
	} {
		rows, subjects := exempt.Rows(part.frontEnd), subjectsOfRows(t, repository+"sim/exempt/"+part.file)
		if len(subjects) != len(rows) {
			t.Fatalf("%s has %d variables, but its campaign has %d rows", part.file, len(subjects), len(rows))
		}
		var list table
		for i, row := range rows {
			if i == 0 || subjects[i] != subjects[i-1] {
				list.WriteString("\n#### " + subjects[i] + "\n\n")
				list.begin("", "Exemption", "Checks")
			}
			name := code(row.Name)
			if row.Manual != "" {
				name = "[" + name + "](../" + row.Manual + ")"
			}
			if row.Placement {
				name += " (placement)"
			}
			list.row(name, code(strings.Fields(row.Checks)...))
		}
		keepCurrent(t, "reference/checks.md", part.name, list.String())
	}
}

// subjectsOfRows returns, for each variable of a file, the comment of its block.
func subjectsOfRows(t *testing.T, path string) (subjects []string) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range file.Decls {
		if block, ok := d.(*ast.GenDecl); ok && block.Tok == token.VAR {
			for range block.Specs {
				subjects = append(subjects, strings.TrimSuffix(block.Doc.Text(), ".\n"))
			}
		}
	}
	return subjects
}
