package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"
)

// A run has hundreds of methods. The compiler generates two wrappers for each of them in every type that embeds a run,
// so a dozen such types double the time that the package takes to compile.
func TestNoTypeEmbedsTheSimulatorsRun(t *testing.T) {
	fset, namedFields := token.NewFileSet(), 0
	for _, path := range goFiles(t) {
		if filepath.Dir(path) != filepath.Join(root, "sim", "cluster") {
			continue
		}
		file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			structure, ok := n.(*ast.StructType)
			if !ok {
				continue
			}
			for _, field := range structure.Fields.List {
				if strings.TrimPrefix(types.ExprString(field.Type), "*") != "run" {
					continue
				}
				if len(field.Names) == 0 {
					t.Errorf("%s: the struct embeds run; give the field a name", fset.Position(field.Pos()))
				}
				namedFields += len(field.Names)
			}
		}
	}
	if namedFields == 0 {
		t.Error("no field has the type run; update this test if the type was renamed")
	}
}
