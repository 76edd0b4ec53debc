package store

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// The call of a function is an [Eval] or an [EvalReadOnly] whose Value is the function's name instead of a hash. The store finds
// the code in its libraries, and everything else treats the call as a script.

// callsFunction is the Delta of such an operation.
const callsFunction = 1

const functionNotFound = "ERR Function not found"

// FunctionOp returns the operation that calls a function. The first keys arguments are its keys. It needs [FidelityLevel].
func FunctionOp(name []byte, args [][]byte, keys int, readOnly bool) Op {
	o := Op{Kind: Eval, Delta: callsFunction, Value: name, Args: args, Limit: keys}
	if readOnly {
		o.Kind = EvalReadOnly
	}
	o.Key = o.firstKey()
	return o
}

// IsFunction reports whether o is a script that calls a function. [Op.ScriptHash] then returns the function's name.
func (o *Op) IsFunction() bool { return o.Delta == callsFunction && o.IsScript() }

// TranslateFunction is [Translation.Translate] for FCALL and FCALL_RO. The arguments begin with the name of the function.
func (t *Translation) TranslateFunction(args [][]byte, readOnly, resp3 bool) (problem string) {
	*t = Translation{Ops: t.Ops[:0]}
	if len(args[0]) > lua.MaxNameBytes {
		return functionNotFound
	}
	keys, problem := parseKeyCount(args[1:])
	if problem == redis.NotAnInteger {
		return "ERR Bad number of keys provided"
	}
	if problem != "" {
		return problem
	}
	op := FunctionOp(args[0], slices.Clone(args[2:]), keys, readOnly)
	op.RESP3 = resp3
	t.add(op, renderEncoded)
	return ""
}

func (o *Op) validateScriptName() error {
	if o.IsFunction() && len(o.Value) > lua.MaxNameBytes {
		return fmt.Errorf("kv: function name of %d bytes exceeds the limit of %d", len(o.Value), lua.MaxNameBytes)
	}
	if !o.IsFunction() && len(o.Value) != scriptHashBytes {
		return fmt.Errorf("kv: %v needs the hash of a script", o.Kind)
	}
	return nil
}

// A callee is the code that an operation runs.
type callee struct {
	program  *lua.Script
	flags    lua.Flags
	function string // empty for a script
}

// findCallee returns the code of a script whose text is available, or of a function. The text of an error is the reply for the client.
func (s *Store) findCallee(o *Op) (c callee, problem string) {
	var err error
	if !o.IsFunction() {
		if c.program, err = s.compile(o.ScriptHash()); err != nil {
			return c, err.Error()
		}
		c.flags = c.program.Flags
		return c, ""
	}
	s.observeState() // any command may have changed the libraries
	library, f := s.libraries.Find(o.ScriptHash())
	if library == nil {
		return c, functionNotFound
	}
	if c.program, err = s.compileLibrary(library); err != nil {
		return c, err.Error()
	}
	c.flags, c.function = f.Flags, f.Name
	return c, ""
}

func (c callee) run(m *lua.Machine, host lua.Host, o *Op, out *reply.Writer) error {
	if c.function != "" {
		return m.RunFunction(c.program, c.function, host, o.ScriptKeys(), o.ScriptArgs(), out)
	}
	return m.Run(c.program, host, o.ScriptKeys(), o.ScriptArgs(), out)
}
