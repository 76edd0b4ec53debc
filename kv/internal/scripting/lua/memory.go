package lua

import (
	"cmp"
	"maps"
	"math"
)

// The machine adds every allocation to a counter. In [FirstEdition], a run ends when the counter exceeds
// [MaxMemoryBytes]. In later editions, the machine then measures what the script can still reach, and continues
// counting from that size. Go's collector frees the rest. The measurement uses fixed sizes and no addresses, so all
// replicas measure at the same instruction and get the same result.

// The sizes that are charged for memory. They match a 64-bit processor, and are the same on every processor.
const (
	valueBytes   = 24
	stringBytes  = 16
	tableBytes   = 80
	closureBytes = 48
	upvalueBytes = 48
	builtinBytes = 4 * closureBytes
	// identityBytes is the size of an entry of run.identities.
	identityBytes = 2 * entryBytes
)

// An account tracks the memory of one run.
type account struct {
	// memory is the result of the last measurement, plus all that has been allocated since.
	memory int
	// threshold is the value of memory beyond which the next measurement is due.
	threshold int
	// held is the memory of the reply and of the library functions in progress. It may be reachable only from Go
	// variables, so a measurement cannot find it.
	held int
	// kept is the memory of the functions that [Machine.Register] has collected.
	kept int
	// longestBytes is the length of the longest string from the host: see long.go.
	longestBytes int
	// arrayBytes is the amount that the longest array from the host has added to the limit: see long.go.
	arrayBytes int

	measurements uint32
	blocks       int // the number of blocks created so far
}

// A block identifies the bytes of a string, so that a measurement counts them once however many values share them. It
// holds a serial number and a size. Constants have the zero block, and are not counted.
type block uint64

const (
	blockSizeBits = 27
	// blockSign makes a block a negative number when it is stored in value.n, so that it is no index of an array.
	blockSign = 1 << 63

	_ uint = 1<<blockSizeBits - 1 - (MaxMemoryBytes + stringBytes)
)

func (m *Machine) newBlock(bytes int) block {
	m.blocks++
	return blockSign | block(m.blocks)<<blockSizeBits | block(stringBytes+bytes)
}

func (b block) serial() int { return int((b &^ (blockSign | blockFromHost)) >> blockSizeBits) }
func (b block) bytes() int  { return int(b & (1<<blockSizeBits - 1)) }

// value returns the value of a string that lies in the block.
func (b block) value(s *string) value { return value{s, math.Float64frombits(uint64(b))} }

// block returns the block of a string, or zero for any other value.
func (v value) block() block {
	if v.isNumber() {
		return 0
	}
	return block(math.Float64bits(v.n))
}

// allocate counts memory, and the work of filling it, before it is allocated. It may clear the stack from m.top on.
func (m *Machine) allocate(bytes int) {
	if bytes > m.threshold-m.memory {
		m.reclaim(bytes)
	}
	m.memory += bytes
	if m.depth == 0 || m.frames[m.depth-1].closure == nil {
		m.held += bytes
	}
	m.step(1 + bytes/(bytesPerStep/2))
}

// allocateEach is allocate for a product that may overflow.
func (m *Machine) allocateEach(count, bytes int) {
	m.allocate(int(min(int64(count)*int64(bytes), math.MaxInt32)))
}

// slackPerStep is how many bytes a script may allocate for each step of a measurement before the next one is due.
// Otherwise a script that is close to the limit would spend its budget on measurements.
const slackPerStep = 4

// reclaim measures the memory in use, so that garbage no longer counts. It ends the run if the allocation still does
// not fit.
func (m *Machine) reclaim(bytes int) {
	if m.edition == FirstEdition || bytes > m.maxMemory() {
		m.exhaustMemory(bytes)
	}
	inUse, steps := m.measure()
	needed := inUse + bytes
	if needed > m.maxMemory() {
		m.exhaustMemory(needed)
	}
	m.memory, m.threshold = inUse, max(m.maxMemory(), needed+slackPerStep*steps)
}

// builtInLimit returns the memory limit of the run, unless [Machine.MemoryLimit] is lower.
func (m *Machine) builtInLimit() int { return MaxMemoryBytes + max(m.longestBytes, m.arrayBytes) }

func (m *Machine) maxMemory() int { return min(m.builtInLimit(), cmp.Or(m.MemoryLimit, math.MaxInt)) }

// exhaustMemory ends a run that needs at least the given memory.
func (m *Machine) exhaustMemory(needed int) {
	if m.maxMemory() < m.builtInLimit() {
		m.NeededBytes = max(min(needed, m.builtInLimit()), m.maxMemory()+1)
	}
	if m.edition == FirstEdition {
		m.exhaust(ErrAllocation)
	}
	m.exhaust(ErrMemory)
}

