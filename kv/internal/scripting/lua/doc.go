// Package lua runs the scripts of EVAL and the functions of FCALL: Lua 5.1 with the libraries that Redis provides.
//
// Every replica runs a script, so its result, its calls and its cost depend only on the text, the arguments and the
// answers of the [Host]. They do not depend on the processor, on addresses or on earlier runs. All work is counted in
// steps and all memory in bytes, and a script cannot catch the error when either budget runs out.
//
// # Where to start reading
//
// [Compile] splits a script's text into tokens, builds a syntax tree with the parser of gopher-lua, and produces the
// register code that code.go defines. machine.go starts a run, and execute.go interprets the code.
package lua
