package lua

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/yuin/gopher-lua/ast"
)

// The limits of one function. They are the same as in Lua 5.1.
const (
	maxLocals   = 200
	maxUpvalues = 60
)

// maxRegisters returns how many registers one function may use. It exceeds Lua's limit of 250, because this compiler
// needs more registers for some statements.
func (e Edition) maxRegisters() int {
	if e == FirstEdition {
		return 500
	}
	return 1000
}

// compile compiles a chunk. The name appears in messages. The globals in fixed, which may be nil, become constants.
func compile(text, name string, edition Edition, fixed *table, pace func(int)) (main *prototype, err error) {
	c := &compilation{chunk: newChunk(name), edition: edition, fixed: fixed, pace: pace}
	defer func() {
		switch v := recover().(type) {
		case nil:
		case syntaxError:
			err = fmt.Errorf("%s:%d: %s", c.chunk.label, v.line, v.message)
		default:
			panic(v)
		}
	}()
	c.tokens = scan(text, pace)
	f := c.newFunction(nil)
	f.variadic = true
	checkNesting(c.tokens, edition)
	f.body(parseTokens(c.tokens, pace))
	return f.prototype, nil
}

// A compilation is the state that the functions of a chunk share.
type compilation struct {
	chunk   *chunk
	edition Edition
	fixed   *table
	tokens  []token
	pace    func(int)
	at      int // the position of the token being compiled
	depth   int // of the expression being compiled
}

// A function is a prototype being compiled.
type function struct {
	*compilation
	*prototype
	outer *function
	// The local variables in scope occupy the first registers, and temporary values follow up to free.
	locals   []local
	free     int
	upvalues []string
	loop     *loop

	usesVarargs, usesArg bool
}

type local struct {
	name     string
	captured bool
}

type loop struct {
	breaks   []int
	captures bool // a closure captures a variable declared in it
}

func (c *compilation) newFunction(outer *function) *function {
	return &function{compilation: c, prototype: &prototype{chunk: c.chunk}, outer: outer}
}

// literal returns the name, string or number behind a placeholder of [parseTokens].
func (c *compilation) literal(placeholder string) value {
	return c.tokens[position(placeholder)-1].value
}

func position(placeholder string) int {
	n, _ := strconv.Atoi(placeholder[1:])
	return n
}

func (c *compilation) name(placeholder string) string { return *c.literal(placeholder).p.(*string) }

func (c *compilation) token() token { return c.tokens[max(c.at, 1)-1] }

func (c *compilation) fail(format string, args ...any) {
	panic(syntaxError{c.token().line, fmt.Sprintf(format, args...)})
}

func (f *function) emit(op opcode, a, b, c int) int {
	f.pace(tokenSteps)
	f.code = append(f.code, instruction{op: op, live: uint16(f.free), a: int32(a), b: int32(b), c: int32(c)})
	f.lines = append(f.lines, f.token().line)
	return len(f.code) - 1
}

// land patches jumps so that they target the next instruction.
func (f *function) land(jumps ...int) { f.aim(jumps, len(f.code)) }

func (f *function) aim(jumps []int, target int) {
	for _, at := range jumps {
		f.code[at].a = int32(target)
	}
}

// take allocates registers and returns the first.
func (f *function) take(n int) int {
	f.free += n
	f.registers = max(f.registers, f.free)
	if f.free > f.edition.maxRegisters() {
		f.token().fail("function or expression too complex")
	}
	return f.free - n
}

// declare adds a local variable in the register after the last local variable.
func (f *function) declare(name string) {
	if f.locals = append(f.locals, local{name: name}); len(f.locals) > maxLocals {
		f.fail("function has more than %d local variables", maxLocals)
	}
}

// findLocal returns the register of a local variable, or -1.
func (f *function) findLocal(name string) int {
	f.pace(len(f.locals) / 2)
	for i, l := range slices.Backward(f.locals) {
		if l.name == name {
			f.usesArg = f.usesArg || (name == "arg" && i == f.parameters)
			return i
		}
	}
	return -1
}

// findUpvalue captures a variable of an enclosing function and returns its index, or -1.
func (f *function) findUpvalue(name string) int {
	if i := slices.Index(f.upvalues, name); i >= 0 || f.outer == nil {
		return i
	}
	from := capture{register: true, index: f.outer.findLocal(name)}
	if from.index >= 0 {
		f.outer.locals[from.index].captured = true
	} else if from = (capture{index: f.outer.findUpvalue(name)}); from.index < 0 {
		return -1
	}
	f.upvalues, f.captures = append(f.upvalues, name), append(f.captures, from)
	if len(f.upvalues) > maxUpvalues {
		f.fail("function has more than %d upvalues", maxUpvalues)
	}
	return len(f.upvalues) - 1
}

