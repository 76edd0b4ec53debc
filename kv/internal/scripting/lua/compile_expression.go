package lua

import (
	"fmt"

	"github.com/yuin/gopher-lua/ast"
)

func (f *function) constant(v value) int {
	f.constants = append(f.constants, v)
	return ^(len(f.constants) - 1)
}

// constantOf returns the value of a literal, a library or a member of a library. Scripts cannot change libraries.
func (f *function) constantOf(e ast.Expr) (v value, ok bool) {
	switch e := e.(type) {
	case *ast.NilExpr:
		return value{}, true
	case *ast.TrueExpr:
		return boolean(true), true
	case *ast.FalseExpr:
		return boolean(false), true
	case *ast.NumberExpr:
		return f.literal(e.Value), true
	case *ast.StringExpr:
		return f.literal(e.Value), true
	case *ast.UnaryMinusOpExpr:
		if n, ok := e.Expr.(*ast.NumberExpr); ok {
			return number(-f.literal(n.Value).n), true
		}
	case *ast.IdentExpr:
		if f.fixed == nil {
			break
		}
		name := f.name(e.Value)
		v = f.fixed.field(name)
		return v, !v.isNil() && f.findLocal(name) < 0 && f.findUpvalue(name) < 0
	case *ast.AttrGetExpr:
		object, named := e.Object.(*ast.IdentExpr)
		key, fixed := e.Key.(*ast.StringExpr)
		if named && fixed {
			v, ok = f.constantOf(object)
			if library, isTable := v.p.(*table); ok && isTable {
				return library.field(f.name(key.Value)), true
			}
		}
	}
	return value{}, false
}

// localOf returns the register of an expression that is a local variable, or -1.
func (f *function) localOf(e ast.Expr) int {
	if e, ok := e.(*ast.IdentExpr); ok {
		return f.findLocal(f.name(e.Value))
	}
	return -1
}

// operand compiles an expression and returns a register or a constant that holds its value.
func (f *function) operand(e ast.Expr) int {
	f.at = max(f.at, e.Line())
	if register := f.localOf(e); register >= 0 {
		return register
	}
	if v, ok := f.constantOf(e); ok {
		return f.constant(v)
	}
	return f.push(e)
}

// push compiles an expression into a new register.
func (f *function) push(e ast.Expr) int {
	f.into(e, f.free)
	return f.take(1)
}

// pushSeveral compiles a call or "..." that must produce count values. It reports false for any other expression.
func (f *function) pushSeveral(e ast.Expr, count int) bool {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		if e.AdjustRet {
			return false
		}
		f.call(e, opCall, count)
	case *ast.Comma3Expr:
		if e.AdjustRet {
			return false
		}
		f.varargs(e, f.free, count)
	default:
		return false
	}
	f.take(max(count, 0))
	return true
}

// pushAll compiles a list into new registers. It returns the number of values, or the constant multiple if that is
// known only at run time.
func (f *function) pushAll(list []ast.Expr) int {
	for i, e := range list {
		if i == len(list)-1 && f.pushSeveral(e, multiple) {
			return multiple
		}
		f.push(e)
	}
	return len(list)
}

// pushExactly compiles a list into at least count new registers.
func (f *function) pushExactly(list []ast.Expr, count int) {
	for i, e := range list {
		if i == len(list)-1 && f.pushSeveral(e, max(count-i, 0)) {
			return
		}
		f.push(e)
	}
	if missing := count - len(list); missing > 0 {
		f.emit(opNil, f.take(missing), missing, 0)
	}
}

var arithmetic = map[string]opcode{"+": opAdd, "-": opSubtract, "*": opMultiply, "/": opDivide, "%": opModulo, "^": opPower}

