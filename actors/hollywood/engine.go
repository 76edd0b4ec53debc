// Package hollywood runs actors on the Hollywood engine: in real time, on goroutines and all cores.
// It is the only package that imports that engine, and it replaces the parts that do not fit:
//
//   - Hollywood restarts an actor after a panic, with an empty state. A replica that has voted must
//     never forget that.
//   - Its inbox starts a goroutine for nearly every turn.
//   - Its remoting stalls all connections when one peer is dead.
package hollywood

import (
	"fmt"
	"log/slog"
	"maps"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anthdm/hollywood/actor"

	"github.com/understudy-kv/understudy/actors"
)

// A Transport carries messages to other nodes. Its methods must not block and may be
// called by many actors at once. Messages to nodes it does not know are lost.
type Transport interface {
	// Queue takes a message, which need not leave before the next Flush.
	Queue(from, to actors.Ref, m actors.Message)
	Flush()
}

// Storage gives each actor its view of the node's disk. Completions go to post,
// which may be called from any goroutine and after the actor has ended.
type Storage interface {
	For(owner actors.Ref, post func(actors.Message)) actors.Disk
}

// Config describes a node. Only Node is required.
type Config struct {
	Node actors.NodeID
	// Transport takes messages to other nodes; they are lost while it is nil. See
	// [Engine.SetTransport].
	Transport Transport
	// Storage may be nil on a node whose actors never ask for a disk.
	Storage Storage
	// Log is where actors log to, [slog.Default] if nil.
	Log *slog.Logger
	// Halt is called with the error of an actor that ended this node. It is called from that actor,
	// after all actors have ended, and must not wait for [Engine.Stop]. The default logs the error
	// and ends the process with code 1.
	Halt func(error)
	// Panic is called with a broken invariant, under the same rules. Only the first failure calls
	// Halt or Panic, since others may be its consequences. The default prints the panic and ends the
	// process with code 2.
	Panic func(Panic)
}

// An Engine runs the actors of one node.
type Engine struct {
	config    Config
	hollywood *actor.Engine
	transport atomic.Pointer[Transport] // may bring messages before it is set
	started   time.Time
	mu        sync.Mutex // held to add and remove processes
	processes registry
	scheduler *scheduler
	running   sync.RWMutex // read-held by each process that runs its actor
	silent    atomic.Bool  // stopped or failed: nothing leaves any more
	failed    atomic.Bool  // Halt or Panic has been called
	marks     marks
}

// New returns an engine without actors.
func New(c Config) (*Engine, error) {
	if c.Node == 0 {
		return nil, fmt.Errorf("hollywood: node id 0 is none: give this node an id of its own")
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if c.Halt == nil {
		c.Halt = exitOnHalt(c.Log)
	}
	if c.Panic == nil {
		c.Panic = exitOnPanic
	}
	h, err := actor.NewEngine(actor.NewEngineConfig())
	if err != nil {
		return nil, fmt.Errorf("hollywood: start engine: %w", err)
	}
	e := &Engine{config: c, hollywood: h, started: time.Now()}
	e.scheduler = newScheduler(e.flush)
	e.SetTransport(c.Transport)
	return e, nil
}

// SetTransport sets the transport when it can only be built after the engine,
// because it needs [Engine.Deliver]. It must be called before the first Spawn.
func (e *Engine) SetTransport(t Transport) { e.transport.Store(&t) }

// Spawn starts a under a name that no actor of this node has; otherwise it panics. The message Started
// has no sender.
func (e *Engine) Spawn(name string, a actors.Actor) actors.Ref {
	return e.spawn(name, a, nil)
}

// Send sends m from outside of the engine, without a sender.
func (e *Engine) Send(to actors.Ref, m actors.Message) {
	if to.Node == e.config.Node {
		e.post(to.Name, actor.Envelope{Msg: m})
		return
	}
	e.forward(actors.Ref{}, to, m)
	e.flush()
}

// Deliver hands over a message that arrived from another node. A message that is
// not for this node, or for an actor that does not exist, vanishes.
func (e *Engine) Deliver(from, to actors.Ref, m actors.Message) {
	if to.Node == e.config.Node {
		e.post(to.Name, actor.Envelope{Msg: &inbound{from, m}})
	}
}

// Visit calls post, which hands messages to actors and does not block. Unless another goroutine runs actors
// at the time, the caller then runs them for a moment, so that no other has to be woken. It must hold no
// lock that an actor may need.
func (e *Engine) Visit(post func()) { e.scheduler.visit(post) }

// Marks returns how often actors have reached the branches of the marks by these
// names.
func (e *Engine) Marks() map[string]uint64 { return e.marks.all() }

// Stop ends all actors and returns when none is running any more. What waits in
// mailboxes is lost. It must not be called by an actor.
func (e *Engine) Stop() {
	e.silence()
	e.running.Lock()
	defer e.running.Unlock()
	e.scheduler.close()
}

// silence ends every actor, without waiting for those that are running. From then on no message
// leaves this node, and no actor can be spawned.
func (e *Engine) silence() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.silent.Store(true)
	for _, p := range e.processes.clear() {
		p.end()
	}
}

