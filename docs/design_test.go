// Package docs_test keeps the documents true.
package docs_test

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/understudy-kv/understudy/"

func TestImportsAreThoseOfTheTable(t *testing.T) {
	table := readTable(t)
	code := importsOfTheCode(t)
	for pkg, imports := range code {
		allowed, listed := table[pkg]
		for dir := pkg; !listed && dir != "."; dir = path.Dir(dir) {
			allowed, listed = table[dir+"/..."]
		}
		if !listed {
			t.Errorf("package %s is not in docs/testdata/imports.txt", pkg)
			continue
		}
		if allowed[0] != "anything" && !slices.Equal(imports, allowed) {
			t.Errorf("%s imports %v; docs/testdata/imports.txt says %v", pkg, imports, allowed)
		}
	}
	page := read(t, "internals/packages.md")
	for pkg := range table {
		if !strings.Contains(page, "|`"+pkg+"`|") {
			t.Errorf("docs/internals/packages.md has no row for %s", pkg)
		}
		if code[strings.TrimSuffix(pkg, "/...")] == nil {
			t.Errorf("docs/testdata/imports.txt lists %s, which does not exist", pkg)
		}
	}
}

// floors are the top-level folders that hold packages of the product, each above those that it may
// import.
var floors = []string{"scenarios", "actors", "raft", "ring", "kv", "client", "sim", "cmd"}

func TestImportsBetweenFoldersRunOneWay(t *testing.T) {
	floor := func(pkg string) int {
		folder, _, _ := strings.Cut(pkg, "/")
		return slices.Index(floors, folder)
	}
	for pkg, imports := range importsOfTheCode(t) {
		if floor(pkg) < 0 {
			t.Errorf("%s is in no folder of %v", pkg, floors)
		}
		for _, i := range imports {
			if floor(i) > floor(pkg) {
				t.Errorf("%s imports %s, which is above it", pkg, i)
			}
		}
	}
}

// A program that reads one key is not to carry a server.
func TestTheClientLinksNoServer(t *testing.T) {
	code := importsOfTheCode(t)
	linked := map[string]bool{}
	var visit func(pkg string)
	visit = func(pkg string) {
		if !linked[pkg] {
			linked[pkg] = true
			for _, i := range code[pkg] {
				visit(i)
			}
		}
	}
	visit("client")
	if !linked["kv/wire"] {
		t.Fatalf("the client links only %v", linked)
	}
	for _, server := range []string{"actors/disk", "raft/journal", "raft/snapshot", "raft/peer", "kv/node", "kv/server/resp"} {
		if linked[server] {
			t.Errorf("the client links %s", server)
		}
	}
}

// readTable returns the sorted imports that each package may have. A package that imports nothing of ours has one empty name.
func readTable(t *testing.T) map[string][]string {
	t.Helper()
	table := map[string][]string{}
	for line := range strings.Lines(read(t, "testdata/imports.txt")) {
		if pkg, imports, found := strings.Cut(line, ":"); found {
			table[pkg] = names(strings.Fields(imports))
		}
	}
	return table
}

// importsOfTheCode returns for each package which of ours it imports, tests aside.
func importsOfTheCode(t *testing.T) map[string][]string {
	t.Helper()
	code := map[string][]string{}
	for _, file := range goFiles(t) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		pkg := filepath.ToSlash(filepath.Dir(strings.TrimPrefix(file, "../")))
		for _, spec := range parsed.Imports {
			path, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				t.Fatal(err)
			}
			if ours, ok := strings.CutPrefix(path, module); ok {
				code[pkg] = append(code[pkg], ours)
			}
		}
		code[pkg] = append(code[pkg], "")
	}
	for pkg, imports := range code {
		code[pkg] = names(imports)
	}
	return code
}

// names sorts a list and removes repetitions and empty names; an empty list
// becomes one empty name.
func names(list []string) []string {
	slices.Sort(list)
	list = slices.Compact(list)
	if len(list) > 1 && list[0] == "" {
		list = list[1:]
	}
	if len(list) == 0 {
		return []string{""}
	}
	return list
}

// goFiles lists the Go files of the module, nested modules aside, relative to docs.
func goFiles(t *testing.T) []string {
	t.Helper()
	var files []string
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && path != ".." {
			_, nested := os.Stat(filepath.Join(path, "go.mod"))
			if nested == nil || strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "node_modules" {
				return filepath.SkipDir
			}
		}
		if !d.IsDir() && strings.HasSuffix(path, ".go") {
			files = append(files, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
