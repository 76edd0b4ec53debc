package lua

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/reply"
)

// The top level of a function library registers its functions. Redis runs it once, and keeps its variables between calls. Here
// every call runs it again, so that a replica has no state that its snapshot lacks. As in Redis, the top level sees only the table
// for registration, so it has no commands, time or random numbers, and always registers the same functions.

// A Function is what a library declares about one of its functions.
type Function struct {
	Name           string
	Description    string
	HasDescription bool
	// Flags always includes Shebang, because functions behave like scripts that declare flags.
	Flags Flags
}

// A loading is the state of a run while it executes the top level of a library.
type loading struct {
	// wanted is the function that the run is going to call. Without one, the run collects all functions.
	wanted    string
	functions []Function
	names     map[string]bool
}

// MaxNameBytes limits the names of libraries and functions.
const MaxNameBytes = 1 << 10

// callbackSlot is the slot of the stack that receives the wanted function. The top level runs above it.
const callbackSlot = 0

// loadingGlobals holds the only globals that the top level of a library sees.
var loadingGlobals *table

func newLoadingGlobals() *table {
	isAvailable := func(m member) bool {
		return m.name == "log" || strings.HasPrefix(m.name, "LOG_") || strings.HasPrefix(m.name, "REDIS_VERSION")
	}
	members := slices.DeleteFunc(redisLibrary(), func(m member) bool { return !isAvailable(m) })
	api := newLibrary(append(members, member{"register_function", registerFunction}))
	api.meta = newLibrary([]member{{"__index", func(c call) { c.failMissingGlobal(c.globalName()) }}})
	return newLibrary([]member{{"redis", api}, {"server", api}})
}

// CompileLibrary is [Compile] for the text of a function library, whose first line it skips.
func CompileLibrary(text []byte, edition Edition, pace func(steps int)) (*Script, error) {
	if pace == nil {
		pace = func(int) {}
	}
	body := text[max(bytes.IndexByte(text, '\n'), 0):]
	main, err := compile(string(body), "@user_function", edition, nil, pace)
	if err != nil {
		return nil, fmt.Errorf("ERR Error compiling function: %s", oneLine(clipped(err.Error())))
	}
	return &Script{Edition: edition, main: main}, nil
}

// Register runs the top level of a library, and returns its functions in the order of their registration. It calls only Charge and
// Log of the host. The error is one of an exhausted budget, or else its text is the reply for the client.
func (m *Machine) Register(library *Script, host Host) (functions []Function, err error) {
	defer func() {
		if m.exhausted != nil {
			_ = recover()
			functions, err = nil, m.exhausted
		}
		m.reset()
	}()
	m.begin(library, host)
	if !m.runTopLevel(library, "") {
		return nil, errors.New("ERR Error registering functions: " + oneLine(m.errorText()))
	}
	m.settle()
	return m.loading.functions, nil
}

// RunFunction is [Machine.Run] for a function that [Machine.Register] has returned.
func (m *Machine) RunFunction(library *Script, name string, host Host, keys, args [][]byte, out *reply.Writer) error {
	return m.answer(library, name, host, out, func() bool {
		if !m.runTopLevel(library, name) {
			return false
		}
		m.push(value{p: m.stringList(keys)})
		m.push(value{p: m.stringList(args)})
		m.held = 0
		return m.protect(callbackSlot, 1)
	})
}

// runTopLevel leaves the wanted function on the stack, and reports whether the top level has returned.
func (m *Machine) runTopLevel(library *Script, wanted string) bool {
	m.loading, m.visibleGlobals = loading{wanted: wanted}, loadingGlobals
	m.push(value{})
	m.push(value{p: m.emptyClosure(library.main)})
	returned := m.protect(callbackSlot+1, 0)
	m.visibleGlobals = librariesOf(m.edition)
	return returned
}

func registerFunction(c call) {
	if c.visibleGlobals != loadingGlobals {
		c.reject("redis.register_function can only be called on FUNCTION LOAD command")
	}
	f, callback := c.registration()
	l := &c.loading
	if l.wanted != "" {
		if f.Name == l.wanted {
			c.stack[callbackSlot] = callback
		}
		return
	}
	if err := CheckName(f.Name); err != nil {
		c.raise(c.errorTable(err.Error()))
	}
	if l.names[f.Name] {
		c.reject("Function already exists in the library")
	}
	if l.names == nil {
		l.names = map[string]bool{}
	}
	c.allocate(builtinBytes + len(f.Name) + len(f.Description))
	c.kept += builtinBytes + len(f.Name) + len(f.Description)
	f.Name, f.Description = strings.Clone(f.Name), strings.Clone(f.Description)
	l.names[f.Name], l.functions = true, append(l.functions, f)
}

// registration reads the arguments of redis.register_function.
func (c call) registration() (f Function, callback value) {
	switch c.args {
	case 1:
		return c.namedRegistration()
	case 2:
	default:
		c.reject("wrong number of arguments to redis.register_function")
	}
	name, ok := c.toString(c.arg(1))
	if !ok {
		c.reject("first argument to redis.register_function must be a string")
	}
	if c.arg(2).typeName() != "function" {
		c.reject("second argument to redis.register_function must be a function")
	}
	return Function{Name: name, Flags: Shebang}, c.arg(2)
}

func (c call) namedRegistration() (f Function, callback value) {
	t, ok := c.arg(1).p.(*table)
	if !ok {
		c.reject("calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).")
	}
	f.Flags = Shebang
	hasName := false
	for key, v := range c.all(t) {
		switch name, isText := c.toString(key); {
		case !isText:
			c.reject("named argument key given to redis.register_function is not a string")
		case strings.EqualFold(name, "function_name"):
			if f.Name, hasName = c.toString(v); !hasName {
				c.reject("function_name argument given to redis.register_function must be a string")
			}
		case strings.EqualFold(name, "description"):
			if f.Description, f.HasDescription = c.toString(v); !f.HasDescription {
				c.reject("description argument given to redis.register_function must be a string")
			}
		case strings.EqualFold(name, "callback"):
			if callback = v; callback.typeName() != "function" {
				c.reject("callback argument given to redis.register_function must be a function")
			}
		case strings.EqualFold(name, "flags"):
			f.Flags = c.functionFlags(v)
		default:
			c.reject("unknown argument given to redis.register_function")
		}
	}
	if !hasName {
		c.reject("redis.register_function must get a function name argument")
	}
	if callback.isNil() {
		c.reject("redis.register_function must get a callback argument")
	}
	return f, callback
}

func (c call) functionFlags(list value) Flags {
	t, ok := list.p.(*table)
	if !ok {
		c.reject("flags argument to redis.register_function must be a table representing function flags")
	}
	flags := Shebang
	for i := 1; !c.item(t, i).isNil(); i++ {
		c.step(callSteps)
		name, _ := c.item(t, i).asString()
		at := slices.IndexFunc(flagNames, func(known string) bool { return strings.EqualFold(name, known) })
		if at < 0 {
			c.reject("unknown flag given")
		}
		flags |= NoWrites << at
	}
	return flags
}

// CheckName checks the name of a library or a function. The text of an error is the reply for the client.
func CheckName(name string) error {
	const permitted = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
	if len(name) > MaxNameBytes {
		return fmt.Errorf("ERR a name of %d bytes exceeds the limit of %d", len(name), MaxNameBytes)
	}
	if name == "" || strings.Trim(name, permitted) != "" {
		return errors.New("ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long")
	}
	return nil
}
