package lua

const callSteps = 4

// call calls the value in a slot with the values above it as arguments. The results replace the function and its
// arguments.
func (m *Machine) call(at, want int) {
	if m.callbacks++; m.callbacks > maxCallbacks {
		m.exhaust(ErrDepth)
	}
	if m.enter(at, want) {
		m.execute()
	}
	m.callbacks--
}

// apply calls a function and returns its first result.
func (m *Machine) apply(function value, args ...value) value {
	at := m.top
	m.push(function)
	for _, arg := range args {
		m.push(arg)
	}
	m.call(at, 1)
	m.top = at
	return m.stack[at]
}

// enter begins a call. It completes the call of a library function. For a Lua function it pushes a frame and
// reports true.
func (m *Machine) enter(at, want int) bool {
	m.step(callSteps)
	switch f := m.stack[at].p.(type) {
	case *closure:
		m.enterClosure(f, at, want)
		return true
	case *builtin:
		m.pushFrame(nil, at, at+1, want)
		first, held := m.top, m.held
		f.run(call{m, at + 1, first - at - 1})
		m.held = held
		m.leave(first, m.top-first)
		return false
	}
	m.insertCallHandler(at)
	return m.enter(at, want)
}

// insertCallHandler turns the call of a table into a call of its __call metamethod.
func (m *Machine) insertCallHandler(at int) {
	handler := m.metamethod(m.stack[at], "__call")
	if handler.typeName() != "function" {
		operand := 0
		if f := m.frames[m.depth-1]; f.closure != nil && f.closure.code[f.pc-1].op < opCall {
			operand = unnamed // the value is a metamethod or an iterator
		}
		m.failType("call", m.stack[at], operand)
	}
	m.push(value{})
	m.step(m.top - at)
	copy(m.stack[at+1:m.top], m.stack[at:])
	m.stack[at] = handler
}

// enterClosure lays out a frame. The extra arguments of a variadic function stay below its registers.
func (m *Machine) enterClosure(f *closure, at, want int) {
	base, given := at+1, m.top-at-1
	if f.variadic {
		base += max(given, f.parameters)
	}
	m.reserve(base + f.registers)
	if given < f.parameters {
		m.steps += (f.parameters - given) / 4
		clear(m.stack[at+1+given : at+1+f.parameters])
	}
	if f.variadic {
		copy(m.stack[base:], m.stack[at+1:at+1+f.parameters])
		if f.registers > f.parameters {
			m.stack[base+f.parameters] = value{}
		}
	}
	if f.argTable {
		extra := m.stack[at+1+f.parameters : base]
		held := m.held
		m.top = base + f.parameters
		t := m.newTable(len(extra), 1)
		m.held = held
		copy(t.array, extra)
		m.set(t, constant("n"), integer(len(extra)))
		m.stack[base+f.parameters] = value{p: t}
	}
	m.pushFrame(f, at, base, want)
}

func (m *Machine) pushFrame(c *closure, at, base, want int) {
	if m.depth == len(m.frames) {
		if m.depth == maxCalls {
			m.exhaust(ErrDepth)
		}
		m.frames = append(m.frames, new(frame))
	}
	f := m.frames[m.depth]
	f.closure, f.at, f.base, f.pc, f.want, f.tail = c, at, base, 0, want, false
	m.depth++
}

// leave pops a frame and delivers its results.
func (m *Machine) leave(first, count int) {
	m.depth--
	f := m.frames[m.depth]
	want := f.want
	if want == multiple {
		want = count
	}
	m.top = f.at + want
	if want == 0 {
		return
	}
	if want == 1 && count > 0 {
		m.stack[f.at] = m.stack[first]
		return
	}
	m.steps += want / 2
	m.reserve(m.top)
	clear(m.stack[f.at+copy(m.stack[f.at:m.top], m.stack[first:first+count]) : m.top])
}

func operand(registers, constants []value, i int32) *value {
	if i >= 0 {
		return &registers[i]
	}
	return &constants[^i]
}