func (f *function) body(block []ast.Stmt) {
	f.statements(block)
	f.emit(opReturn, 0, 0, 0)
}

// closure compiles a function literal into a register.
func (f *function) closure(e *ast.FunctionExpr, method bool, to int) {
	inner := f.newFunction(f)
	if method {
		inner.declare("self")
	}
	for _, name := range e.ParList.Names {
		inner.declare(f.name(name))
	}
	inner.parameters, inner.variadic = len(inner.locals), e.ParList.HasVargs
	if inner.variadic {
		inner.declare("arg")
	}
	inner.take(len(inner.locals))
	inner.body(e.Stmts)
	inner.argTable = inner.variadic && inner.usesArg && !inner.usesVarargs
	f.functions = append(f.functions, inner.prototype)
	f.emit(opClosure, to, len(f.functions)-1, 0)
}

func (f *function) statements(block []ast.Stmt) {
	for _, s := range block {
		f.at = s.Line()
		f.statement(s)
		f.free = len(f.locals)
	}
}

func (f *function) block(block []ast.Stmt) {
	first := len(f.locals)
	f.statements(block)
	f.endScope(first)
}

func (f *function) capturesFrom(first int) bool {
	return slices.ContainsFunc(f.locals[first:], func(l local) bool { return l.captured })
}

// endScope removes the local variables from the given register on.
func (f *function) endScope(first int) {
	if f.capturesFrom(first) {
		f.emit(opClose, first, 0, 0)
		if f.loop != nil {
			f.loop.captures = true
		}
	}
	f.locals, f.free = f.locals[:first], first
}

func (f *function) statement(s ast.Stmt) {
	switch s := s.(type) {
	case *ast.LocalAssignStmt:
		f.localStatement(s)
	case *ast.AssignStmt:
		f.assignment(s.Lhs, s.Rhs)
	case *ast.FuncCallStmt:
		call := s.Expr.(*ast.FuncCallExpr)
		if call.AdjustRet {
			f.token().fail("syntax error")
		}
		f.callStatement(call)
	case *ast.FuncDefStmt:
		f.definition(s)
	case *ast.DoBlockStmt:
		f.block(s.Stmts)
	case *ast.IfStmt:
		f.ifStatement(s)
	case *ast.WhileStmt:
		f.inLoop(func() { f.whileLoop(s) })
	case *ast.RepeatStmt:
		f.inLoop(func() { f.repeatLoop(s) })
	case *ast.NumberForStmt:
		f.inLoop(func() { f.countingLoop(s) })
	case *ast.GenericForStmt:
		f.inLoop(func() { f.iteratingLoop(s) })
	case *ast.BreakStmt:
		if f.loop == nil {
			f.tokens[f.at].fail("no loop to break")
		}
		f.loop.breaks = append(f.loop.breaks, f.emit(opJump, 0, 0, 0))
	case *ast.ReturnStmt:
		f.returnStatement(s.Exprs)
	default:
		panic(fmt.Sprintf("lua: unexpected statement %T", s))
	}
}

func (f *function) localStatement(s *ast.LocalAssignStmt) {
	// The syntax tree does not distinguish "local function f", whose body sees f, from "local f = function".
	if f.tokens[s.Line()].text == "function" {
		f.declare(f.name(s.Names[0]))
		f.closure(s.Exprs[0].(*ast.FunctionExpr), false, f.take(1))
		return
	}
	f.pushExactly(s.Exprs, len(s.Names))
	for _, name := range s.Names {
		f.declare(f.name(name))
	}
}

// A target is the left side of an assignment. For an index, the table and the key have been evaluated.
type target struct {
	expr       ast.Expr
	table, key int
}

func (f *function) target(e ast.Expr, evaluate func(ast.Expr) int) target {
	t := target{expr: e}
	if e, ok := e.(*ast.AttrGetExpr); ok {
		t.table = evaluate(e.Object)
		t.key = evaluate(e.Key)
	}
	return t
}

func (f *function) assign(t target, from int) {
	if e, ok := t.expr.(*ast.AttrGetExpr); ok {
		f.describe(f.emit(opSetIndex, t.table, t.key, from), e.Object)
		return
	}
	name := f.name(t.expr.(*ast.IdentExpr).Value)
	if i := f.findLocal(name); i >= 0 {
		f.emit(opMove, i, from, 0)
	} else if i := f.findUpvalue(name); i >= 0 {
		f.emit(opSetUpvalue, i, from, 0)
	} else {
		f.emit(opSetGlobal, 0, 0, 0)
	}
}

