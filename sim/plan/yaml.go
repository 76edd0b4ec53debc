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
	if lines["seed"] == 0 { // what is left out would be the run of another seed
		return p, fmt.Errorf("%s:%d: seed is missing; a plan needs a seed for the choices that it does not specify", file, lines["plan"])
	}
	for i := range p.Strikes { // what is left out would be the leader of partition 0
		path := fmt.Sprintf("faults[%d]", i)
		if lines[path+".target"] == 0 {
			return p, fmt.Errorf("%s:%d: %s.target is missing", file, lines[path], path)
		}
	}
	return p, nil
}

// IsPlan reports whether a file seems to hold a plan, and not a scenario, which has a name and
// no format.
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

// parse reads what is to be validated. It returns the lines on which fields stand.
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

// A reader fills values from a document. It is stricter than the YAML library, which
// takes 3.5 for 3 and names a type of Go where it should name a field, and it knows the
// line of everything.
type reader struct {
	lines map[string]int // by path, such as faults[2].kind
}

// line returns the line of a field, or of the nearest field around it that the file
// mentions.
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
		return nil // as if it were left out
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

// join returns the path of a field of what has a path.
func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// fieldsOf returns the names of the fields that a file may have, in their order. Those
// that no file has are behind all others.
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

// A scalar makes a value of a text, or says what is wrong with it.
type scalar func(text string) (any, error)

// scalars read what stands in a file in a form of its own.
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

// scalarOf returns what reads a number, a word or a yes or no.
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

// Versions of YAML, and programs that read it, disagree about 010, 0_1 and 0x10. Only what
// all of them take for the same number is one here.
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

// describeNode says what is there instead of what must be.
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

// Error says what is wrong, and not where: the caller knows the file, and says both.
func (e *lineError) Error() string { return e.text }

// parseYAML reads YAML. The library panics at some documents that are no YAML; that is an error
// like any other mistake.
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

// explain says on which line the library cannot go on. It does not know what people cannot
// see, or copied along.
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

// byteOrderMark is what some editors write in front of a text, in the encoding of the text.
const byteOrderMark = '\ufeff'

// decodeText returns a text in UTF-8 whose lines end in one character. Besides that it reads
// UTF-16, which some shells write.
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

// utf16Order returns the order of the bytes of a text in UTF-16, or nil if it is none. Without a
// mark it is known by its first character: those of plans and scenarios are in ASCII.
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

// Encode returns the plan as a file that [Parse] reads: a line for each part, and for
// each fault. It is in ASCII, so no editor and no shell can misread it.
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

// encodeWord encodes a text that people choose.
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
		panic(err) // plans hold nothing that YAML lacks
	}
	return bytes.TrimSpace(text)
}
