package mutants

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const sampleProgram = `package main

import (
	"fmt"
	"strings"
)

const limit = 1

var early = initial()

func initial() int { return 1 }

type box[T any] struct{ items []T }

func (b *box[T]) add(items ...T) {
	b.items = append(b.items, items...)
}

func zero[T any]() (value T) { return value }

func named() (n int) {
	defer func() { n++ }()
	n, other := 1, 0
	return n + other
}

func unnamed(int) int { return 1 }

func rescue(saved *bool) { *saved = recover() != nil }

func guarded() (saved bool) {
	defer rescue(&saved)
	panic("oh")
}

func main() {
	var b box[int]
	b.add(1, 2)
	word := strings.ToUpper("a")
	fmt.Print(limit, early, b.items, zero[int](), named(), unnamed(0), guarded(), " "+word)
}
`

// A mutant must behave the same whether it shares a build or not, and must not affect the other mutants.
func TestProgramsRunOneMutant(t *testing.T) {
	if testing.Short() {
		t.Skip("short: builds programs")
	}
	cases := []struct {
		id, old, new string
		shared       bool
		want         string
	}{
		{"comment", "const limit = 1", "const limit = 1 // no bug", true, "1 1 [1 2] 0 2 1 true A"},
		{"initializer", "func initial() int { return 1 }", "func initial() int { return 7 }", true, "1 7 [1 2] 0 2 1 true A"},
		{"variadic", "\tb.items = append(b.items, items...)", "\tb.items = items[1:]", true, "1 1 [2] 0 2 1 true A"},
		{"same-function", "\tb.items = append(b.items, items...)", "\tb.items = items[:1]", true, "1 1 [1] 0 2 1 true A"},
		{"generic", "{ return value }", "{ return any(7).(T) }", true, "1 1 [1 2] 7 2 1 true A"},
		{"named-result", "\tn, other := 1, 0", "\tn, other := 1, 5", true, "1 1 [1 2] 0 7 1 true A"},
		{"constant", "const limit = 1", "const limit = 7", false, "7 1 [1 2] 0 2 1 true A"},
		{"unnamed", "func unnamed(int) int { return 1 }", "func unnamed(int) int { return 7 }", false, "1 1 [1 2] 0 2 7 true A"},
		{"recover", "*saved = recover() != nil", "*saved = recover() == nil", false, "1 1 [1 2] 0 2 1 false A"},
		{"import", "\t\"strings\"", "\tstrings \"strings\"", false, "1 1 [1 2] 0 2 1 true A"},
	}
	root := t.TempDir()
	write := func(name, text string) {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", "module sample\n\ngo 1.27\n")
	write(simulator.folder+"/main.go", sampleProgram)
	var all []Mutant
	for _, c := range cases {
		for line := range strings.Lines(sampleProgram) {
			if strings.Contains(line, c.old) {
				write(Folder+"/"+c.id+".patch", "+++ b/"+simulator.folder+"\n@@\n-"+line+"+"+strings.Replace(line, c.old, c.new, 1))
			}
		}
		all = append(all, Mutant{ID: c.id, root: root})
	}
	b, err := newBuilder(all, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range cases {
		p, err := b.program(t.Context(), all[i], simulator, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		out, err := p.command(t.Context()).CombinedOutput()
		shared := strings.HasPrefix(p.path, b.dir)
		if err != nil || string(out) != c.want || shared != c.shared {
			t.Errorf("%s: printed %q (%v), shared %t; want %q, shared %t", c.id, out, err, shared, c.want, c.shared)
		}
	}
}
