package lua

import "fmt"

// A builtin is a library function. It pushes its results.
type builtin struct {
	run   func(call)
	state *builtinState // nil if all machines share the function
}

// A builtinState describes a library function that a script has created, such as the iterator of string.gmatch.
type builtinState struct {
	values []value // the values that the function refers to
	mark   uint32  // see [measurement]
}

// A call is a library function in progress. Its arguments are counted from 1.
type call struct {
	*Machine
	base, args int
}

// A member is an entry of a library: a func(call), a float64, a string, a *table or a value.
type member struct {
	name  string
	value any
}

// The libraries are read-only, so all machines share them.
var (
	// libraries holds the globals other than KEYS, ARGV and _G.
	libraries *table
	// fourthLibraries takes its place from [FourthEdition] on.
	fourthLibraries  *table
	stringMetatable  *table
	globalsMetatable *table
)

func init() {
	stringTable := newLibrary(stringLibrary())
	stringMetatable = newLibrary([]member{{"__index", stringTable}})
	globalsMetatable = newLibrary([]member{{"__index", missingGlobal}})
	redisTable := newLibrary(redisLibrary())
	members := append(baseLibrary(), []member{
		{"string", stringTable},
		{"table", newLibrary(tableLibrary())},
		{"math", newLibrary(mathLibrary())},
		{"bit", newLibrary(bitLibrary())},
		{"struct", newLibrary(structLibrary())},
		{"cjson", newLibrary(jsonLibrary(nil))},
		{"cmsgpack", newLibrary(msgpackLibrary())},
		{"redis", redisTable},
	}...)
	libraries = newLibrary(members)
	fourthLibraries = newLibrary(append(members, member{"server", redisTable}))
	loadingGlobals = newLoadingGlobals()
}

func librariesOf(edition Edition) *table {
	if edition < FourthEdition {
		return libraries
	}
	return fourthLibraries
}

func newLibrary(members []member) *table {
	t := &table{readonly: true, charged: int32(len(members))}
	t.indexed = len(members) > linearEntries
	for _, member := range members {
		e := entry{constant(member.name), value{p: member.value}}
		switch v := member.value.(type) {
		case func(call):
			e.value = value{p: &builtin{run: v}}
		case float64:
			e.value = number(v)
		case string:
			e.value = constant(v)
		case value:
			e.value = v
		}
		t.entries = append(t.entries, e)
		t.indexLast()
	}
	return t
}

// global returns a global that the compiler has not made a constant.
func (m *Machine) global(name string) value {
	if m.visibleGlobals != nil {
		if v := m.visibleGlobals.field(name); !v.isNil() {
			return v
		}
	}
	switch {
	case name == "KEYS" && m.keys != nil:
		return value{p: m.keys}
	case name == "ARGV" && m.argv != nil:
		return value{p: m.argv}
	case name == "_G" && m.visibleGlobals != loadingGlobals:
		if m.globals == nil {
			m.makeGlobals()
		}
		return value{p: m.globals}
	}
	m.failMissingGlobal(name)
	return value{}
}

func (m *Machine) failMissingGlobal(name string) {
	m.fail("Script attempted to access nonexistent global variable '%s'", clipped(name))
}

func (m *Machine) makeGlobals() {
	shared, own := librariesOf(m.edition).entries, []string{"KEYS", "ARGV", "_G"}
	if m.keys == nil {
		own = []string{"_G"}
	}
	m.globals = m.newTable(0, len(shared)+len(own))
	for _, e := range shared {
		m.set(m.globals, e.key, e.value)
	}
	for _, name := range own {
		m.set(m.globals, constant(name), m.global(name))
	}
	m.globals.meta, m.globals.readonly = globalsMetatable, true
}

func missingGlobal(c call) { c.push(c.global(c.globalName())) }

// globalName returns the key for which an __index metamethod of globals is called.
func (c call) globalName() string {
	name, ok := c.toString(c.arg(2))
	if !ok {
		c.fail("Second argument to luaProtectedTableError must be a string or number")
	}
	return name
}

// arg returns an argument, or nil.
func (c call) arg(i int) value {
	if i > c.args {
		return value{}
	}
	return c.stack[c.base+i-1]
}

// failArg raises the error for a bad argument.
func (c call) failArg(i int, format string, args ...any) {
	callee := origin{name: "?"}
	if caller := c.frames[c.depth-2]; caller.closure != nil {
		var o origin
		switch op := caller.closure.code[caller.pc-1].op; {
		case op >= opCall:
			o = caller.origin(0)
		case op == opIterate:
			o = caller.origin(1)
		}
		if o.kind != "" {
			callee = o
		}
	}
	problem := fmt.Sprintf(format, args...)
	if callee.kind == "method" {
		if i--; i == 0 {
			c.fail("calling '%s' on bad self (%s)", callee.name, problem)
		}
	}
	c.fail("bad argument #%d to '%s' (%s)", i, callee.name, problem)
}

func (c call) failArgType(i int, want string) {
	got := c.arg(i).typeName()
	if i > c.args {
		got = "no value"
	}
	c.failArg(i, "%s expected, got %s", want, got)
}

func (c call) anyArg(i int) value {
	if i > c.args {
		c.failArg(i, "value expected")
	}
	return c.arg(i)
}

func (c call) tableArg(i int) *table {
	t, ok := c.arg(i).p.(*table)
	if !ok {
		c.failArgType(i, "table")
	}
	return t
}

func (c call) functionArg(i int) value {
	if c.arg(i).typeName() != "function" {
		c.failArgType(i, "function")
	}
	return c.arg(i)
}

func (c call) stringArg(i int) string {
	s, ok := c.toString(c.arg(i))
	if !ok {
		c.failArgType(i, "string")
	}
	return s
}

func (c call) numberArg(i int) float64 {
	n, ok := c.toNumber(c.arg(i))
	if !ok {
		c.failArgType(i, "number")
	}
	return n
}

// longArg and intArg convert a number to C's long and int.
func (c call) longArg(i int) int64 { return toInt64(c.numberArg(i)) }
func (c call) intArg(i int) int    { return int(int32(c.longArg(i))) }

// optional converts an argument, or returns the default if the argument is nil.
func optional[T any](c call, i int, convert func(call, int) T, otherwise T) T {
	if c.arg(i).isNil() {
		return otherwise
	}
	return convert(c, i)
}

// results returns the number of results that have been pushed.
func (c call) results() int { return c.top - c.base - c.args }

// returnArgs makes the arguments from first on the results of the call.
func (c call) returnArgs(first int) {
	for i := first; i <= c.args; i++ {
		c.step(1)
		c.push(c.arg(i))
	}
}

// pushFunction pushes a library function that has state of its own, which refers to the given values.
func (c call) pushFunction(run func(call), values ...value) {
	c.allocate(builtinBytes)
	c.push(value{p: &builtin{run, &builtinState{values: values}}})
}
