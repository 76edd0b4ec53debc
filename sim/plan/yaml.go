package plan

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
)

// ParseScenario reads a scenario from YAML. Errors name the file and, where there is
// one, the line.
func ParseScenario(file string, text []byte) (Scenario, error) {
	var s Scenario
	_, err := parse(file, text, &s)
	return s, err
}

// Parse reads a plan from YAML. Errors name the file and, where there is one, the line.
func Parse(file string, text []byte) (Plan, error) {
	var p Plan
	lines, err := parse(file, text, &p)
	if err != nil {
		return p, err
	}
	if lines["seed"] == 0 { // a default of zero would silently run a different seed
		return p, fmt.Errorf("%s:%d: seed is missing; a plan needs a seed for the choices that it does not specify", file, lines["plan"])
	}
	for i := range p.Strikes { // an omitted target would silently mean the leader of partition 0
		path := fmt.Sprintf("faults[%d]", i)
		if lines[path+".target"] == 0 {
			return p, fmt.Errorf("%s:%d: %s.target is missing", file, lines[path], path)
		}
	}
	return p, nil
}

// IsPlan reports whether a file seems to hold a plan rather than a scenario. A plan has the field "plan", or has a seed
// but no name.
func IsPlan(text []byte) bool {
	body, _ := parseYAML(text)
	top, _ := body.(*ast.MappingNode)
	if top == nil {
		return false
	}
	names := map[string]bool{}
	for _, v := range top.Values {
		names[v.Key.GetToken().Value] = true
	}
	return names["plan"] || (names["seed"] && !names["name"])
}

