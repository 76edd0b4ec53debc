package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

const (
	hiddenStatement = "the header holds a statement whose result the condition does not use; move it to a line of its own"
	mixedOperators  = "&& and || meet without parentheses"
)

func TestHeadersAndConditionsArePlain(t *testing.T) {
	fset := token.NewFileSet()
	for _, path := range goFiles(t) {
		file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			if problem := styleProblem(n); problem != "" {
				t.Errorf("%s: %s", fset.Position(n.Pos()), problem)
			}
		}
	}
}

func TestStyleProblemsAreFound(t *testing.T) {
	for statement, want := range map[string]string{
		"if v, err := f(); err != nil {}":    "",
		"if s.n--; s.n == 0 {}":              "",
		"switch n := f(); { case n > 0: }":   "",
		"switch v := f(); v.(type) {}":       "",
		"_ = a || (b && c)":                  "",
		"if f(&x); x > 0 {}":                 hiddenStatement,
		"if s.a = 1; s.b {}":                 hiddenStatement,
		"if a, b = 1, 2; a > 0 {}":           hiddenStatement,
		"if a {} else if n++; b {}":          hiddenStatement,
		"switch n := f(); { case ok: g(n) }": hiddenStatement,
		"switch f(); v := x.(type) {}":       hiddenStatement,
		"_ = a || b && c":                    mixedOperators,
		"_ = a && b || c":                    mixedOperators,
	} {
		function, err := parser.ParseExpr("func() { " + statement + " }")
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for n := range ast.Preorder(function) {
			got += styleProblem(n)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", statement, got, want)
		}
	}
}

// styleProblem returns the rule that a node breaks, or nothing.
func styleProblem(n ast.Node) string {
	isAnd := func(e ast.Expr) bool {
		b, ok := e.(*ast.BinaryExpr)
		return ok && b.Op == token.LAND
	}
	if b, ok := n.(*ast.BinaryExpr); ok && b.Op == token.LOR && (isAnd(b.X) || isAnd(b.Y)) {
		return mixedOperators
	}
	if statement, conditions := headerOf(n); statement != nil && !usesResult(conditions, statement) {
		return hiddenStatement
	}
	return ""
}

// headerOf returns the statement in the header of an if or a switch, and everything that selects a branch.
func headerOf(n ast.Node) (statement ast.Stmt, conditions []ast.Node) {
	switch n := n.(type) {
	case *ast.IfStmt:
		return n.Init, []ast.Node{n.Cond}
	case *ast.TypeSwitchStmt:
		return n.Init, []ast.Node{n.Assign}
	case *ast.SwitchStmt:
		if n.Tag != nil {
			conditions = append(conditions, n.Tag)
		}
		for _, clause := range n.Body.List {
			for _, e := range clause.(*ast.CaseClause).List {
				conditions = append(conditions, e)
			}
		}
		return n.Init, conditions
	}
	return nil, nil
}

// usesResult reports whether the conditions read what a statement writes. An assignment of several values to existing
// variables counts as several statements.
func usesResult(conditions []ast.Node, statement ast.Stmt) bool {
	read := map[string]bool{}
	for _, condition := range conditions {
		for n := range ast.Preorder(condition) {
			if e, ok := n.(ast.Expr); ok {
				read[types.ExprString(e)] = true
			}
		}
	}
	isRead := func(e ast.Expr) bool { return read[types.ExprString(e)] }
	switch s := statement.(type) {
	case *ast.IncDecStmt:
		return isRead(s.X)
	case *ast.AssignStmt:
		if s.Tok != token.DEFINE && len(s.Rhs) > 1 {
			return !slices.ContainsFunc(s.Lhs, func(e ast.Expr) bool { return !isRead(e) })
		}
		return slices.ContainsFunc(s.Lhs, isRead)
	}
	return false
}
