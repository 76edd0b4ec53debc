package lint

import (
	"go/ast"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// borrowedFields lists the fields in which some kinds of operations store other data than the field's name says.
var borrowedFields = map[string][]string{
	"Op":     {"Expected", "Limit", "Offset", "Since", "Type", "Until", "Version"},
	"Result": {"Next", "Number", "Values", "Version"},
}

// ownMeaning lists the files of package store that encode operations, or use the fields of Op with their own meaning.
var ownMeaning = []string{"encoding.go", "operation.go", "program_scan.go", "scan.go", "translate.go", "translate_render.go"}

// The coordinator, backups and subscriptions use no kind that gives these fields their own meaning. So they must not name
// the fields at all. Package store builds ordinary results in many places, so there the rule covers only the fields of Op.
func TestBorrowedFieldsAreUsedThroughAccessors(t *testing.T) {
	exempt := 0
	for _, pkg := range load(t, root+"/kv/store", root+"/kv/internal/coordinator", root+"/kv/backup", root+"/kv/pubsub") {
		for _, file := range pkg.Syntax {
			name := filepath.Base(pkg.Fset.File(file.Pos()).Name())
			for _, decl := range file.Decls {
				uses := borrowedUses(pkg.TypesInfo, decl, "Op")
				if pkg.Name != "store" {
					uses = append(uses, borrowedUses(pkg.TypesInfo, decl, "Result")...)
				} else if slices.Contains(ownMeaning, name) || isAccessor(decl) {
					exempt += len(uses)
					continue
				}
				for _, use := range uses {
					t.Errorf("%s: use the constructor or accessor of the kind instead of %s", pkg.Fset.Position(use.Pos()), use.Name)
				}
			}
		}
	}
	if exempt == 0 {
		t.Error("the search misses known uses")
	}
}

// borrowedUses returns the places in a declaration that name a borrowed field of a struct of package store.
func borrowedUses(info *types.Info, decl ast.Decl, owner string) (uses []*ast.Ident) {
	for n := range ast.Preorder(decl) {
		name, _ := n.(*ast.Ident)
		field, _ := info.Uses[name].(*types.Var)
		if field == nil || field.Pkg().Name() != "store" || !slices.Contains(borrowedFields[owner], name.Name) {
			continue
		}
		if member, _, _ := types.LookupFieldOrMethod(field.Pkg().Scope().Lookup(owner).Type(), true, nil, name.Name); member == field {
			uses = append(uses, name)
		}
	}
	return uses
}

// isAccessor reports whether a declaration is a method of Op, or a function that returns only an Op.
func isAccessor(decl ast.Decl) bool {
	isOp := func(list *ast.FieldList) bool {
		return list.NumFields() == 1 && strings.TrimPrefix(types.ExprString(list.List[0].Type), "*") == "Op"
	}
	function, _ := decl.(*ast.FuncDecl)
	return function != nil && (isOp(function.Recv) || isOp(function.Type.Results))
}