// parse decodes text into the value to, and validates it. It returns the line number of each field.
func parse(file string, text []byte, to interface{ Validate() error }) (lines map[string]int, err error) {
	body, err := parseYAML(text)
	if at := new(lineError); errors.As(err, &at) {
		return nil, fmt.Errorf("%s:%d: %w", file, at.line, err)
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	r := reader{lines: map[string]int{}}
	if err = r.read("", body, reflect.ValueOf(to).Elem()); err == nil {
		err = to.Validate()
	}
	if field := new(FieldError); errors.As(err, &field) {
		if must, _, wrong := strings.Cut(field.Text, ", not "); wrong && r.lines[field.Path] == 0 {
			err = badField(field.Path, "is missing: it %s", must)
		}
		err = fmt.Errorf("%s:%d: %w", file, r.line(field.Path), err)
	}
	return r.lines, err
}

// A reader fills values from a YAML document. It is stricter than the YAML library, which reads 3.5 as 3 and names Go
// types instead of fields in its errors. It also records the line of every field.
type reader struct {
	lines map[string]int // by path, such as faults[2].kind
}

// line returns the line of a field, or of the nearest enclosing field that the file mentions.
func (r reader) line(path string) int {
	for path != "" {
		if line, known := r.lines[path]; known {
			return line
		}
		path = path[:max(strings.LastIndexAny(path, ".["), 0)]
	}
	return 1
}

// read fills a value from a node. An error is a [FieldError].
func (r reader) read(path string, node ast.Node, to reflect.Value) error {
	r.lines[path] = node.GetToken().Position.Line
	if parse, known := scalars[to.Type()]; known {
		return r.scalar(path, node, to, parse)
	}
	if _, empty := node.(*ast.NullNode); empty {
		return nil // treat the field as omitted
	}
	switch to.Kind() {
	case reflect.Struct:
		return r.fields(path, node, to)
	case reflect.Slice:
		return r.items(path, node, to)
	}
	return r.scalar(path, node, to, scalarOf(to.Type()))
}

func (r reader) fields(path string, node ast.Node, to reflect.Value) error {
	mapping, is := node.(*ast.MappingNode)
	if !is {
		return badField(path, "must be a mapping, with a colon after each field name%s", describeNode(node))
	}
	names := fieldsOf(to.Type())
	for _, v := range mapping.Values {
		name := v.Key.GetToken().Value
		at := join(path, name)
		place := slices.Index(names, name)
		if place < 0 {
			r.lines[at] = v.Key.GetToken().Position.Line
			if _, err := strconv.Atoi(name); err == nil {
				return badField(at, "is not a field; write numbers with a decimal point, such as 0.%s", name)
			}
			return badField(at, "is unknown%s", SuggestOrList(name, names))
		}
		if err := r.read(at, v.Value, to.Field(place)); err != nil {
			return err
		}
	}
	return nil
}

// join returns the path of the field name within the value at path.
func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// fieldsOf returns the names of the fields that a file may have, in their order. The fields that files cannot set must
// be the last in the struct.
func fieldsOf(of reflect.Type) (names []string) {
	for i := range of.NumField() {
		name, _, _ := strings.Cut(of.Field(i).Tag.Get("yaml"), ",")
		if name == "-" {
			break
		}
		names = append(names, name)
	}
	return names
}

func (r reader) items(path string, node ast.Node, to reflect.Value) error {
	sequence, is := node.(*ast.SequenceNode)
	if !is {
		return badField(path, "must be a list, such as [] or lines that begin with a dash%s", describeNode(node))
	}
	to.Set(reflect.MakeSlice(to.Type(), len(sequence.Values), len(sequence.Values)))
	for i, item := range sequence.Values {
		if err := r.read(fmt.Sprintf("%s[%d]", path, i), item, to.Index(i)); err != nil {
			return err
		}
	}
	return nil
}

func (r reader) scalar(path string, node ast.Node, to reflect.Value, parse scalar) error {
	text, is := textOf(node)
	if !is {
		return badField(path, "must be a single value%s", describeNode(node))
	}
	v, err := parse(text)
	if err != nil {
		return badField(path, "%v", err)
	}
	to.Set(reflect.ValueOf(v).Convert(to.Type()))
	return nil
}

// A scalar parses a text into a value.
type scalar func(text string) (any, error)

// scalars holds the parsers for types that have their own syntax in files.
var scalars = map[reflect.Type]scalar{
	reflect.TypeFor[Range]():  func(text string) (any, error) { return ParseRange(text) },
	reflect.TypeFor[Target](): func(text string) (any, error) { return ParseTarget(text) },
	reflect.TypeFor[time.Duration](): func(text string) (any, error) {
		d, err := time.ParseDuration(text)
		if err != nil {
			err = fmt.Errorf("must be a duration such as 500ms or 1m30s, not %q", text)
		}
		return d, err
	},
}

// scalarOf returns the parser for a number, a string or a boolean.
func scalarOf(of reflect.Type) scalar {
	return func(text string) (any, error) {
		switch of.Kind() {
		case reflect.String:
			return text, nil
		case reflect.Int:
			return parseInt(text)
		case reflect.Uint64:
			return parseUint(text)
		case reflect.Float64:
			return parseFloat(text)
		case reflect.Bool:
			return parseBool(text)
		}
		panic("plans and scenarios have no field of type " + of.String())
	}
}

// YAML versions and libraries disagree about 010, 0_1 and 0x10. These patterns accept only the numbers that all of them
// read in the same way.
var (
	integer = regexp.MustCompile(`^[-+]?(0|[1-9][0-9]*)$`)
	decimal = regexp.MustCompile(`^[-+]?((0|[1-9][0-9]*)(\.[0-9]*)?|\.[0-9]+)([eE][-+]?[0-9]+)?$`)
)

func parseInt(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || !integer.MatchString(text) {
		return 0, fmt.Errorf("must be a whole number such as 10, not %q", text)
	}
	return n, nil
}

func parseUint(text string) (uint64, error) {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || !integer.MatchString(text) {
		return 0, fmt.Errorf("must be a non-negative whole number such as 10, not %q", text)
	}
	return n, nil
}

func parseFloat(text string) (float64, error) {
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || !decimal.MatchString(text) {
		return 0, fmt.Errorf("must be a number such as 0.5, not %q", text)
	}
	return f, nil
}

func parseBool(text string) (bool, error) {
	switch text {
	case "true", "True", "TRUE":
		return true, nil
	case "false", "False", "FALSE":
		return false, nil
	}
	return false, fmt.Errorf("must be true or false, not %q", text)
}

// textOf returns a single value as it is written, without its quotes.
func textOf(node ast.Node) (text string, is bool) {
	switch n := node.(type) {
	case *ast.StringNode:
		return n.Value, true
	case *ast.LiteralNode:
		return n.Value.Value, true
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.InfinityNode, *ast.NanNode:
		return n.GetToken().Value, true
	case *ast.NullNode:
		return "", true
	}
	return "", false
}

// describeNode describes a node, for an error that says what was found instead of the expected value.
func describeNode(node ast.Node) string {
	switch n := node.(type) {
	case *ast.MappingNode:
		return ", not a mapping"
	case *ast.SequenceNode:
		return ", not a list"
	case *ast.AliasNode, *ast.AnchorNode, *ast.TagNode:
		return fmt.Sprintf(", not %s: anchors, aliases and tags are not supported", n.GetToken().Value)
	}
	text, _ := textOf(node)
	return fmt.Sprintf(", not %.40q", text)
}

// A lineError says what is wrong with one line of a file.
type lineError struct {
	line int
	text string
}

// Error returns the text without the position. The caller knows the file's name, and adds it with the line.
func (e *lineError) Error() string { return e.text }

// parseYAML parses a YAML document. The library panics on some invalid documents, which is reported as an ordinary
// error.
func parseYAML(text []byte) (body ast.Node, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("invalid YAML: %v", cause)
		}
	}()
	if text, err = decodeText(text); err != nil {
		return nil, err
	}
	file, err := parser.ParseBytes(text, 0)
	if err != nil {
		return nil, explain(err, text)
	}
	for _, d := range file.Docs {
		switch {
		case d.Body == nil || d.Body.Type() == ast.CommentType || d.Body.Type() == ast.DirectiveType:
		case body != nil:
			return nil, &lineError{d.Body.GetToken().Position.Line, "a second YAML document starts here; a file must contain only one"}
		default:
			body = d.Body
		}
	}
	if body == nil {
		return nil, errors.New("the file is empty")
	}
	return body, nil
}

