package router

import (
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"regexp"
	"slices"
	"testing"
)

func TestPackageCommentListsEveryStage(t *testing.T) {
	parse := func(name string) *ast.File {
		file, err := parser.ParseFile(gotoken.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		return file
	}
	var declared, listed []string
	for _, spec := range parse("stage.go").Decls[1].(*ast.GenDecl).Specs[:stageCount] {
		declared = append(declared, spec.(*ast.ValueSpec).Names[0].Name)
	}
	for _, row := range regexp.MustCompile(`(?m)^\t([a-z]\w+)  `).FindAllStringSubmatch(parse("doc.go").Doc.Text(), -1) {
		listed = append(listed, row[1])
	}
	if !slices.Equal(listed, declared) {
		t.Errorf("doc.go lists\n%v\nand stage.go declares\n%v", listed, declared)
	}
}
