// Package lua runs the scripts of EVAL and the functions of FCALL: Lua 5.1 with the libraries that Redis provides.
//
// Every replica runs a script, so its result, its calls and its cost depend only on the text, the arguments and the
// answers of the [Host]. They do not depend on the processor, on addresses or on earlier runs. All work is counted in
// steps and all memory in bytes, and a script cannot catch the error when either budget runs out.
//
// # Memory
//
// Objects have fixed sizes, so every replica reaches the same decision about the memory limit:
//
//	String, however many variables refer to it  16 bytes and its length
//	Table                                       80 bytes
//	Array item                                  24 bytes
//	Other table entry                           48 bytes, or 88 in a table of more than eight entries
//
// A table doubles its capacity when it is full, and does not shrink. A string that grows by repeated concatenation reserves up to
// half of its length again. Between two measurements, a script that is close to the limit can exceed it by at most a third. The
// process needs more memory than is counted, because Go frees garbage later. long.go explains when the limit rises.
//
// # Tests
//
// Differential tests compare a corpus and generated programs with Redis. Another test pins a hash of results, steps and memory,
// because replicas of different releases and processors must agree on all three. These runs are not part of the default:
//
//	go test ./kv/internal/scripting/lua -run Generated -seeds 10000   # a long run
//	go test ./kv/internal/scripting/lua -run Fused -arm64             # no fused multiplication in the arm64 code
//
// # Where to start reading
//
// [Compile] splits a script's text into tokens, builds a syntax tree with the parser of gopher-lua, and produces the
// register code that code.go defines. machine.go starts a run, and execute.go interprets the code.
package lua
