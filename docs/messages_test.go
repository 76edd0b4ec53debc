package docs_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// Every message that the page quotes, in bold code, occurs in the source.
func TestMessagesOfTheTroubleshootingPageExist(t *testing.T) {
	texts := syscall.ENOSPC.Error() + "\n" + syscall.EIO.Error() + "\n" + messages(t)
	explained := 0
	for _, message := range regexp.MustCompile("\\*\\*`([^`]+)`\\*\\*").FindAllStringSubmatch(read(t, "operate/troubleshooting.md"), -1) {
		explained++
		for part := range strings.SplitSeq(message[1], "…") {
			if !strings.Contains(texts, strings.TrimSpace(part)) {
				t.Errorf("no part of the program says %q", part)
			}
		}
	}
	if explained < 40 {
		t.Errorf("the page explains only %d messages", explained)
	}
}

// messages returns all texts in the code, one a line; those that are joined by + are one.
func messages(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	for _, file := range goFiles(t) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			e, ok := n.(ast.Expr)
			if !ok {
				return true
			}
			text := joined(e)
			if text != "" {
				all.WriteString(text + "\n")
			}
			return text == ""
		})
	}
	return all.String()
}

// joined returns the text of a literal, or of several that are added up.
func joined(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if e.Kind == token.STRING {
			text, _ := strconv.Unquote(e.Value) // the parser has checked it
			return text
		}
	case *ast.BinaryExpr:
		if e.Op == token.ADD {
			return joined(e.X) + joined(e.Y)
		}
	}
	return ""
}
