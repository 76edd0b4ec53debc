package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// rawFields are the parts of a node's status that only the survey and the ledger of placement may interpret.
var rawFields = []string{"MaxMemory", "DataBytes", "Stuck", "Leaving", "Role"}

// deciders are the files that decide where replicas and roles go. The controller's detectors read the statuses themselves.
var deciders = []string{
	"kv/internal/placement/planner/*.go", "kv/internal/placement/balance/*.go", "kv/internal/placement/rules/*.go",
	"kv/controller/plan.go", "kv/controller/moves.go",
	"kv/controller/leaders.go", "kv/controller/comparisons.go", "kv/controller/resize.go", "kv/controller/rules.go",
	"kv/server/status/forecast.go", "kv/server/status/predict.go", "kv/server/status/balance.go", "kv/server/status/leaders.go",
	"kv/internal/coordinator/capacity.go", "kv/internal/scripting/librarymemory/*.go", "kv/node/handover.go", "kv/readiness/copies.go",
	"cmd/internal/cli/admin/*wait.go", "cmd/internal/cli/admin/node_capacity.go", "cmd/internal/cli/admin/node_leaders.go",
}

func TestPlacementReadsNoRawStatus(t *testing.T) {
	for _, pattern := range deciders {
		files, _ := filepath.Glob(filepath.Join("../../..", pattern)) // the patterns are valid
		if len(files) == 0 {
			t.Errorf("no file matches %s", pattern)
		}
		for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			positions := token.NewFileSet()
			file, err := parser.ParseFile(positions, name, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			for _, field := range readFields(file) {
				if slices.Contains(rawFields, field.Name) {
					t.Errorf("%v reads %s: ask package survey or ledger instead", positions.Position(field.Pos()), field.Name)
				}
			}
		}
	}
}

// readFields returns the fields and methods that a file selects, except to assign to them.
func readFields(file *ast.File) (fields []*ast.Ident) {
	var assigned []ast.Expr
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.AssignStmt:
			assigned = node.Lhs
		case *ast.SelectorExpr:
			if !slices.Contains(assigned, ast.Expr(node)) {
				fields = append(fields, node.Sel)
			}
		}
	}
	return fields
}
