package mutants

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/library"
)

const module = "github.com/understudy-kv/understudy/"

// ours returns the mutants of this source tree.
func ours(t *testing.T) []Mutant {
	t.Helper()
	all, err := Open("../..")
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestIndex(t *testing.T) {
	patches, err := filepath.Glob("*.patch")
	if err != nil {
		t.Fatal(err)
	}
	checks := read(t, "../../sim/check/names.go") + `"nondeterminism"`
	clientChecks := read(t, "../../docs/reference/checks.md") + "`crash`"
	for _, m := range ours(t) {
		patches = slices.DeleteFunc(patches, func(p string) bool { return p == m.ID+".patch" })
		for _, s := range m.Scenarios {
			if _, err := library.Find(s); err != nil {
				t.Errorf("mutant %s: %v", m.ID, err)
			}
		}
		for _, c := range m.Checks {
			exists := strings.Contains(checks, `"`+c+`"`) || (m.FrontEnd && strings.Contains(clientChecks, "`"+c+"`"))
			if m.Package == "" && !exists { // docs/checks_test.go looks for the tests
				t.Errorf("mutant %s: there is no check %q", m.ID, c)
			}
		}
	}
	if len(patches) > 0 {
		t.Errorf("the index lacks %v", patches)
	}
}

// Building every mutant takes many minutes. Type-checking them is quick, and finds the same errors.
func TestMutantsCompile(t *testing.T) {
	all := ours(t)
	combined, err := combine(all)
	if err != nil {
		t.Fatal(err)
	}
	// A short run has now checked that every patch applies.
	if testing.Short() {
		t.Skip("short: checks the types of every mutant")
	}
	builds := map[string]map[string]string{"the combined mutants": combined.sources}
	for _, m := range all {
		if combined.members[m.ID] {
			continue
		}
		if builds["mutant "+m.ID], err = m.Sources(); err != nil {
			t.Fatal(err)
		}
	}
	folders := map[string]bool{}
	for _, sources := range builds { // any order: the folders are a set
		for file := range sources {
			folders["./"+path.Dir(file)] = true
		}
	}
	loaded, err := packages.Load(&packages.Config{
		Dir:  "../..",
		Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedExportFile | packages.NeedCompiledGoFiles,
	}, append(slices.Sorted(maps.Keys(folders)), "os")...)
	if err != nil {
		t.Fatal(err)
	}
	exports := map[string]string{}
	packages.Visit(loaded, nil, func(p *packages.Package) { exports[p.PkgPath] = p.ExportFile })
	fset := token.NewFileSet()
	imports := importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	parse := func(name string, text any) *ast.File {
		file, err := parser.ParseFile(fset, name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		return file
	}
	for _, p := range loaded {
		folder := strings.TrimPrefix(p.PkgPath, module)
		original := map[string]*ast.File{}
		for _, name := range p.CompiledGoFiles {
			original[filepath.Base(name)] = parse(name, nil)
		}
		for what, sources := range builds { // any order: the builds are independent
			files := maps.Clone(original)
			for file, text := range sources {
				if path.Dir(file) == folder {
					files[path.Base(file)] = parse(file, text)
				}
			}
			if maps.Equal(files, original) {
				continue
			}
			if _, err := (&types.Config{Importer: imports}).Check(p.PkgPath, fset, slices.Collect(maps.Values(files)), nil); err != nil {
				t.Errorf("%s: %v", what, err)
			}
		}
	}
}

func TestPatches(t *testing.T) {
	files := func() map[string][]string {
		return map[string][]string{"a/a.go": {"one\n", "two\n", "two\n"}, "a/b.go": {"three\n", "four\n"}}
	}
	for name, c := range map[string]struct{ patch, want, err string }{ // any order: the iterations are independent
		"by folder":           {"+++ b/a\n@@\n-three\n+3\n", "3\nfour\n", ""},
		"by another file":     {"--- a/a/a.go\n+++ b/a/a.go\n@@ -7 +7 @@\n-three\n+3\n", "3\nfour\n", ""},
		"added after a line":  {"+++ b/a\n@@\n three\n+3\n", "three\n3\nfour\n", ""},
		"removed":             {"+++ b/a\n@@\n-three\n", "four\n", ""},
		"twice there":         {"+++ b/a\n@@\n-two\n", "", "2 times"},
		"not there":           {"+++ b/a\n@@\n-five\n", "", "0 times"},
		"nothing":             {"+++ b/a\n", "", "changes nothing"},
		"outside of the tree": {"+++ b/../a\n@@\n-one\n", "", "not a path inside"},
		"no folder":           {"@@\n-one\n", "", "before the first"},
		"no hunk":             {"+++ b/a\n-one\n", "", "outside a hunk"},
		"no patch":            {"+++ b/a\n@@\none\n", "", "does not begin with"},
	} {
		hunks, err := parse(c.patch)
		got, file := "", ""
		if err == nil {
			changed := files()
			file, err = hunks[0].apply(changed)
			got = strings.Join(changed[file], "")
		}
		if got != c.want || (err == nil) != (c.err == "") || (err != nil && !strings.Contains(err.Error(), c.err)) {
			t.Errorf("%s: %q, %v; want %q, %q", name, got, err, c.want, c.err)
		}
	}
}

func TestSelect(t *testing.T) {
	all := []Mutant{{ID: "A1.a"}, {ID: "A1.b", Fast: true}, {ID: "A2"}}
	for _, c := range []struct {
		ids  string
		fast bool
		want string
	}{
		{"", false, "A1.a A1.b A2"}, {"A1", false, "A1.a A1.b"}, {"A2 A1.b", false, "A1.b A2"}, {"", true, "A1.b"},
		{"A9", false, `no mutant "A9"`}, {"A2", true, "none of A2 is marked as fast"},
	} {
		var got []string
		chosen, err := Select(all, strings.Fields(c.ids), c.fast)
		for _, m := range chosen {
			got = append(got, m.ID)
		}
		if err != nil {
			got = []string{err.Error()}
		}
		if !strings.HasPrefix(strings.Join(got, " "), c.want) {
			t.Errorf("%q chooses %v, want %s", c.ids, got, c.want)
		}
	}
}

func TestBadIndex(t *testing.T) {
	for text, want := range map[string]string{ // any order: the iterations are independent
		"- {id: A, bog: x}":                                       "bog",
		"- {id: A, scenarios: [calm]}":                            `mutant "A" needs`,
		"- {id: A, bug: x}":                                       `mutant "A" needs`,
		"Rules: []\n---\n- {bog: x}":                              "[3:4] unknown field",
		"- {id: A, bug: x, scenarios: [calm], workloads: queues}": "need 'frontend: true'",
		"- {id: A, bug: x, scenarios: [calm]}\n- {id: A, bug: y, scenarios: [calm]}": "listed twice",
	} {
		root := t.TempDir()
		if err := os.MkdirAll(filepath.Join(root, Folder), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, Folder, "index.yaml"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(root); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// Only a violation or nondeterminism catches a mutant.
func TestJudge(t *testing.T) {
	m := Mutant{Scenarios: []string{"calm", "everything"}}
	failure := func(kind, scenario string, seed uint64) []campaign.Failure {
		return []campaign.Failure{{Kind: kind, Signature: "progress: # of #", Scenario: scenario, Seed: seed}}
	}
	caught := Find{Caught: true, Check: "progress", Signature: "progress: # of #", Scenario: "everything", Seed: 6, Runs: 12}
	for name, c := range map[string]struct { // any order: the iterations are independent
		sum  summary
		want Find
		next uint64 // the expected next seed
	}{
		"nothing":                     {summary{Runs: 7}, Find{Runs: 15}, 8},
		"a violation":                 {summary{Runs: 4, Failures: failure("violation", "everything", 6)}, caught, 7},
		"chance":                      {summary{Runs: 4, Failures: failure("nondeterminism", "everything", 6)}, caught, 7},
		"a run that proves nothing":   {summary{Runs: 2, Failures: failure("vacuous", "calm", 5)}, Find{Runs: 10}, 6},
		"the simulator itself breaks": {summary{crash: "panic: oh"}, Find{Caught: true, Check: "crash", Signature: "panic: oh", Runs: 9}, 5},
	} {
		var f Find
		if next := f.judge(m, c.sum, 5); f != c.want || next != c.next {
			t.Errorf("%s: %+v, then seed %d; want %+v, then %d", name, f, next, c.want, c.next)
		}
	}
}

func TestCrashLine(t *testing.T) {
	if got := crash("running\npanic: calm seed 1: oh\n\ngoroutine 1\n"); got != "panic: calm seed 1: oh" {
		t.Errorf("%q", got)
	}
	if got := crash("Error: no scenario\n"); got != "" {
		t.Errorf("wrong use is a crash: %q", got)
	}
}
