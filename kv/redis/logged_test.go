package redis

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"hash/crc32"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/reply"
)

func TestLoggedErrorsNeverChange(t *testing.T) {
	const released = 109 // the rows of feature level 18; later rows are appended
	var all []byte
	for _, e := range loggedErrors[:released] {
		all = fmt.Appendln(all, e.logged)
	}
	if sum := crc32.ChecksumIEEE(all); sum != 0xaed42789 {
		t.Errorf("the logged texts have the checksum %#x: journals would replay differently. Reword errors.go instead", sum)
	}
}

// If an error had no row in loggedErrors, its wording would become part of the replicated state.
func TestEveryErrorHasALoggedText(t *testing.T) {
	files, _ := filepath.Glob("*.go")
	isError := regexp.MustCompile(`^"(ERR|WRONGTYPE|INVALIDOBJ|OVERLOADED|OOM) `)
	var defined, listed []string
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			switch n := node.(type) {
			case *ast.ValueSpec:
				if name == "errors.go" {
					defined = append(defined, n.Names[0].Name)
				}
			case *ast.Ident:
				if name == "logged.go" {
					listed = append(listed, n.Name)
				}
			case *ast.BasicLit:
				if name != "errors.go" && name != "logged.go" && name != "stream_errors.go" && isError.MatchString(n.Value) {
					t.Errorf("%s: the error %s belongs in errors.go", name, n.Value)
				}
			}
		}
	}
	for _, name := range defined {
		if !slices.Contains(listed, name) {
			t.Errorf("%s has no row in logged.go", name)
		}
	}
	for _, e := range loggedErrors {
		if text := loggedText(e.wording, "x"); text != withDetail(e.logged, "x") {
			t.Errorf("two errors have the wording %q", e.wording)
		}
	}
}

func TestRewordingReachesClientsOnly(t *testing.T) {
	defer func(saved []loggedError) { loggedErrors = saved }(loggedErrors)
	// Pretend that the logged texts are older than this release's wording.
	loggedErrors = []loggedError{{SyntaxError, "ERR old syntax"}, {invalidExpiry, "ERR old %s expiry"}}
	for _, c := range []struct{ command, logged, shown string }{
		{"spop k 1 2", "ERR old syntax", SyntaxError},
		{"expire k 9223372036854775807", "ERR old expire expiry", withDetail(invalidExpiry, "expire")},
	} {
		var args [][]byte
		for word := range strings.FieldsSeq(c.command) {
			args = append(args, []byte(word))
		}
		var w reply.Writer
		Lookup(args).Run(&Env{Steps: MaxSteps, ReplyBytes: 1000}, args, &w)
		if logged, shown := string(w.Buf), string(Reword(w.Buf)); logged != "-"+c.logged+"\r\n" || shown != "-"+c.shown+"\r\n" {
			t.Errorf("%s is logged as %q and shown as %q", c.command, logged, shown)
		}
	}
}

func TestSumCoversDataAndNotSpelling(t *testing.T) {
	sum := func(resp3 bool, label, member string, score float64) uint64 {
		o := output{&reply.Writer{RESP3: resp3}, &Env{Summing: true}}
		o.Status(label)
		o.Label(label)
		o.Text(member)
		o.Double(score)
		return o.env.Sum
	}
	base := sum(false, "OK", "a", 1.5)
	if sum(true, "DONE", "a", 1.5) != base {
		t.Error("the sum depends on the spelling of the reply")
	}
	if sum(false, "OK", "b", 1.5) == base || sum(false, "OK", "a", 2.5) == base {
		t.Error("the sum misses data of the reply")
	}
}