func (f *function) assignment(left, right []ast.Expr) {
	if len(left) == 1 && len(right) == 1 {
		if register := f.localOf(left[0]); register >= 0 {
			f.into(right[0], register)
			return
		}
		t := f.target(left[0], f.operand)
		f.assign(t, f.operand(right[0]))
		return
	}
	// Tables and keys are copied, because another target may be the variable that holds them.
	targets := make([]target, len(left))
	for i, e := range left {
		targets[i] = f.target(e, f.push)
	}
	first := f.free
	f.pushExactly(right, len(left))
	for i, t := range slices.Backward(targets) {
		f.assign(t, first+i)
	}
}

func (f *function) definition(s *ast.FuncDefStmt) {
	name, method := s.Name.Func, s.Name.Func == nil
	if method {
		key := &ast.StringExpr{Value: s.Name.Method}
		key.SetLine(s.Line())
		name = &ast.AttrGetExpr{Object: s.Name.Receiver, Key: key}
	}
	t := f.target(name, f.operand)
	register := f.take(1)
	f.closure(s.Func, method, register)
	f.at = s.Line()
	f.assign(t, register)
}

func (f *function) ifStatement(s *ast.IfStmt) {
	var exits []int
	for {
		skips := f.jumpIf(s.Condition, false, nil)
		f.block(s.Then)
		if len(s.Else) > 0 {
			exits = append(exits, f.emit(opJump, 0, 0, 0))
		}
		f.land(skips...)
		if len(s.Else) != 1 {
			break
		}
		next, ok := s.Else[0].(*ast.IfStmt) // a chain of elseif can be too long for recursion
		if !ok {
			break
		}
		s = next
	}
	f.block(s.Else)
	f.land(exits...)
}

// inLoop compiles a loop, and patches its break statements to jump past it.
func (f *function) inLoop(compile func()) {
	outer, first := f.loop, len(f.locals)
	f.loop = new(loop)
	compile()
	f.endScope(first)
	f.land(f.loop.breaks...)
	if f.loop.captures && len(f.loop.breaks) > 0 {
		f.emit(opClose, first, 0, 0)
	}
	f.loop = outer
}

func (f *function) whileLoop(s *ast.WhileStmt) {
	start := len(f.code)
	exits := f.jumpIf(s.Condition, false, nil)
	f.block(s.Stmts)
	f.emit(opJump, start, 0, 0)
	f.land(exits...)
}

// repeatLoop leaves the variables of the body in scope, because the condition sees them.
func (f *function) repeatLoop(s *ast.RepeatStmt) {
	start, first := len(f.code), len(f.locals)
	f.statements(s.Stmts)
	exits := f.jumpIf(s.Condition, true, nil)
	if f.capturesFrom(first) {
		f.emit(opClose, first, 0, 0)
	}
	f.emit(opJump, start, 0, 0)
	f.land(exits...)
}

func (f *function) countingLoop(s *ast.NumberForStmt) {
	state := f.push(s.Init)
	f.push(s.Limit)
	if s.Step != nil {
		f.push(s.Step)
	} else {
		f.emit(opMove, f.take(1), f.constant(number(1)), 0)
	}
	start := f.emit(opForStart, 0, state, 0)
	f.loopBody([]string{s.Name}, s.Stmts)
	f.land(start)
	f.emit(opForNext, start+1, state, 0)
}

func (f *function) iteratingLoop(s *ast.GenericForStmt) {
	state := f.free
	f.pushExactly(s.Exprs, 3)
	start := f.emit(opJump, 0, 0, 0)
	f.loopBody(s.Names, s.Stmts)
	f.take(3) // for the call of the iterator
	f.land(start)
	f.at = s.Exprs[0].Line()
	f.remember(f.emit(opIterate, start+1, state, len(s.Names)), 1, origin{kind: "local", name: "(for generator)"})
}

// loopBody compiles the body of a for loop, whose state is in the last three registers.
func (f *function) loopBody(names []string, block []ast.Stmt) {
	for range 3 {
		f.declare("(for state)")
	}
	first := f.take(len(names))
	for _, name := range names {
		f.declare(f.name(name))
	}
	f.statements(block)
	f.endScope(first)
}

func (f *function) returnStatement(results []ast.Expr) {
	first := f.free
	if len(results) == 1 {
		if call, ok := results[0].(*ast.FuncCallExpr); ok && !call.AdjustRet {
			f.call(call, opTailCall, multiple)
			f.emit(opReturn, first, multiple, 0)
			return
		}
		if register := f.localOf(results[0]); register >= 0 {
			f.emit(opReturn, register, 1, 0)
			return
		}
	}
	f.emit(opReturn, first, f.pushAll(results), 0)
}