// A measurement adds up the sizes of the objects that a script can reach. It marks each visited object with the
// measurement's serial number.
type measurement struct {
	m      *Machine
	number uint32
	bytes  int
	steps  int

	blocks  []uint64 // a bit for each serial number
	pending []any    // marked tables and functions whose content has not been visited
}

// objectSteps is the cost of visiting a table or a function, which usually misses the processor's caches.
const objectSteps = 4

// measure returns the memory that is in use, and the steps that finding it has cost.
func (m *Machine) measure() (bytes, steps int) {
	m.measurements++
	m.pools = pools{}
	m.clearDeadSlots()
	w := measurement{m: m, number: m.measurements, blocks: make([]uint64, m.blocks/64+1)}
	w.bytes = m.held + m.kept + len(m.stack)*valueBytes
	w.step(len(w.blocks) / 4)
	w.visitAll(m.stack)
	w.visit(m.raised.value)
	for _, t := range [...]*table{m.keys, m.argv} {
		w.visitTable(t)
	}
	for len(w.pending) > 0 {
		last := len(w.pending) - 1
		object := w.pending[last]
		w.pending = w.pending[:last]
		w.visitContent(object)
	}

	// These maps must not keep garbage alive.
	w.step(objectSteps * (len(m.identities) + len(m.appendable)))
	maps.DeleteFunc(m.identities, func(object any, _ int) bool { return !w.reached(object) })
	maps.DeleteFunc(m.appendable, func(b block, _ *appendBuffer) bool { return !w.reachedBlock(b) })
	return w.bytes + len(m.identities)*identityBytes, w.steps
}

// clearDeadSlots removes the values that finished calls, blocks and expressions have left on the stack.
func (m *Machine) clearDeadSlots() {
	clear(m.stack[min(m.top, len(m.stack)):])
	for _, f := range m.frames[:m.depth] {
		if f.closure == nil {
			continue
		}
		if in := &f.closure.code[f.pc-1]; !in.op.setsTop() {
			clear(m.stack[f.base+int(in.live) : f.base+f.closure.registers])
		}
	}
	for _, f := range m.frames[m.depth:] {
		f.closure = nil
	}
}

func (w *measurement) step(n int) {
	w.steps += n
	w.m.step(n)
}

func (w *measurement) visitAll(values []value) {
	for _, v := range values {
		w.visit(v)
	}
}

func (w *measurement) visit(v value) {
	w.step(1)
	switch p := v.p.(type) {
	case *string:
		if b := v.block(); !w.reachedBlock(b) {
			w.blocks[b.serial()/64] |= 1 << (b.serial() % 64)
			w.bytes += b.bytes()
		}
	case *table:
		w.visitTable(p)
	case *closure:
		if w.mark(&p.mark) {
			w.pending = append(w.pending, p)
		}
	case *builtin:
		if p.state != nil && w.mark(&p.state.mark) {
			w.pending = append(w.pending, p)
		}
	}
}

// visitTable skips the libraries, which all machines share.
func (w *measurement) visitTable(t *table) {
	if t != nil && !t.readonly && w.mark(&t.mark) {
		w.pending = append(w.pending, t)
	}
}

// mark marks an object, and reports whether it was not marked before.
func (w *measurement) mark(mark *uint32) bool {
	if *mark == w.number {
		return false
	}
	*mark = w.number
	return true
}

func (w *measurement) visitContent(object any) {
	w.step(objectSteps)
	switch p := object.(type) {
	case *table:
		w.bytes += tableBytes + len(p.array)*valueBytes + int(p.charged)*entryBytes
		if p.indexed {
			w.bytes += len(p.entries) * indexBytes
		}
		w.visitTable(p.meta)
		w.visitAll(p.array)
		for _, e := range p.entries {
			w.visit(e.key)
			w.visit(e.value)
		}
	case *closure:
		w.bytes += closureBytes + 8*len(p.upvalues)
		if c := p.chunk; c.bytes > 0 && w.mark(&c.mark) {
			w.bytes += c.bytes
		}
		for _, u := range p.upvalues {
			w.step(1)
			if w.mark(&u.mark) {
				w.bytes += upvalueBytes
				w.visit(u.closed)
			}
		}
	case *builtin:
		w.bytes += builtinBytes
		w.visitAll(p.state.values)
	}
}

func (w *measurement) reachedBlock(b block) bool {
	return w.blocks[b.serial()/64]&(1<<(b.serial()%64)) != 0
}

// reached reports whether a table or a function is marked or shared.
func (w *measurement) reached(object any) bool {
	switch p := object.(type) {
	case *table:
		return p.readonly || p.mark == w.number
	case *closure:
		return p.mark == w.number
	case *builtin:
		return p.state == nil || p.state.mark == w.number
	}
	return false
}
