package manual

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestChecksOfTheSimulator(t *testing.T) {
	var list table
	for _, block := range constantBlocks(t, repository+"sim/check/names.go") {
		list.begin(strings.TrimSuffix(block.Doc.Text(), ".\n"), "Check", "Requirement")
		for _, spec := range block.Specs {
			c := spec.(*ast.ValueSpec)
			list.row(code(stringValue(c)), requirement(t, c.Doc, c.Names[0].Name+": "))
		}
	}
	keepCurrent(t, "reference/checks.md", "checks of the simulator", list.String())
}

func TestChecksOfRedisClients(t *testing.T) {
	const workloads = repository + "cmd/internal/blackbox/"
	checkName := regexp.MustCompile(`^[a-z]+(-[a-z]+)+$`)
	var list table
	list.begin("", "Check", "Package", "Requirement")
	err := filepath.WalkDir(workloads, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		relative := strings.TrimPrefix(filepath.ToSlash(path), workloads)
		folder, _, _ := strings.Cut(strings.TrimPrefix(relative, "workload/"), "/")
		for _, block := range constantBlocks(t, path) {
			for _, spec := range block.Specs {
				c := spec.(*ast.ValueSpec)
				if !block.Lparen.IsValid() {
					c.Doc = block.Doc
				}
				if c.Names[0].IsExported() && checkName.MatchString(stringValue(c)) {
					list.row(code(stringValue(c)), folder, requirement(t, c.Doc, c.Names[0].Name+" requires that"))
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	keepCurrent(t, "reference/checks.md", "checks of Redis clients", list.String())
}

func constantBlocks(t *testing.T, path string) (blocks []*ast.GenDecl) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range file.Decls {
		if block, ok := d.(*ast.GenDecl); ok && block.Tok == token.CONST {
			blocks = append(blocks, block)
		}
	}
	return blocks
}

func stringValue(c *ast.ValueSpec) string {
	if len(c.Values) == 1 {
		if literal, ok := c.Values[0].(*ast.BasicLit); ok {
			return strings.Trim(literal.Value, `"`)
		}
	}
	return ""
}

var pageReference = regexp.MustCompile(`\s\(docs/\S+\)`)

// requirement returns the first paragraph of a check's comment, without its introduction.
func requirement(t *testing.T, comment *ast.CommentGroup, introduction string) string {
	paragraph, _, _ := strings.Cut(comment.Text(), "\n\n")
	text, found := strings.CutPrefix(paragraph, introduction)
	if !found {
		t.Fatalf("the comment %q must begin with %q", paragraph, introduction)
	}
	text = strings.Join(strings.Fields(pageReference.ReplaceAllString(text, "")), " ")
	return capitalized(strings.ReplaceAll(strings.TrimLeft(text, ", "), ", and that ", ", and "))
}