// into compiles an expression into a local variable or into the first free register. It does not allocate that
// register.
func (f *function) into(e ast.Expr, to int) {
	if f.descend() {
		f.unwindChain(e)
	}
	free := f.free
	f.registers = max(f.registers, free+1)
	f.at = max(f.at, e.Line())
	if v, ok := f.constantOf(e); ok {
		f.emit(opMove, to, f.constant(v), 0)
	} else if !f.direct(e, to) {
		// These take several instructions, which must not overwrite a variable that they may still read.
		switch e := e.(type) {
		case *ast.FuncCallExpr:
			f.call(e, opCall, 1)
		case *ast.TableExpr:
			f.constructor(e)
		case *ast.LogicalOpExpr:
			f.into(e.Lhs, free)
			skip := f.test(opTest, e.Operator == "or", free, 0)
			f.into(e.Rhs, free)
			f.land(skip)
		default:
			panic(fmt.Sprintf("lua: unexpected expression %T", e))
		}
		if to != free {
			f.emit(opMove, to, free, 0)
		}
	}
	f.free = free
	f.depth--
}

// direct compiles the expressions that write their result only in their last instruction.
func (f *function) direct(e ast.Expr, to int) bool {
	switch e := e.(type) {
	case *ast.IdentExpr:
		name := f.name(e.Value)
		if i := f.findLocal(name); i >= 0 {
			f.emit(opMove, to, i, 0)
		} else if i := f.findUpvalue(name); i >= 0 {
			f.emit(opUpvalue, to, i, 0)
		} else {
			f.emit(opGlobal, to, f.constant(f.literal(e.Value)), 0)
		}
	case *evaluated: // the value is already in the target, which is the first free register
	case *ast.Comma3Expr:
		f.varargs(e, to, 1)
	case *ast.FunctionExpr:
		f.closure(e, false, to)
	case *ast.AttrGetExpr:
		object := f.operand(e.Object)
		f.describe(f.emit(opIndex, to, object, f.operand(e.Key)), e.Object)
	case *ast.ArithmeticOpExpr:
		left := f.operand(e.Lhs)
		f.describe(f.emit(arithmetic[e.Operator], to, left, f.operand(e.Rhs)), e.Lhs, e.Rhs)
	case *ast.UnaryMinusOpExpr:
		f.describe(f.emit(opNegate, to, f.operand(e.Expr), 0), e.Expr)
	case *ast.UnaryLenOpExpr:
		f.describe(f.emit(opLength, to, f.operand(e.Expr), 0), e.Expr)
	case *ast.UnaryNotOpExpr:
		f.emit(opNot, to, f.operand(e.Expr), 0)
	case *ast.StringConcatOpExpr:
		f.concatenation(e, to)
	case *ast.RelationalOpExpr:
		holds := f.comparison(e, true)
		f.emit(opMove, to, f.constant(boolean(false)), 0)
		exit := f.emit(opJump, 0, 0, 0)
		f.land(holds)
		f.emit(opMove, to, f.constant(boolean(true)), 0)
		f.land(exit)
	default:
		return false
	}
	return true
}

func (f *function) varargs(e ast.Expr, to, count int) {
	if !f.variadic {
		f.tokens[e.Line()-1].fail("cannot use '...' outside a vararg function")
	}
	f.usesVarargs = true
	f.emit(opVarargs, to, count, 0)
}

func (f *function) concatenation(e ast.Expr, to int) {
	var parts []ast.Expr
	for pair, ok := e.(*ast.StringConcatOpExpr); ok; pair, ok = e.(*ast.StringConcatOpExpr) {
		parts, e = append(parts, pair.Lhs), pair.Rhs
	}
	parts = append(parts, e)
	first := f.free
	for _, part := range parts {
		f.push(part)
	}
	f.describe(f.emit(opConcat, to, first, f.free-1), parts...)
}

// call compiles a call whose results begin in the first free register. It does not allocate registers for them.
func (f *function) call(e *ast.FuncCallExpr, op opcode, results int) {
	at, implicit := f.free, 0
	var callee origin
	if e.Func != nil {
		f.push(e.Func)
		callee = f.originOf(e.Func)
		if index, ok := e.Func.(*ast.AttrGetExpr); ok {
			f.at = max(f.at, index.Key.Line())
		}
	} else {
		object := f.operand(e.Receiver)
		f.at = max(f.at, position(e.Method))
		f.describe(f.emit(opMethod, at, object, f.constant(f.literal(e.Method))), e.Receiver)
		f.free, implicit, callee = at, 1, origin{kind: "method", name: f.name(e.Method)}
		f.take(2)
	}
	opening := f.at
	count := f.pushAll(e.Args)
	if count != multiple {
		count += implicit
	}
	last := f.at
	f.at = opening
	f.remember(f.emit(op, at, count, results), 0, callee)
	f.free, f.at = at, last
}

