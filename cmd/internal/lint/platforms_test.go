package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"testing"

	"golang.org/x/tools/go/packages"
)

type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

// Cross-compiling would build the standard library for each platform. Type checking finds the same
// mistakes, such as missing system calls and constants that overflow an int, in a fraction of the time.
func TestOtherPlatformsTypeCheck(t *testing.T) {
	fset, parsed := token.NewFileSet(), map[string]*ast.File{}
	for _, target := range []struct{ os, arch, pattern string }{
		{"windows", "amd64", root + "/client"},
		{"darwin", "arm64", root + "/cmd/understudy"}, // includes the client
		{"linux", "386", root + "/cmd/understudy"},
		{"linux", "arm", root + "/cmd/understudy"},
	} {
		roots, err := packages.Load(&packages.Config{
			Mode: packages.NeedName | packages.NeedFiles | packages.NeedImports | packages.NeedDeps | packages.NeedModule,
			Env:  append(os.Environ(), "GOOS="+target.os, "GOARCH="+target.arch, "CGO_ENABLED=0"),
		}, target.pattern)
		if err != nil || len(roots) != 1 {
			t.Fatalf("%v: %d packages, %v", target, len(roots), err)
		}
		checked := map[*packages.Package]*types.Package{}
		for p := range packages.Postorder(roots) {
			for _, err := range p.Errors {
				t.Errorf("%s/%s: %v", target.os, target.arch, err)
			}
			if p.PkgPath == "unsafe" {
				checked[p] = types.Unsafe
				continue
			}
			var files []*ast.File
			for _, name := range p.GoFiles {
				if parsed[name] == nil {
					if parsed[name], err = parser.ParseFile(fset, name, nil, parser.SkipObjectResolution); err != nil {
						t.Fatal(err)
					}
				}
				files = append(files, parsed[name])
			}
			config := types.Config{
				IgnoreFuncBodies: p.Module == nil || !p.Module.Main,
				Sizes:            types.SizesFor("gc", target.arch),
				Importer:         importerFunc(func(path string) (*types.Package, error) { return checked[p.Imports[path]], nil }),
				Error:            func(err error) { t.Errorf("%s/%s: %v", target.os, target.arch, err) },
			}
			checked[p], _ = config.Check(p.PkgPath, fset, files, nil) // errors are reported above
		}
	}
}
