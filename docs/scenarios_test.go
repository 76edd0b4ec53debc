package docs_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

const scenariosPage = "simulate/scenarios.md"

// The table of faults names each kind with its family, in the order of the code.
func TestEachKindOfFaultIsExplained(t *testing.T) {
	var explained, kinds, listed []string
	for _, row := range rows(section(t, scenariosPage, "## Fault kinds", "\nSome families")) {
		explained = append(explained, fmt.Sprint(row[:2]))
	}
	for _, k := range plan.Kinds() {
		kinds, listed = append(kinds, fmt.Sprint([]string{quoted(k), quoted(k.Family())})), append(listed, string(k))
	}
	if !slices.Equal(explained, kinds) {
		t.Errorf("explained are\n%v\nthere are\n%v", explained, kinds)
	}
	declared := constants(t, "../sim/plan/fault.go", "FaultKind")
	slices.Sort(declared)
	slices.Sort(listed)
	if !slices.Equal(declared, listed) {
		t.Errorf("plan.Kinds has %v; declared are %v", listed, declared)
	}
}

func TestConditionsOfFamiliesAreExplained(t *testing.T) {
	var explained, conditions []string
	for _, row := range rows(section(t, scenariosPage, "Some families", "\n### ")) {
		explained = append(explained, fmt.Sprint(row))
	}
	for _, f := range plan.Families() {
		if f.Conditions() != "" {
			conditions = append(conditions, fmt.Sprint([]string{quoted(f), f.Conditions()}))
		}
	}
	if !slices.Equal(explained, conditions) {
		t.Errorf("explained are\n%v\nthere are\n%v", explained, conditions)
	}
}

func TestEachTargetIsExplained(t *testing.T) {
	var explained []string
	for _, row := range rows(section(t, scenariosPage, "### Targets", "\n## ")) {
		explained = append(explained, strings.Trim(row[0], "`"))
	}
	if aims := constants(t, "../sim/plan/fault.go", "TargetRule"); !slices.Equal(explained, aims) {
		t.Errorf("explained are %v; there are %v", explained, aims)
	}
}

// A scenario has each field that the page explains, and no others.
func TestEachFieldOfAScenarioIsExplained(t *testing.T) {
	var explained []string
	for _, row := range rows(section(t, scenariosPage, "## Scenario fields", "\n## ")) {
		explained = append(explained, strings.Trim(row[0], "`"))
	}
	fields := fieldsOf(reflect.TypeFor[plan.Scenario](), "")
	slices.Sort(explained)
	slices.Sort(fields)
	if !slices.Equal(explained, fields) {
		t.Errorf("explained are\n%v\nthere are\n%v", explained, fields)
	}
}

// Whoever edits a plan finds each field that scenarios do not have, in a row of its own or
// in that of the list that it belongs to.
func TestEachFieldOfAPlanIsExplained(t *testing.T) {
	table := rows(section(t, scenariosPage, "## Plans", "\n## "))
	known := fieldsOf(reflect.TypeFor[plan.Scenario](), "")
	for _, name := range fieldsOf(reflect.TypeFor[plan.Plan](), "") {
		end := strings.LastIndex(name, "[].") + len("[]")
		explains := func(row []string) bool {
			return row[0] == quoted(name) || (end > 2 && row[0] == quoted(name[:end]) && strings.Contains(row[1], quoted(name[end+1:])))
		}
		if !slices.Contains(known, name) && !slices.ContainsFunc(table, explains) {
			t.Errorf("the table does not explain %s", name)
		}
	}
}

func TestTheExamplesOfAScenarioAndAPlanRun(t *testing.T) {
	examples := examplesOn(t, scenariosPage, 2)
	s, err := plan.ParseScenario(scenariosPage, examples[0])
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.Parse(scenariosPage, examples[1])
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range []plan.Plan{plan.Draw(s, 1), p} {
		if r := cluster.Run(p); r.Verdict != check.Pass {
			t.Errorf("%v", r)
		}
	}
}

// examplesOn returns the YAML files on a page, of which there must be so many.
func examplesOn(t *testing.T, page string, n int) (list [][]byte) {
	t.Helper()
	for _, match := range regexp.MustCompile("(?ms)^```yaml\n(.*?)^```").FindAllStringSubmatch(read(t, page), -1) {
		list = append(list, []byte(match[1]))
	}
	if len(list) != n {
		t.Fatalf("%s has %d files, not %d", page, len(list), n)
	}
	return list
}

// fieldsOf lists what can be written in a file, such as cluster.nodes and faults[].kind.
func fieldsOf(of reflect.Type, path string) (names []string) {
	single := []reflect.Type{reflect.TypeFor[plan.Range](), reflect.TypeFor[plan.Target]()}
	for i := range of.NumField() {
		f := of.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		switch {
		case name == "-" || name == "":
		case f.Type.Kind() == reflect.Struct && !slices.Contains(single, f.Type):
			names = append(names, fieldsOf(f.Type, path+name+".")...)
		case f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct && !slices.Contains(single, f.Type.Elem()):
			names = append(names, fieldsOf(f.Type.Elem(), path+name+"[].")...)
		default:
			names = append(names, path+name)
		}
	}
	return names
}

// section returns what stands on a page between a text and another one, or the end.
func section(t *testing.T, page, from, to string) string {
	t.Helper()
	_, text, found := strings.Cut(read(t, page), "\n"+from)
	if !found {
		t.Fatalf("%s has no line that begins with %q", page, from)
	}
	text, _, _ = strings.Cut(text, to)
	return text
}

// rows returns the cells of those rows of tables that begin with a name in code.
func rows(text string) (list [][]string) {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "| `") {
			cells := strings.Split(strings.Trim(strings.TrimSpace(line), "|"), "|")
			for i := range cells {
				cells[i] = strings.TrimSpace(cells[i])
			}
			list = append(list, cells)
		}
	}
	return list
}

func quoted[T ~string](name T) string { return "`" + string(name) + "`" }

// constants returns the values of the string constants of a file that have the type
// of that name; those without a type are of type string.
func constants(t *testing.T, file, typeName string) (values []string) {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(parsed, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || len(spec.Values) != 1 {
			return true
		}
		literal, ok := spec.Values[0].(*ast.BasicLit)
		name := "string"
		if id, typed := spec.Type.(*ast.Ident); typed {
			name = id.Name
		}
		if ok && literal.Kind == token.STRING && name == typeName {
			value, _ := strconv.Unquote(literal.Value) // the parser has checked it
			values = append(values, value)
		}
		return true
	})
	return values
}