// itemsAtOnce is how many items of a table constructor are collected in registers before they are stored.
const itemsAtOnce = 50

func (f *function) constructor(e *ast.TableExpr) {
	t := f.take(1)
	create := f.emit(opTable, t, 0, 0)
	stored, waiting, entries := 0, 0, 0
	store := func(count int) {
		f.emit(opItems, t, count, stored)
		stored, waiting, f.free = stored+waiting, 0, t+1
	}
	for i, field := range e.Fields {
		switch {
		case field.Key != nil:
			key := f.operand(field.Key)
			f.emit(opSetIndex, t, key, f.operand(field.Value))
			f.free = t + 1 + waiting
			entries++
		case i == len(e.Fields)-1 && f.pushSeveral(field.Value, multiple):
			store(multiple)
		default:
			f.push(field.Value)
			if waiting++; waiting == itemsAtOnce {
				store(waiting)
			}
		}
	}
	if waiting > 0 {
		store(waiting)
	}
	f.code[create].b, f.code[create].c = int32(stored), int32(entries)
}

// jumpIf compiles a condition, and appends the jumps that are taken if its truth value equals when.
func (f *function) jumpIf(e ast.Expr, when bool, jumps []int) []int {
	if f.descend() {
		f.unwindChain(e)
	}
	free := f.free
	switch e := e.(type) {
	case *ast.UnaryNotOpExpr:
		jumps = f.jumpIf(e.Expr, !when, jumps)
	case *ast.RelationalOpExpr:
		jumps = append(jumps, f.comparison(e, when))
	case *ast.LogicalOpExpr:
		if decisive := e.Operator == "or"; decisive == when {
			jumps = f.jumpIf(e.Rhs, when, f.jumpIf(e.Lhs, when, jumps))
		} else {
			skips := f.jumpIf(e.Lhs, decisive, nil)
			jumps = f.jumpIf(e.Rhs, when, jumps)
			f.land(skips...)
		}
	default:
		jumps = append(jumps, f.test(opTest, when, f.operand(e), 0))
	}
	f.free = free
	f.depth--
	return jumps
}

func (f *function) comparison(e *ast.RelationalOpExpr, when bool) (jump int) {
	left := f.operand(e.Lhs)
	right := f.operand(e.Rhs)
	switch e.Operator {
	case "==":
		return f.test(opEqual, when, left, right)
	case "~=":
		return f.test(opEqual, !when, left, right)
	case "<":
		return f.test(opLess, when, left, right)
	case ">":
		return f.test(opLess, when, right, left)
	case "<=":
		return f.test(opLessEqual, when, left, right)
	}
	return f.test(opLessEqual, when, right, left)
}

func (f *function) test(op opcode, when bool, b, c int) (jump int) {
	jump = f.emit(op, 0, b, c)
	f.code[jump].when = when
	return jump
}

// describe records where the operands of an instruction came from.
func (f *function) describe(at int, operands ...ast.Expr) {
	for i, e := range operands {
		f.remember(at, i, f.originOf(e))
	}
}

func (f *function) remember(at, operand int, o origin) {
	if o.kind != "" {
		o.at, o.operand = int32(at), int32(operand)
		f.origins = append(f.origins, o)
	}
}

func (f *function) originOf(e ast.Expr) origin {
	switch e := e.(type) {
	case *ast.IdentExpr:
		switch name := f.name(e.Value); {
		case f.findLocal(name) >= 0:
			return origin{kind: "local", name: name}
		case f.findUpvalue(name) >= 0:
			return origin{kind: "upvalue", name: name}
		default:
			return origin{kind: "global", name: name}
		}
	case *evaluated:
		return e.origin
	case *ast.AttrGetExpr:
		if key, ok := e.Key.(*ast.StringExpr); ok {
			return origin{kind: "field", name: f.name(key.Value)}
		}
		return origin{kind: "field", name: "?"}
	}
	return origin{}
}
