package lint

import (
	"flag"
	"fmt"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

var rewrite = flag.Bool("rewrite", false, "update the list of exported names that are not released yet")

// A release appends nextNames to releasedNames, and empties nextNames. Nothing else changes releasedNames.
const (
	releasedNames = "testdata/api/released.txt"
	nextNames     = "testdata/api/next.txt"
)

func TestExportedNames(t *testing.T) {
	current, released := exportedNames(t, importablePackages(t)...), readNames(t, releasedNames)
	if gone := namesWithout(released, current); len(gone) > 0 {
		t.Fatalf("released names must stay, and released interfaces must keep their list of methods. Restore:\n%s", strings.Join(gone, ""))
	}
	next := namesWithout(current, released)
	if *rewrite {
		if err := os.WriteFile(nextNames, []byte(strings.Join(next, "")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	const command = "go test ./cmd/internal/lint -run ExportedNames -rewrite"
	listed := readNames(t, nextNames)
	if added := namesWithout(next, listed); len(added) > 0 {
		t.Errorf("the next release would freeze these names. Unexport them, move them to an internal package, or accept them with '%s':\n%s",
			command, strings.Join(added, ""))
	}
	if stale := namesWithout(listed, next); len(stale) > 0 {
		t.Errorf("%s has outdated names. Remove them with '%s':\n%s", nextNames, command, strings.Join(stale, ""))
	}
}

func TestEachKindOfNameIsListed(t *testing.T) {
	got := strings.ReplaceAll(strings.Join(exportedNames(t, "./testdata/exported"), ""), "cmd/internal/lint/testdata/exported: ", "")
	const want = `const Limit
field Alias.Promoted
field Outer.Own
field Outer.Promoted
func New
interface Closer { Close }
method Alias.Close
method Closer.Close
method Outer.Close
type Alias
type Closer
type Outer
var Default
`
	if got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

// importablePackages returns the packages of this module that other modules can import.
func importablePackages(t *testing.T) (paths []string) {
	pkgs, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedFiles}, root+"/...")
	if err != nil {
		t.Fatal(err)
	}
	for _, pkg := range pkgs {
		isInternal := strings.Contains(pkg.PkgPath+"/", "/internal/") || strings.HasSuffix(pkg.PkgPath, "/sim/exempt") // see its comment
		if pkg.Name != "main" && len(pkg.GoFiles) > 0 && !isInternal {
			paths = append(paths, pkg.PkgPath)
		}
	}
	return paths
}

// exportedNames returns a sorted line for each exported name. It reads the compiler's export data, which is usually cached.
func exportedNames(t *testing.T, patterns ...string) (lines []string) {
	pkgs, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedModule | packages.NeedTypes}, patterns...)
	if err != nil {
		t.Fatal(err)
	}
	for _, pkg := range pkgs {
		for _, e := range pkg.Errors {
			t.Fatal(e)
		}
		path, scope := strings.TrimPrefix(pkg.PkgPath, pkg.Module.Path+"/"), pkg.Types.Scope()
		for _, name := range scope.Names() {
			for _, text := range describeObject(scope.Lookup(name)) {
				lines = append(lines, path+": "+text+"\n")
			}
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// describeObject returns the names that a declaration exports.
func describeObject(object types.Object) []string {
	if !object.Exported() {
		return nil
	}
	switch object.(type) {
	case *types.Const:
		return []string{"const " + object.Name()}
	case *types.Var:
		return []string{"var " + object.Name()}
	case *types.Func:
		return []string{"func " + object.Name()}
	}
	return describeType(object.Name(), object.Type())
}

// describeType returns a type's name, fields and methods, including those that it gets by embedding or as an alias.
func describeType(name string, typ types.Type) []string {
	names := []string{"type " + name}
	for _, field := range exportedFields(typ, map[types.Type]bool{}) {
		names = append(names, "field "+name+"."+field)
	}
	if !types.IsInterface(typ) {
		typ = types.NewPointer(typ)
	}
	var methods []string
	set := types.NewMethodSet(typ)
	for method := range set.Methods() {
		if method.Obj().Exported() {
			methods = append(methods, method.Obj().Name())
			names = append(names, "method "+name+"."+method.Obj().Name())
		}
	}
	if types.IsInterface(typ) && len(methods) == set.Len() { // a new method would break the implementations of other modules
		names = append(names, fmt.Sprintf("interface %s { %s }", name, strings.Join(methods, ", ")))
	}
	return names
}

func exportedFields(typ types.Type, seen map[types.Type]bool) (names []string) {
	if pointer, isPointer := typ.Underlying().(*types.Pointer); isPointer {
		typ = pointer.Elem()
	}
	fields, isStruct := typ.Underlying().(*types.Struct)
	if !isStruct || seen[fields] {
		return nil
	}
	seen[fields] = true
	for field := range fields.Fields() {
		if field.Exported() {
			names = append(names, field.Name())
		}
		if field.Embedded() {
			names = append(names, exportedFields(field.Type(), seen)...)
		}
	}
	return names
}

func readNames(t *testing.T, file string) []string {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return slices.Sorted(strings.Lines(string(text)))
}

// namesWithout returns the names that are not in a sorted list.
func namesWithout(names, sorted []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, found := slices.BinarySearch(sorted, name)
		return found
	})
}