// execute runs the Lua function on top until it returns. Calls among Lua functions do not recurse in Go.
//
// The inner loop handles the instructions that cannot move the stack, and leaves the others to [Machine.perform]. Steps
// are charged only at jumps and calls, because the script's length bounds the work between them.
func (m *Machine) execute() {
	outside := m.depth - 1
	for m.depth > outside {
		f := m.frames[m.depth-1]
		code, k, r, pc := f.closure.code, f.closure.constants, m.stack[f.base:], f.pc
		var in *instruction
	simple:
		for {
			in = &code[pc]
			pc++
			m.steps++
			var holds bool
			switch in.op {
			case opMove:
				r[in.a] = *operand(r, k, in.b)
				continue
			case opUpvalue:
				r[in.a] = *m.variable(f.closure.upvalues[in.b])
				continue
			case opSetUpvalue:
				*m.variable(f.closure.upvalues[in.a]) = *operand(r, k, in.b)
				continue
			case opGlobal:
				f.pc, m.top = pc, f.base+f.closure.registers
				m.step(1)
				r[in.a] = m.global(*k[^in.b].p.(*string))
				continue
			case opNot:
				r[in.a] = boolean(!operand(r, k, in.b).isTrue())
				continue
			case opIndex:
				t, ok := operand(r, k, in.b).p.(*table)
				if !ok || t.meta != nil {
					break simple
				}
				key := operand(r, k, in.c)
				if slot := t.arraySlot(*key); slot != nil {
					r[in.a] = *slot
				} else {
					r[in.a] = m.getEntry(t, *key)
				}
				continue
			case opSetIndex:
				t, ok := operand(r, k, in.a).p.(*table)
				if !ok || t.meta != nil {
					break simple
				}
				f.pc, m.top = pc, f.base+f.closure.registers
				m.set(t, *operand(r, k, in.b), *operand(r, k, in.c))
				continue
			case opAdd, opSubtract, opMultiply, opDivide, opModulo:
				x, y := operand(r, k, in.b), operand(r, k, in.c)
				if !x.isNumber() || !y.isNumber() {
					break simple
				}
				r[in.a] = number(calculate(in.op, x.n, y.n))
				continue
			case opJump:
				holds = in.when
			case opTest:
				holds = operand(r, k, in.b).isTrue()
			case opEqual:
				x, y := operand(r, k, in.b), operand(r, k, in.c)
				if t, ok := x.p.(*table); ok && t.meta != nil {
					break simple
				}
				holds = m.rawEqual(*x, *y)
			case opLess, opLessEqual:
				x, y := operand(r, k, in.b), operand(r, k, in.c)
				if !x.isNumber() || !y.isNumber() {
					break simple
				}
				holds = x.n < y.n || (in.op == opLessEqual && x.n == y.n)
			case opOtherFunction:
				if m.loading.wanted != "" && m.loading.wanted != *k[^in.b].p.(*string) {
					pc = int(in.a)
				}
				continue
			case opForNext:
				state := r[in.b : in.b+4]
				i, limit, step := state[0].n+state[2].n, state[1].n, state[2].n
				if (step > 0 && i <= limit) || (!(step > 0) && i >= limit) {
					state[0].n, state[3], holds = i, number(i), in.when
				} else {
					continue
				}
			default:
				break simple
			}
			if holds == in.when {
				pc = int(in.a)
				m.step(0)
			}
		}
		f.pc = pc
		if in.op == opCall && in.b != multiple {
			at := f.base + int(in.a)
			m.top = at + 1 + int(in.b)
			m.enter(at, int(in.c))
		} else {
			m.perform(f, in)
		}
	}
}

