// Package lua runs the scripts of EVAL: Lua 5.1 with the libraries that Redis provides.
//
// Every replica runs a script, so its result, its calls and its cost depend only on the text, the arguments and the
// answers of the [Host]. They do not depend on the processor, on addresses or on earlier runs. All work is counted in
// steps and all memory in bytes, and a script cannot catch the error when either budget runs out.
//
// # Files
//
// script.go has [Compile] and the limits. A script's text passes through these files, in this order:
//
//   - scan.go splits it into tokens.
//   - parse.go builds a syntax tree with the parser of gopher-lua.
//   - compile.go, compile_expression.go and compile_chain.go produce the register code that code.go defines.
//   - machine.go starts a run, execute.go interprets the code, and operators.go implements operators and metamethods.
//
// The other files support the interpreter:
//
//   - Values: value.go, table.go, number.go, and buffer.go for building strings.
//   - The memory budget: memory.go. Objects that runs reuse: pool.go.
//   - Calls of library functions: library.go.
//   - Lua's libraries: base.go, string.go, format.go, pattern.go, table_library.go and math.go.
//   - Redis's libraries: redis.go, replies.go, bit.go, struct.go, json.go, json_decode.go and msgpack.go.
package lua
