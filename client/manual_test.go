package client_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestTheManualQuotesTheExamples(t *testing.T) {
	normalize := func(code string) string { return strings.Join(strings.Fields(code), " ") }
	var examples string
	for _, file := range []string{"example_test.go", "example_mirror_test.go", "../kv/server/example_test.go"} {
		examples += normalize(string(must(os.ReadFile(file))))
	}
	goCode := regexp.MustCompile("(?s)```go\n(.*?)```")
	blocks := goCode.FindAllSubmatch(must(os.ReadFile("../docs/use/go.md")), -1)
	if len(blocks) == 0 {
		t.Error("docs/use/go.md has no code")
	}
	blocks = append(blocks, goCode.FindAllSubmatch(must(os.ReadFile("../docs/use/mirrors.md")), -1)...)
	blocks = append(blocks, goCode.FindSubmatch(must(os.ReadFile("../README.md"))))
	for _, block := range blocks {
		if !strings.Contains(examples, normalize(string(block[1]))) {
			t.Errorf("the manual has code that is in no example:\n%s", block[1])
		}
	}
}