// perform runs an instruction that may call a function, raise an error or move the stack.
func (m *Machine) perform(f *frame, in *instruction) {
	p, r := f.closure, m.stack[f.base:]
	k, a := p.constants, f.base+int(in.a)
	// After an instruction that produced multiple values, m.top is their end.
	switch in.op {
	case opCall, opTailCall:
		if in.b != multiple {
			m.top = a + 1 + int(in.b)
		}
		if callee, ok := r[in.a].p.(*closure); ok && in.op == opTailCall {
			m.tailCall(f, callee, a)
		} else {
			m.enter(a, int(in.c))
		}
		return
	case opReturn:
		m.closeUpvalues(f.base)
		m.leave(a, m.count(in.b, a))
		return
	case opItems:
		t, count := r[in.a].p.(*table), m.count(in.b, a+1)
		m.top = a + 1 + count
		if size := int(in.c) + count; size > len(t.array) {
			m.growArray(t, size)
		}
		copy(t.array[in.c:], m.stack[a+1:a+1+count])
		return
	case opVarargs:
		m.varargs(f, a, int(in.b))
		return
	}

	m.top = f.base + p.registers
	m.step(1)
	var result value
	switch in.op {
	case opNil:
		m.steps += int(in.b) / 4
		clear(r[in.a : in.a+in.b])
		return
	case opClose:
		m.closeUpvalues(a)
		return
	case opSetGlobal:
		m.fail(readonlyMessage)
	case opSetIndex:
		m.setIndex(*operand(r, k, in.a), *operand(r, k, in.b), *operand(r, k, in.c))
		return
	case opEqual, opLess, opLessEqual:
		if m.compare(in.op, *operand(r, k, in.b), *operand(r, k, in.c)) == in.when {
			f.pc = int(in.a)
		}
		return
	case opForStart:
		m.startCounting(r[in.b : in.b+3])
		f.pc = int(in.a)
		return
	case opIterate:
		at := f.base + int(in.b) + 3
		copy(m.stack[at:at+3], r[in.b:])
		m.top = at + 3
		m.call(at, int(in.c))
		if !m.stack[at].isNil() {
			m.stack[at-1], f.pc = m.stack[at], int(in.a)
		}
		return
	case opIndex:
		result = m.index(*operand(r, k, in.b), *operand(r, k, in.c))
	case opMethod:
		object := *operand(r, k, in.b)
		result = m.index(object, k[^in.c])
		m.stack[a+1] = object
	case opTable:
		result = value{p: m.newTable(int(in.b), int(in.c))}
	case opClosure:
		result = value{p: m.newClosure(f, p.functions[in.b])}
	case opNegate:
		result = m.arithmetic(in.op, *operand(r, k, in.b), *operand(r, k, in.b))
	case opLength:
		result = m.lengthOf(*operand(r, k, in.b))
	case opConcat:
		result = m.concat(f.base+int(in.b), f.base+int(in.c))
	default:
		result = m.arithmetic(in.op, *operand(r, k, in.b), *operand(r, k, in.c))
	}
	m.stack[a] = result
}

// count returns n, or the number of values from the slot first to the top of the stack if n is multiple.
func (m *Machine) count(n int32, first int) int {
	if n == multiple {
		return m.top - first
	}
	return int(n)
}

func (m *Machine) tailCall(f *frame, callee *closure, at int) {
	m.step(callSteps + (m.top-at)/2)
	m.closeUpvalues(f.base)
	m.top = f.at + copy(m.stack[f.at:], m.stack[at:m.top])
	m.depth--
	m.enterClosure(callee, f.at, f.want)
	f.tail = true
}

func (m *Machine) varargs(f *frame, to, count int) {
	first := f.at + 1 + f.closure.parameters
	if count == multiple {
		count = f.base - first
	}
	m.top = to + count
	m.step(count / 2)
	m.reserve(m.top)
	clear(m.stack[to+copy(m.stack[to:m.top], m.stack[first:f.base]) : m.top])
}

func (m *Machine) startCounting(state []value) {
	for i, what := range [...]string{"initial value", "limit", "step"} {
		n, ok := m.toNumber(state[i])
		if !ok {
			m.fail("'for' %s must be a number", what)
		}
		state[i] = number(n)
	}
	state[0].n -= state[2].n
}

func (m *Machine) newClosure(f *frame, p *prototype) *closure {
	m.allocate(closureBytes + 8*len(p.captures))
	c := m.emptyClosure(p)
	for i, from := range p.captures {
		if from.register {
			c.upvalues[i] = m.capture(f.base + from.index)
		} else {
			c.upvalues[i] = f.closure.upvalues[from.index]
		}
	}
	return c
}

// capture returns the upvalue of a slot of the running function, which all closures share.
func (m *Machine) capture(slot int) *upvalue {
	open, i := m.open, len(m.open)
	for i > 0 && open[i-1].slot >= slot {
		i--
	}
	m.steps += len(open) - i
	if i < len(open) && open[i].slot == slot {
		return open[i]
	}
	m.allocate(upvalueBytes)
	u := m.openUpvalue(slot)
	m.open = append(m.open, u)
	for j := len(m.open) - 1; j > i; j-- {
		m.open[j], m.open[j-1] = m.open[j-1], u
	}
	return u
}

func (m *Machine) variable(u *upvalue) *value {
	if u.slot >= 0 {
		return &m.stack[u.slot]
	}
	return &u.closed
}

// closeUpvalues moves the captured variables at and above a slot off the stack.
func (m *Machine) closeUpvalues(first int) {
	for last := len(m.open) - 1; last >= 0 && m.open[last].slot >= first; last-- {
		u := m.open[last]
		u.closed, u.slot = m.stack[u.slot], -1
		m.open[last], m.open = nil, m.open[:last]
	}
}