// explain converts an error of the YAML library into an error with a line number. It also points out invisible
// characters, such as tabs, which the library's errors do not mention.
func explain(err error, text []byte) error {
	syntax := yaml.Error(nil)
	if !errors.As(err, &syntax) || syntax.GetToken() == nil {
		return err
	}
	at := syntax.GetToken().Position.Line
	for i, line := range bytes.Split(text, []byte("\n"))[:at] {
		content := bytes.TrimLeft(line, " \t")
		switch {
		case len(content) > 0 && bytes.ContainsRune(line[:len(line)-len(content)], '\t'):
			return &lineError{i + 1, "this line begins with a tab; indent with spaces"}
		case bytes.ContainsRune(line, '\u00a0'):
			return &lineError{i + 1, "this line contains a no-break space (U+00A0); replace it with a normal space"}
		case bytes.HasPrefix(content, []byte("```")):
			return &lineError{i + 1, "this line is a Markdown code fence; remove it"}
		}
	}
	return &lineError{at, syntax.GetMessage()}
}

// byteOrderMark is the character that some editors write at the start of a file.
const byteOrderMark = '\ufeff'

// decodeText converts a file to UTF-8 with LF line endings. It also accepts UTF-16, which some shells write.
func decodeText(text []byte) ([]byte, error) {
	if order := utf16Order(text); order != nil {
		var err error
		if text, err = decodeUTF16(text, order); err != nil {
			return nil, err
		}
	}
	for rest, line := text, 1; len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		switch {
		case r == utf8.RuneError && size == 1:
			return nil, &lineError{line, "invalid UTF-8; save the file as UTF-8"}
		case r == '\n':
			line++
		case r == 0:
			return nil, &lineError{line, "the file is not a text file"}
		}
		rest = rest[size:]
	}
	text = bytes.TrimPrefix(text, []byte(string(byteOrderMark)))
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n")), nil
}

