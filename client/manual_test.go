package client_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestTheManualQuotesTheExamples(t *testing.T) {
	normalize := func(code string) string { return strings.Join(strings.Fields(code), " ") }
	examples := normalize(string(must(os.ReadFile("example_test.go"))) + string(must(os.ReadFile("example_mirror_test.go"))))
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
