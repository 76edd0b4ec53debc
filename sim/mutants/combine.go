package mutants

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// selector is the environment variable that holds the ID of the mutant that a combined program runs.
const selector = "UNDERSTUDY_MUTANT"

// selectorFile is added to each package that has variants. Its name sorts first, so that the variable is set before the
// package's other variables are initialized.
const (
	selectorFile   = "0_mutant.go"
	selectorSource = "package %s\n\nimport \"os\"\n\nvar selectedMutant = os.Getenv(%q)\n"
)

// A combination plants many mutants in one source tree, because a build takes much longer than most hunts. A function
// that a mutant changes gets a variant, which is a patched copy under another name. The original function calls the
// variant if the environment selects that mutant.
type combination struct {
	members map[string]bool   // the IDs of the mutants that it contains
	sources map[string]string // the text of each changed or added file, by its path below the root of the source tree
}

// combine plants those mutants together that change only the bodies of functions. Any other mutant needs its own build.
func combine(all []Mutant) (combination, error) {
	c := combination{members: map[string]bool{}, sources: map[string]string{}}
	originals, variants := map[string]*source{}, map[string][]variant{}
	for number, m := range all {
		changed, err := m.Sources()
		if err != nil {
			return c, err
		}
		own, fits := map[string][]variant{}, true
		for file, text := range changed { // any order: the files are independent
			if originals[file] == nil {
				if originals[file], err = readSource(filepath.Join(m.root, file)); err != nil {
					return c, err
				}
			}
			patched, err := parseSource("mutant-"+m.ID+"/"+path.Base(file), text)
			if err != nil {
				return c, err
			}
			found, ok := originals[file].variants(patched, m.ID, number)
			own[file], fits = found, fits && ok
		}
		if !fits {
			continue
		}
		c.members[m.ID] = true
		for file, found := range own { // any order: the files are independent
			variants[file] = append(variants[file], found...)
		}
	}
	for _, file := range slices.Sorted(maps.Keys(variants)) {
		original := originals[file]
		c.sources[file] = original.with(variants[file])
		c.sources[path.Join(path.Dir(file), selectorFile)] = fmt.Sprintf(selectorSource, original.file.Name.Name, selector)
	}
	return c, nil
}

// A variant is a function as one mutant changes it.
type variant struct {
	declaration string // the patched function, under its new name
	dispatch    string // the statement that makes the original function call it
	offset      int    // the start of the original function's body in its file
}

// A source is a parsed Go file.
type source struct {
	text      string
	file      *ast.File
	positions *token.File
}

func readSource(name string) (*source, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return parseSource(name, string(text))
}

func parseSource(name, text string) (*source, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	return &source{text: text, file: file, positions: files.File(file.Pos())}, nil
}

func (s *source) between(start, end token.Pos) string {
	return s.text[s.positions.Offset(start):s.positions.Offset(end)]
}

func (s *source) textOf(n ast.Node) string { return s.between(n.Pos(), n.End()) }

func (s *source) signature(f *ast.FuncDecl) string { return s.between(f.Pos(), f.Type.End()) }

// declarations returns all declarations except imports.
func (s *source) declarations() []ast.Decl {
	return slices.DeleteFunc(slices.Clone(s.file.Decls), func(d ast.Decl) bool {
		general, is := d.(*ast.GenDecl)
		return is && general.Tok == token.IMPORT
	})
}

// variants returns a variant for each function that differs in the patched file. The mutant's number makes their names
// unique. The result ok is false if variants cannot express the patch.
func (s *source) variants(patched *source, id string, number int) (found []variant, ok bool) {
	for _, needed := range patched.file.Imports {
		if !slices.ContainsFunc(s.file.Imports, func(i *ast.ImportSpec) bool { return s.textOf(i) == patched.textOf(needed) }) {
			return nil, false
		}
	}
	before, after := s.declarations(), patched.declarations()
	if len(before) != len(after) {
		return nil, false
	}
	for i := range before {
		if s.textOf(before[i]) == patched.textOf(after[i]) {
			continue
		}
		old, wasFunction := before[i].(*ast.FuncDecl)
		f, isFunction := after[i].(*ast.FuncDecl)
		if !wasFunction || !isFunction || s.signature(old) != patched.signature(f) || callsRecover(f) {
			return nil, false
		}
		name := fmt.Sprintf("%s_mutant%d", f.Name.Name, number)
		call, ok := forward(f, name)
		if !ok {
			return nil, false
		}
		// The line directive makes compiler errors and stack traces name the mutant.
		directive := fmt.Sprintf("//line %s:%d\n", patched.positions.Name(), patched.positions.Line(f.Pos()))
		found = append(found, variant{
			declaration: directive + patched.between(f.Pos(), f.Name.Pos()) + name + patched.between(f.Name.End(), f.End()),
			dispatch:    fmt.Sprintf(" if selectedMutant == %q { %s };", id, call),
			offset:      s.positions.Offset(old.Body.Lbrace) + 1,
		})
	}
	return found, true
}

// callsRecover reports whether a function itself calls recover. That would have no effect in a variant, which is not
// the deferred function.
func callsRecover(f *ast.FuncDecl) (calls bool) {
	ast.Inspect(f.Body, func(n ast.Node) bool {
		if name, is := n.(*ast.Ident); is && name.Name == "recover" {
			calls = true
		}
		_, isLiteral := n.(*ast.FuncLit)
		return !isLiteral
	})
	return calls
}

// forward returns the statements that pass the arguments of f to the function name, and return its results. The result
// ok is false if a parameter has no name.
func forward(f *ast.FuncDecl, name string) (statements string, ok bool) {
	receiver, types, arguments := names(f.Recv), names(f.Type.TypeParams), names(f.Type.Params)
	if slices.Contains(slices.Concat(receiver, types, arguments), "_") {
		return "", false
	}
	if len(receiver) > 0 {
		name = receiver[0] + "." + name
	}
	if len(types) > 0 {
		name += "[" + strings.Join(types, ", ") + "]"
	}
	if parameters := f.Type.Params.List; len(parameters) > 0 {
		if _, isVariadic := parameters[len(parameters)-1].Type.(*ast.Ellipsis); isVariadic {
			arguments[len(arguments)-1] += "..."
		}
	}
	call := name + "(" + strings.Join(arguments, ", ") + ")"
	if f.Type.Results.NumFields() == 0 {
		return call + "; return", true
	}
	return "return " + call, true
}

// names returns the names of parameters, with "_" for a parameter that has none. The list may be nil.
func names(list *ast.FieldList) (all []string) {
	if list == nil {
		return nil
	}
	for _, field := range list.List {
		if len(field.Names) == 0 {
			all = append(all, "_")
		}
		for _, name := range field.Names {
			all = append(all, name.Name)
		}
	}
	return all
}

// with returns the text of the file with the variants added. The original lines keep their numbers.
func (s *source) with(variants []variant) string {
	slices.SortStableFunc(variants, func(a, b variant) int { return a.offset - b.offset })
	var text strings.Builder
	copied := 0
	for _, v := range variants {
		text.WriteString(s.text[copied:v.offset] + v.dispatch)
		copied = v.offset
	}
	text.WriteString(s.text[copied:])
	for _, v := range variants {
		text.WriteString("\n" + v.declaration + "\n")
	}
	return text.String()
}