// utf16Order returns the byte order of a UTF-16 text, or nil if the text is not UTF-16. Without a byte order mark it
// looks at the first character, which is ASCII in every plan and scenario.
func utf16Order(text []byte) binary.ByteOrder {
	if len(text) < 2 {
		return nil
	}
	ascii := func(b byte) bool { return b > 0 && b <= unicode.MaxASCII }
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if first := order.Uint16(text); first == byteOrderMark || (first <= unicode.MaxASCII && ascii(byte(first))) {
			return order
		}
	}
	return nil
}

// decodeUTF16 turns UTF-16 into UTF-8.
func decodeUTF16(text []byte, order binary.ByteOrder) ([]byte, error) {
	units := make([]uint16, len(text)/2)
	line := 1
	for i := range units {
		if units[i] = order.Uint16(text[2*i:]); units[i] == '\n' {
			line++
		}
	}
	if len(text)%2 != 0 {
		return nil, &lineError{line, "unsupported encoding; save the file as UTF-8 or UTF-16"}
	}
	return []byte(string(utf16.Decode(units))), nil
}

// Encode returns the plan as a file that [Parse] reads: one line for each section and for each fault. It is in ASCII,
// so no editor and no shell can misread it.
func (p Plan) Encode() []byte {
	var b bytes.Buffer
	line := func(name string, value any) { fmt.Fprintf(&b, "%s: %s\n", name, encodeFlow(value)) }
	line("plan", p.Format)
	fmt.Fprintf(&b, "scenario: %s\n", encodeWord(p.Scenario))
	line("seed", uint64(p.Seed))
	line("duration", p.Duration)
	line("cluster", p.Cluster)
	if p.Elastic.Enabled() {
		line("elastic", p.Elastic)
	}
	line("workload", p.Work)
	line("network", p.Network)
	line("disk", p.Disk)
	encodeList(&b, "clocks", p.Clocks)
	encodeList(&b, "pairs", p.SlowLinks)
	encodeList(&b, "machines", p.Machines)
	line("sizes", p.Limits)
	encodeList(&b, "absent", p.Absent)
	if p.Lasting.Enabled() {
		line("lasting", p.Lasting)
	}
	encodeList(&b, "faults", p.Strikes)
	if p.Planned {
		b.WriteString("planned: true\n")
	}
	if p.Drill != "" {
		fmt.Fprintf(&b, "drill: %s\n", p.Drill)
	}
	return b.Bytes()
}

func encodeList[T any](b *bytes.Buffer, name string, items []T) {
	if len(items) == 0 {
		fmt.Fprintf(b, "%s: []\n", name)
		return
	}
	fmt.Fprintf(b, "%s:\n", name)
	for _, i := range items {
		fmt.Fprintf(b, "  - %s\n", encodeFlow(i))
	}
}

// encodeWord encodes an arbitrary string that a user has chosen.
func encodeWord(text string) []byte {
	if strings.IndexFunc(text, func(r rune) bool { return r > unicode.MaxASCII }) >= 0 {
		return []byte(strconv.QuoteToASCII(text))
	}
	return encodeFlow(text)
}

// encodeFlow encodes a value in one line.
func encodeFlow(value any) []byte {
	text, err := yaml.MarshalWithOptions(value, yaml.Flow(true),
		yaml.CustomMarshaler(func(d time.Duration) ([]byte, error) { return []byte(strings.Replace(d.String(), "µ", "u", 1)), nil }),
		yaml.CustomMarshaler(func(r Range) ([]byte, error) { return []byte(r.String()), nil }),
		yaml.CustomMarshaler(func(t Target) ([]byte, error) { return []byte(t.String()), nil }))
	if err != nil {
		panic(err) // every value in a plan can be encoded as YAML
	}
	return bytes.TrimSpace(text)
}
