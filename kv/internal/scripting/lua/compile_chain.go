package lua

import (
	"slices"

	"github.com/yuin/gopher-lua/ast"
)

// A chain such as a+b+c, a or b or c, or a.b:c() nests to the left, and Lua does not limit its length. The compiler
// recurses over the outer links, and compiles the rest in a loop.

// maxRecursiveLinks is the depth of that recursion. [FirstEdition] refuses longer chains.
const maxRecursiveLinks = 5000

// descend enters an expression, and reports whether it is too deep for recursion. The caller decrements f.depth.
func (f *function) descend() (tooDeep bool) {
	f.depth++
	tooDeep = f.depth > maxRecursiveLinks
	if tooDeep && f.edition == FirstEdition {
		f.fail("expression has more than %d operators", maxRecursiveLinks)
	}
	return tooDeep
}

// An evaluated stands for an operand whose value is already in the first free register.
type evaluated struct {
	ast.ExprBase
	origin origin
}

// unwindChain compiles the links to the left of e from the innermost one outwards, and replaces each with an
// [evaluated]. Every link begins by putting its left operand into the first free register, so the evaluation order is
// the same as with recursion.
func (f *function) unwindChain(e ast.Expr) {
	var links []*ast.Expr
	for left := leftOperand(e); left != nil && leftOperand(*left) != nil; left = leftOperand(*left) {
		links = append(links, left)
	}
	for _, link := range slices.Backward(links) {
		f.into(*link, f.free)
		*link = &evaluated{origin: f.originOf(*link)}
	}
}

// leftOperand returns a pointer to the operand through which a chain continues, or nil if e is not part of a chain.
func leftOperand(e ast.Expr) *ast.Expr {
	switch e := e.(type) {
	case *ast.ArithmeticOpExpr:
		return &e.Lhs
	case *ast.RelationalOpExpr:
		return &e.Lhs
	case *ast.LogicalOpExpr:
		return &e.Lhs
	case *ast.AttrGetExpr:
		return &e.Object
	case *ast.FuncCallExpr:
		if e.Func == nil {
			return &e.Receiver
		}
		return &e.Func
	}
	return nil
}
