package foreign

import (
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
)

const (
	// callTimeout is how long a client waits for an answer.
	callTimeout = 1500 * time.Millisecond
	// maxOpenWrites is how many unanswered writes a key may collect before it is replaced. Each of them doubles the
	// search for a linearization.
	maxOpenWrites = 3
)

type (
	begin    struct{}
	timedOut struct{ serial uint64 }
)

// A workload is what all clients of a run share.
type workload struct {
	plan    Plan
	now     func() time.Duration
	history check.History
	keys    []rotatingKey
	reads   int // how many reads were answered
	writes  int // how many writes were answered
	lost    int
	refused int
}

// A rotatingKey is a key that is replaced by a fresh key when it has too many unanswered writes.
type rotatingKey struct{ generation, open int }

// A clientActor is a client that runs one operation after the other until [Plan.Duration]. It uses one server until
// that server refuses a request or does not answer.
type clientActor struct {
	*workload
	number  uint64
	process *check.Process
	server  raft.ID
	serial  uint64
	running bool
	key     int
	op      store.Op
	cancel  func()
}

// Receive implements [actors.Actor].
func (l *clientActor) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case actors.Started:
		l.chooseServer(ctx)
		l.wait(ctx)
	case begin:
		if l.now() < l.plan.Duration {
			l.ask(ctx)
		}
	case response:
		if l.running && m.serial == l.serial {
			l.cancel()
			l.answered(ctx, m.result)
			l.wait(ctx)
		}
	case timedOut:
		if l.running && m.serial == l.serial {
			l.outcomeUnknown()
			l.chooseServer(ctx)
			l.wait(ctx)
		}
	}
}

// chooseServer picks a server.
func (l *clientActor) chooseServer(ctx actors.Context) {
	l.server = raft.ID(1 + ctx.Rand()%uint64(l.plan.Nodes))
}

func (l *clientActor) wait(ctx actors.Context) {
	l.running = false
	ctx.After(time.Duration(ctx.Rand()%uint64(2*l.plan.Think)), begin{})
}

// ask begins an operation. Every other key is a counter.
func (l *clientActor) ask(ctx actors.Context) {
	l.serial++
	l.running = true
	l.key = int(ctx.Rand() % uint64(len(l.keys)))
	l.op = store.Op{Kind: store.Put, Key: l.name(), Value: fmt.Appendf(nil, "%d:%d", l.number, l.serial)}
	switch {
	case float64(ctx.Rand()%1000) < 1000*l.plan.Reads:
		l.op = store.Op{Kind: store.Get, Key: l.name()}
	case l.key%2 == 1:
		l.op = store.Op{Kind: store.Add, Key: l.name(), Delta: 1}
	}
	if ctx.Rand()%8 == 0 {
		l.chooseServer(ctx)
	}
	l.process.Invoke(l.now(), l.op)
	ctx.Send(refOf(l.server), request{command{l.number, l.serial, l.op}})
	l.cancel = ctx.After(callTimeout, timedOut{l.serial})
}

func (l *clientActor) name() []byte {
	return fmt.Appendf(nil, "%d-%d", l.key, l.keys[l.key].generation)
}

func (l *clientActor) answered(ctx actors.Context, r store.Result) {
	switch {
	case r.Code == 0:
		l.refused++
		l.process.Fail()
		l.chooseServer(ctx)
		return
	case l.op.Kind == store.Get:
		l.reads++
	default:
		l.writes++
	}
	l.process.Answer(l.now(), r)
}

// outcomeUnknown stops waiting for the answer. A write may still take effect.
func (l *clientActor) outcomeUnknown() {
	l.lost++
	l.process.OutcomeUnknown()
	k := &l.keys[l.key]
	if l.op.Kind == store.Get || string(l.op.Key) != string(l.name()) {
		return
	}
	if k.open++; k.open == maxOpenWrites {
		*k = rotatingKey{generation: k.generation + 1}
	}
}
