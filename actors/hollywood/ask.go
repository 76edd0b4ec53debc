package hollywood

import (
	"sync"
	"sync/atomic"

	"github.com/understudy-kv/understudy/actors"
)

// Asker returns a function that has the actor of that name answer a question in the caller's goroutine: see
// [actors.Answerer]. The function reports false if the actor declines, is in a turn or does not exist. It follows the
// name to later actors, and any goroutine that is not running an actor may call it.
func (e *Engine) Asker(name string) func(question actors.Message) (answered bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	a := e.answererOf(name)
	return func(question actors.Message) bool { return a.ask(question, false) }
}

// WaitingAsker is [Engine.Asker], but its function waits for the end of a turn, as a message would have to.
func (e *Engine) WaitingAsker(name string) func(question actors.Message) (answered bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	a := e.answererOf(name)
	return func(question actors.Message) bool { return a.ask(question, true) }
}

// An answerer leads to the process that has a name at present, so that a question needs no lookup.
type answerer struct{ process atomic.Pointer[process] }

// answererOf is called with the engine's mutex held.
func (e *Engine) answererOf(name string) *answerer {
	a := e.answerers[name]
	if a == nil {
		a = new(answerer)
		e.answerers[name] = a
	}
	return a
}

func (a *answerer) ask(question actors.Message, wait bool) (answered bool) {
	p := a.process.Load()
	if p == nil || !p.turns.beginAnswer(wait) {
		return false
	}
	defer p.turns.endAnswer()
	if !p.started || p.ended.Load() {
		return false
	}
	defer p.recoverPanic() // before the lock is released: no further question may see the broken state
	p.on = question
	answered = p.answerer.Answer(&p.context, question)
	p.on = nil
	return answered
}

// A turnLock keeps the answers of an actor apart from its turns and from each other. Answers are short, so they
// wait for each other. A turn may take milliseconds, so a question that finds one under way is declined, or
// waits at the gate.
type turnLock struct {
	mu     sync.Mutex
	gate   sync.RWMutex // locked while inTurn is set
	inTurn atomic.Bool  // set before the lock is taken, so that a stream of questions cannot delay the turn
}

func (l *turnLock) beginTurn() {
	l.gate.Lock()
	l.inTurn.Store(true)
	l.mu.Lock()
}

func (l *turnLock) endTurn() {
	l.inTurn.Store(false)
	l.mu.Unlock()
	l.gate.Unlock()
}

// beginAnswer waits for a turn only on request, or if that begins at the same moment.
func (l *turnLock) beginAnswer(wait bool) bool {
	if l.inTurn.Load() {
		if !wait {
			return false
		}
		l.gate.RLock()
		defer l.gate.RUnlock()
	}
	l.mu.Lock()
	return true
}

func (l *turnLock) endAnswer() { l.mu.Unlock() }
