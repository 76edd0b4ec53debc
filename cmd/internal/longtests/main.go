// Longtests prints the arguments with which "go test" runs the tests that -short skips or shortens, so that "make long"
// does not repeat the other tests of "make test". Its own arguments are the directories of the packages.
//
// A test depends on -short if it uses another package's Short or SkipIfShort, directly or through declarations in the
// test files of its directory. Names are compared without their scope, which can only select too many tests.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"log"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

func main() {
	var dirs, names []string
	counts := map[string]int{}
	for _, dir := range os.Args[1:] {
		tests, err := longTests(os.DirFS(dir))
		if err != nil {
			log.Fatalf("%s: %v", dir, err)
		}
		if len(tests) > 0 {
			dirs = append(dirs, dir)
			names = append(names, tests...)
			counts[dir] = len(tests)
		}
	}
	if len(dirs) == 0 {
		log.Fatal("no test depends on -short")
	}
	// The packages with the most tests start first, so that none of them is left to run alone at the end.
	slices.SortStableFunc(dirs, func(a, b string) int { return counts[b] - counts[a] })
	fmt.Printf("-run=^(%s)$ %s\n", strings.Join(names, "|"), strings.Join(dirs, " "))
}

// shortFlag is the name under which a graph lists the declarations that read -short.
const shortFlag = "-short"

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// longTests returns the sorted names of the tests in a directory that depend on -short.
func longTests(dir fs.FS) ([]string, error) {
	users, err := readTestFiles(dir)
	if err != nil {
		return nil, err
	}
	affected := map[string]bool{}
	users.visit(shortFlag, affected)
	affectsAll := affected["TestMain"] || affected["init"]
	var tests []string
	for _, name := range slices.Sorted(maps.Keys(users)) {
		if testName.MatchString(name) && (affected[name] || affectsAll) {
			tests = append(tests, name)
		}
	}
	return tests, nil
}

// A graph maps each name to the names of the top-level declarations that contain it.
type graph map[string][]string

func readTestFiles(dir fs.FS) (graph, error) {
	names, err := fs.Glob(dir, "*_test.go")
	if err != nil {
		return nil, err
	}
	users := graph{}
	for _, name := range names {
		source, err := fs.ReadFile(dir, name)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		users.addFile(file)
	}
	return users, nil
}

func (g graph) addFile(file *ast.File) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			g.add(n.Name.Name, n)
			if n.Recv != nil {
				// Other code can call a method through an interface, so it also counts as a part of its type.
				for part := range ast.Preorder(n.Recv.List[0].Type) {
					if receiver, ok := part.(*ast.Ident); ok {
						g.add(receiver.Name, n)
					}
				}
			}
		case *ast.TypeSpec:
			g.add(n.Name.Name, n)
		case *ast.ValueSpec:
			for _, name := range n.Names {
				g.add(name.Name, n)
			}
		default:
			return true
		}
		return false
	})
}

func (g graph) add(user string, declaration ast.Node) {
	for n := range ast.Preorder(declaration) {
		switch n := n.(type) {
		case *ast.Ident:
			g[n.Name] = append(g[n.Name], user)
		case *ast.SelectorExpr:
			if n.Sel.Name == "Short" || n.Sel.Name == "SkipIfShort" {
				g[shortFlag] = append(g[shortFlag], user)
			}
		}
	}
}

// visit adds a name and all its direct and indirect users to seen.
func (g graph) visit(name string, seen map[string]bool) {
	if seen[name] {
		return
	}
	seen[name] = true
	for _, user := range g[name] {
		g.visit(user, seen)
	}
}
