package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"testing"
)

// On some processors, the compiler fuses a multiplication with a later addition, which changes the rounding. A
// conversion forbids that. Most machines that run the tests never fuse, so this test reads the source.
func TestReplicasRoundEveryProduct(t *testing.T) {
	for _, pkg := range load(t, root+"/kv/internal/data/portable", root+"/kv/internal/data/geo", root+"/kv/internal/data/hyperloglog", root+"/kv/internal/scripting/lua") {
		isVariableFloat := func(e ast.Expr) bool {
			v := pkg.TypesInfo.Types[e]
			basic, ok := v.Type.Underlying().(*types.Basic)
			return ok && basic.Info()&types.IsFloat != 0 && v.Value == nil
		}
		for _, file := range pkg.Syntax {
			converted := map[ast.Node]bool{}
			for node := range ast.Preorder(file) {
				fusable := false
				switch n := node.(type) {
				case *ast.CallExpr:
					if pkg.TypesInfo.Types[n.Fun].IsType() {
						converted[n.Args[0]] = true
					}
				case *ast.BinaryExpr:
					fusable = n.Op == token.MUL && isVariableFloat(n) && !converted[n]
				case *ast.AssignStmt:
					fusable = n.Tok == token.MUL_ASSIGN && isVariableFloat(n.Lhs[0])
				}
				if fusable {
					t.Errorf("%v: write this product as float64(a * b)", pkg.Fset.Position(node.Pos()))
				}
			}
		}
	}
}
