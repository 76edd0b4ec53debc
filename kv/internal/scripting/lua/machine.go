package lua

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/data/longstring"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A Host is the environment of a script. Its methods may panic to end the run. A script cannot catch such a panic,
// which passes through [Machine.Run].
type Host interface {
	// Call runs a command and returns its encoded reply, which may be an error. The arguments are valid only during
	// the call. The reply must stay valid until the next Call.
	Call(args [][]byte, resp3 bool) []byte
	// Permits reports whether the caller of the script may run a command, and whether the command exists.
	Permits(args [][]byte) (permitted, known bool)
	// Charge takes steps from the budget, and reports whether it had that many. A step is one instruction or the
	// equivalent. Charge is called every few hundred steps, before each Call, and at the end of a run.
	Charge(steps int) bool
	// Random returns the seed of math.random. It is called at most once in a run.
	Random() uint64
	// Log receives a message of redis.log, with a level from 0 (debug) to 3 (warning).
	Log(level int, message string)
}

// ErrScript means that the script raised an error. What it wrote before the error stays.
var ErrScript = errors.New("the script raised an error")

// The errors of an exhausted budget. The host undoes the script's writes. Their texts are replies for clients.
var (
	ErrSteps  = errors.New("ERR script exceeded its budget of steps and was undone; split the work into several calls")
	ErrMemory = fmt.Errorf("ERR script exceeded its memory limit of %d MiB and was undone; keep less data at once, "+
		"or split the work into several calls", MaxMemoryBytes>>20)
	// ErrAllocation takes the place of ErrMemory in [FirstEdition].
	ErrAllocation = fmt.Errorf("ERR script allocated more than %d MiB and was undone; split the work into several calls",
		MaxMemoryBytes>>20)
	ErrDepth = errors.New("ERR script caused a stack overflow and was undone; nest fewer calls, tables or pattern items")
)

// A Machine runs one script at a time. It keeps buffers between runs, but nothing that a script can observe. The zero
// value is ready to use.
type Machine struct {
	// MemoryLimit, unless zero, lowers the memory limit of the following runs.
	MemoryLimit int
	// LongStrings, unless nil, keeps the following runs from copying the long strings that they get from their host: see
	// long.go. The replies of commands and of the script may then contain references. Arguments that are long enough for
	// the table stay valid after their [Host.Call].
	LongStrings *longstring.Table

	// NeededBytes is the least memory that the last run needed, if it has failed because of MemoryLimit, and otherwise zero.
	NeededBytes int
	// SavedBytes is how much longer the reply of the last run would be without references.
	SavedBytes int

	run

	// The run has been charged for the length of stack. Values beyond that length are nil.
	stack  []value
	frames []*frame // only frames[:depth] are in use
	// open holds the captured variables that are still on the stack, in the order of the stack.
	open []*upvalue

	pools pools

	commandArgs  [][]byte
	commandBytes []byte
}

// run is the state of one run.
type run struct {
	account
	edition    Edition
	host       Host
	keys, argv *table // nil in a function, which gets them as arguments
	globals    *table // made on first use

	// visibleGlobals is nil except in a function library, whose globals are not constants because its top level sees fewer.
	visibleGlobals *table
	loading        loading

	top       int // the first free slot of the stack
	depth     int
	callbacks int

	steps int // not yet charged to the host

	// While one of these is set, the machine's own panic is unwinding the Go stack. The machine recovers at no other
	// time, so it never intercepts a panic of the host.
	raising   bool
	exhausted error
	raised    raised

	resp3      bool
	json       jsonSettings
	seeded     bool
	random     uint64
	identities map[any]int // what tostring shows instead of addresses
	identified int         // the last number in identities
	appendable map[block]*appendBuffer
}

// A frame is a function in progress.
type frame struct {
	closure *closure // nil for a library function
	at      int      // the slot of the function, where its results go
	base    int      // the slot of register 0
	pc      int      // the next instruction
	want    int      // the number of results, or multiple
	tail    bool     // it has replaced its caller's frame
}

// raised is a Lua error and the place where it was raised.
type raised struct {
	value  value
	source string
	line   int
}

const (
	initialStack = 64
	// A machine keeps buffers up to this many elements for its next run.
	keptElements = 1024

	chargeInterval = 256
	bytesPerStep   = 32
	raiseSteps     = 200
)

// Run executes a script and appends exactly one reply to out. It returns nil if the script returned, even with an error
// reply. Otherwise it returns [ErrScript], [ErrSteps], [ErrMemory], [ErrAllocation] or [ErrDepth].
func (m *Machine) Run(s *Script, host Host, keys, args [][]byte, out *reply.Writer) error {
	return m.answer(s, s.hash, host, out, func() bool {
		m.keys, m.argv = m.stringList(keys), m.stringList(args)
		m.held = 0
		m.push(value{p: m.emptyClosure(s.main)})
		return m.protect(0, 1)
	})
}

// answer is the frame of a run. The body reports whether it has left a result in the first slot of the stack. The name appears in
// the reply to an error.
func (m *Machine) answer(s *Script, name string, host Host, out *reply.Writer, body func() bool) (err error) {
	start := len(out.Buf)
	defer func() {
		if m.exhausted != nil {
			_ = recover()
			err, out.Buf = m.exhausted, out.Buf[:start]
			out.Error(err.Error())
		}
		m.reset()
	}()
	m.begin(s, host)
	if body() {
		m.writeReply(out, m.stack[0], 1)
	} else {
		out.Error(fmt.Sprintf("%s script: %s, on %s:%d.", m.errorText(), name, clipped(m.raised.source), m.raised.line))
		err = ErrScript
	}
	m.settle()
	return err
}

