package lua

import (
	"cmp"
	"slices"
	"strings"
)

// A prototype is the compiled code of a function.
type prototype struct {
	chunk     *chunk
	code      []instruction
	lines     []int32 // the source line of each instruction
	constants []value
	functions []*prototype
	captures  []capture
	origins   []origin // in the order of their instructions

	parameters int
	registers  int
	variadic   bool
	// argTable is set if the function expects its extra arguments in the table "arg", as in Lua 5.0.
	argTable bool
}

// bytes estimates the memory of the code, including that of the nested functions.
func (p *prototype) bytes() int {
	const fixedBytes, instructionBytes, lineBytes, constantBytes, captureBytes, originBytes = 256, 16, 4, 48, 16, 40
	total := fixedBytes + instructionBytes*cap(p.code) + lineBytes*cap(p.lines) + constantBytes*cap(p.constants)
	total += captureBytes*cap(p.captures) + originBytes*cap(p.origins)
	for _, nested := range p.functions {
		total += nested.bytes()
	}
	return total
}

// A chunk is the text that a function came from.
type chunk struct {
	name  string
	label string // the chunk's name in error messages

	// The next two fields are set only if the running script has loaded the chunk. Other chunks are shared between
	// machines.
	bytes int    // the memory that is charged for its code
	mark  uint32 // see [measurement]
}

func newChunk(name string) *chunk {
	name = beforeZero(name)
	if strings.HasPrefix(name, "@") || strings.HasPrefix(name, "=") {
		return &chunk{name: name, label: name[1:min(len(name), 60)]}
	}
	label := name[:min(len(name), 43)]
	if i := strings.IndexAny(label, "\r\n"); i >= 0 {
		label = label[:i]
	}
	if label != name {
		label += "..."
	}
	return &chunk{name: name, label: `[string "` + label + `"]`}
}

// A capture says where a new closure finds an upvalue: in a register or an upvalue of the enclosing function.
type capture struct {
	register bool
	index    int
}

// An origin is the variable that an operand of an instruction came from, such as the local "x". Messages name it.
type origin struct {
	at, operand int32
	kind, name  string
}

// origin returns the origin of an operand of the running instruction, or the zero origin.
func (f *frame) origin(operand int) origin {
	if f.closure == nil {
		return origin{}
	}
	i, found := slices.BinarySearchFunc(f.closure.origins, operand, func(o origin, operand int) int {
		return cmp.Or(int(o.at)-(f.pc-1), int(o.operand)-operand)
	})
	if !found {
		return origin{}
	}
	return f.closure.origins[i]
}

// An instruction has up to three operands. Below, R is a register, K a constant and U an upvalue. X is a register if
// the operand is not negative, and otherwise the constant whose index is the operand's bitwise complement.
type instruction struct {
	op      opcode
	when    bool   // a test jumps if its result equals this value
	live    uint16 // the number of registers that hold variables and operands
	a, b, c int32
}

type opcode uint8

// setsTop reports whether the values that an instruction uses end at Machine.top, and not at instruction.live.
func (op opcode) setsTop() bool { return op == opItems || op == opVarargs || op >= opIterate }

// multiple, as a count of values, means all that the previous instruction produced or the next one will take.
const multiple = -1

const (
	opMove       opcode = iota // R[a] = X[b]
	opNil                      // b registers from R[a] = nil
	opGlobal                   // R[a] = the global named X[b], which is not a constant
	opSetGlobal                // raises an error, because globals are read-only
	opUpvalue                  // R[a] = U[b]
	opSetUpvalue               // U[a] = X[b]
	opIndex                    // R[a] = X[b][X[c]]
	opSetIndex                 // X[a][X[b]] = X[c]
	opMethod                   // R[a], R[a+1] = X[b][X[c]], X[b]
	opTable                    // R[a] = a table with capacity for b items and c entries
	opItems                    // the b registers after R[a] become its items, after the first c
	opClosure                  // R[a] = a closure of function b
	opClose                    // the scope of the registers from R[a] ends
	opVarargs                  // b registers from R[a] = ...

	opAdd // R[a] = X[b] + X[c]
	opSubtract
	opMultiply
	opDivide
	opModulo
	opPower
	opNegate // R[a] = -X[b]
	opNot
	opLength
	opConcat // R[a] = R[b] .. ... .. R[c]

	opJump          // jumps to a
	opTest          // jumps to a, depending on X[b]
	opEqual         // jumps to a, depending on X[b] == X[c]
	opLess          // jumps to a, depending on X[b] < X[c]
	opLessEqual     // jumps to a, depending on X[b] <= X[c]
	opOtherFunction // jumps to a if the run is going to call another function of its library than K[b]
	opForStart      // checks the counter, limit and step from R[b], and jumps to a
	opForNext       // advances the counter R[b]; unless it has passed the limit, copies it to R[b+3] and jumps to a
	opIterate       // calls the iterator R[b] for c values from R[b+3], and jumps to a unless the first is nil

	opCall     // c registers from R[a] = R[a](the b registers after it)
	opTailCall // the same, in place of the running function if R[a] is a Lua function
	opReturn   // returns b registers from R[a]
)