func (e *Engine) spawn(name string, a actors.Actor, spawner *actor.PID) actors.Ref {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := newProcess(e, name, a)
	if e.silent.Load() {
		return p.self // a node that has ended has no new actors
	}
	if e.processes.find(name) != nil {
		panic(fmt.Sprintf("hollywood: actor %v exists already", p.self))
	}
	// Started comes first: it is in the mailbox before the name is registered.
	p.mailbox.Send(actor.Envelope{Msg: actors.Started{}, Sender: spawner})
	e.processes.add(p)
	e.hollywood.SpawnProc(p)
	return p.self
}

func (e *Engine) stop(r actors.Ref) {
	if r.Node != e.config.Node {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if p := e.processes.find(r.Name); p != nil {
		e.processes.remove(p)
		p.end()
	}
}

func (e *Engine) post(name string, m actor.Envelope) {
	if p := e.processes.find(name); p != nil {
		p.mailbox.Send(m)
	}
}

func (e *Engine) forward(from, to actors.Ref, m actors.Message) {
	if t := *e.transport.Load(); t != nil && to.Node != 0 && !e.silent.Load() {
		t.Queue(from, to, m)
	}
}

func (e *Engine) flush() {
	if t := *e.transport.Load(); t != nil {
		t.Flush()
	}
}

// halt ends the node because of an error such as a failed write.
func (e *Engine) halt(err error) {
	e.silence()
	if e.failed.CompareAndSwap(false, true) {
		e.config.Halt(err)
	}
}

// panicked ends the node because of a broken invariant.
func (e *Engine) panicked(p Panic) {
	e.silence()
	if e.failed.CompareAndSwap(false, true) {
		e.config.Panic(p)
	}
}

func exitOnHalt(log *slog.Logger) func(error) {
	return func(err error) {
		log.Error("this node cannot go on", "error", err)
		os.Exit(1)
	}
}

// A Panic is a broken invariant: which actor found it, and on what.
type Panic struct {
	Actor   actors.Ref
	From    actors.Ref
	Message actors.Message // nil if it happened in Flush
	Value   any
	Stack   []byte
}

// messageChars limits how much of the message a panic prints.
const messageChars = 2048

// String prints the panic over several lines.
func (p Panic) String() string {
	on := "in Flush"
	if p.Message != nil {
		on = fmt.Sprintf("on %.*s from %v", messageChars, fmt.Sprintf("%T %+v", p.Message, p.Message), p.From)
	}
	return fmt.Sprintf("actor %v panicked: %v\n%s\n\n%s", p.Actor, p.Value, on, p.Stack)
}

func exitOnPanic(p Panic) {
	fmt.Fprintln(os.Stderr, p)
	os.Exit(2)
}

// A registry finds the processes of a node by name. Every send looks one up and
// few are ever added, so readers share an immutable map and take no lock; writers
// hold Engine.mu. The zero registry is empty.
//
// The registry of Hollywood does not fit: it reports each message to an unknown actor as an event,
// and ignores a duplicate name.
type registry struct {
	byName atomic.Pointer[map[string]*process]
}

// all returns the processes by name. The map must not be changed.
func (r *registry) all() map[string]*process {
	if m := r.byName.Load(); m != nil {
		return *m
	}
	return nil
}

// find returns nil if there is no process of that name.
func (r *registry) find(name string) *process { return r.all()[name] }

func (r *registry) add(p *process) {
	next := maps.Clone(r.all())
	if next == nil {
		next = make(map[string]*process)
	}
	next[p.self.Name] = p
	r.byName.Store(&next)
}

func (r *registry) remove(p *process) {
	next := maps.Clone(r.all())
	delete(next, p.self.Name)
	r.byName.Store(&next)
}

// clear removes all processes and returns them.
func (r *registry) clear() map[string]*process {
	if m := r.byName.Swap(nil); m != nil {
		return *m
	}
	return nil
}

// marks counts how often branches were reached. There are few names, so actors hardly ever wait for
// one another.
type marks struct {
	counts sync.Map // from names to *atomic.Uint64
}

func (m *marks) add(name string) {
	count, known := m.counts.Load(name)
	if !known {
		count, _ = m.counts.LoadOrStore(name, new(atomic.Uint64))
	}
	count.(*atomic.Uint64).Add(1)
}

func (m *marks) all() map[string]uint64 {
	counts := map[string]uint64{}
	m.counts.Range(func(name, count any) bool {
		counts[name.(string)] = count.(*atomic.Uint64).Load()
		return true
	})
	return counts
}
