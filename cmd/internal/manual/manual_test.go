package manual

import (
	"flag"
	"os"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the generated lists in docs")

const repository = "../../../"

// keepCurrent compares a generated part of a page with its text.
func keepCurrent(t *testing.T, page, part, text string) {
	t.Helper()
	path, begin, end := repository+"docs/"+page, "<!-- generated: "+part+" -->\n", "<!-- end -->\n"
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(content), begin)
	present, after, found := strings.Cut(rest, end)
	text = "\n" + strings.TrimSpace(text) + "\n\n"
	switch {
	case !found:
		t.Errorf("%s has no place for the %s", page, part)
	case present == text:
	case !*rewrite:
		t.Errorf("the %s in %s are stale; run 'make manual'", part, page)
	default:
		if err := os.WriteFile(path, []byte(before+begin+text+end+after), 0o644); err != nil {
			t.Error(err)
		}
	}
}

// A table collects Markdown tables.
type table struct{ strings.Builder }

func (t *table) begin(title string, columns ...string) {
	if title != "" {
		t.WriteString("\n### " + title + "\n\n")
	}
	t.row(columns...)
	t.WriteString(strings.Repeat("|-", len(columns)) + "|\n")
}

var cellEscaper = strings.NewReplacer("|", `\|`, "*", `\*`, "<", "&lt;", "\n", " ")

func (t *table) row(cells ...string) {
	for _, cell := range cells {
		t.WriteString("|" + cellEscaper.Replace(cell))
	}
	t.WriteString("|\n")
}

func code(words ...string) string {
	if strings.Join(words, "") == "" {
		return ""
	}
	return "`" + strings.Join(words, "`, `") + "`"
}

func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