func (m *Machine) begin(s *Script, host Host) {
	m.NeededBytes, m.SavedBytes = 0, 0
	m.edition, m.host, m.json, m.threshold = s.Edition, host, defaultJSON, m.maxMemory()
	m.reserve(initialStack)
}

func (m *Machine) reset() {
	for _, f := range m.frames {
		if f.base == 0 {
			break // this run has not used this frame or any later one
		}
		*f = frame{}
	}
	m.run = run{}
	m.pools.recycle()
	m.stack, m.open, m.commandArgs = emptied(m.stack), emptied(m.open), emptied(m.commandArgs)
	if len(m.frames) > keptElements {
		m.frames = nil
	}
	if cap(m.commandBytes) > 64*keptElements {
		m.commandBytes, m.commandArgs = nil, nil
	}
}

func emptied[T any](s []T) []T {
	if cap(s) > keptElements {
		return nil
	}
	clear(s)
	return s[:0]
}

func (m *Machine) stringList(items [][]byte) *table {
	t := m.newTable(len(items), 0)
	for i, item := range items {
		t.array[i] = m.hostString(item)
	}
	return t
}

// step counts work. A loop whose length depends on the script must call it in each round.
func (m *Machine) step(n int) {
	if m.steps += n; m.steps >= chargeInterval {
		m.settle()
	}
}

// scanned counts the work of copying, comparing or hashing bytes.
func (m *Machine) scanned(bytes int) { m.step(bytes / bytesPerStep) }

func (m *Machine) settle() {
	steps := m.steps
	m.steps = 0
	if !m.host.Charge(steps) {
		m.exhaust(ErrSteps)
	}
}

// recurse checks the depth of a recursive library function.
func (m *Machine) recurse(depth int) {
	if depth > maxRecursion {
		m.exhaust(ErrDepth)
	}
}

// exhaust ends the run because a budget is used up.
func (m *Machine) exhaust(budget error) {
	m.exhausted = budget
	panic(budget)
}

// reserve grows the stack to at least the given number of slots. It may move the stack.
func (m *Machine) reserve(slots int) {
	if slots > len(m.stack) {
		m.growStack(slots)
	}
}

func (m *Machine) growStack(slots int) {
	slots = max(slots, 2*len(m.stack))
	held := m.held
	m.allocateEach(slots-len(m.stack), valueBytes)
	m.held = held
	if slots > cap(m.stack) { // always true if the copy is long enough to cost steps
		m.stack = enlarged(m, m.stack, slots)
	}
	m.stack = m.stack[:slots]
}

func (m *Machine) push(v value) {
	m.reserve(m.top + 1)
	m.stack[m.top] = v
	m.top++
}

// raise raises a Lua error.
func (m *Machine) raise(v value) {
	m.step(raiseSteps)
	m.raised = raised{value: v}
	for i := m.depth - 1; i >= 0; i-- {
		if f := m.frames[i]; f.closure != nil {
			m.raised.source, m.raised.line = f.closure.chunk.name, f.line()
			break
		}
	}
	m.raising = true
	panic(ErrScript)
}

// fail raises a message that begins with the position in the running Lua function, or in the caller of the running
// library function.
func (m *Machine) fail(format string, args ...any) {
	level := 0
	if m.frames[m.depth-1].closure == nil {
		level = 1
	}
	m.raise(m.newString(m.position(level) + fmt.Sprintf(format, args...)))
}

// failHere is like fail, but gives no position while a library function is running.
func (m *Machine) failHere(format string, args ...any) {
	m.raise(m.newString(m.position(0) + fmt.Sprintf(format, args...)))
}

// position returns the source position that prefixes an error message, for the function that is level calls below the
// running function.
func (m *Machine) position(level int) string {
	i := m.depth - 1
	for ; level > 0 && i >= 0 && !m.frames[i].tail; level-- {
		m.step(1)
		i--
	}
	if level > 0 || i < 0 || m.frames[i].closure == nil {
		return ""
	}
	f := m.frames[i]
	return f.closure.chunk.label + ":" + strconv.Itoa(f.line()) + ": "
}

func (f *frame) line() int { return int(f.closure.lines[f.pc-1]) }

// protect is like call, but reports whether the function returned. If it did not, m.raised holds the error.
func (m *Machine) protect(at, want int) (returned bool) {
	depth, callbacks, held := m.depth, m.callbacks, m.held
	defer func() {
		if m.raising {
			_ = recover()
			m.raising = false
			m.closeUpvalues(at)
			m.depth, m.callbacks, m.held, m.top = depth, callbacks, held, at
		}
	}()
	m.call(at, want)
	return true
}

// errorText returns the message of the error that ended a script.
func (m *Machine) errorText() string {
	var text string
	switch v := m.raised.value; p := v.p.(type) {
	case *table:
		var ok bool
		if text, ok = m.toString(m.field(p, "err")); !ok {
			text = "ERR unknown error"
		}
	default:
		text = "ERR " + m.plainString(v)
	}
	return clipped(text)
}

// clipped truncates the text of a status or an error at a zero byte, as Redis does, and at the longest line that
// clients can read.
func clipped(s string) string {
	const maxBytes = 16 << 10 // results in the log depend on it
	return beforeZero(s[:min(len(s), maxBytes)])
}

// beforeZero returns the part of s before its first zero byte, as a C function would see it.
func beforeZero(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return s
}
