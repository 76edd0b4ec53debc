package hollywood

import (
	"sync"
	"sync/atomic"

	"github.com/understudy-kv/understudy/actors"
)

// Asker returns a function that calls the named actor's Answer method on the caller's goroutine: see [actors.Answerer].
// The function returns false if the actor declines, is in a turn or does not exist. It always addresses the actor that
// currently has the name. Any goroutine that is not running an actor may call it.
func (e *Engine) Asker(name string) func(question actors.Message) (answered bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	a := e.answererOf(name)
	return func(question actors.Message) bool { return a.ask(question, false) }
}

// WaitingAsker is like [Engine.Asker], but its function waits for the actor's current turn to end.
func (e *Engine) WaitingAsker(name string) func(question actors.Message) (answered bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	a := e.answererOf(name)
	return func(question actors.Message) bool { return a.ask(question, true) }
}

// An answerer points to the process that currently has a given name, so that a question needs no registry lookup.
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
	defer p.recoverPanic() // runs before the unlock, so that no later question sees the broken state
	p.on = question
	answered = p.answerer.Answer(&p.context, question)
	p.on = nil
	return answered
}

// A turnLock makes an actor's turns and answers mutually exclusive. Answers are short, so they wait for each other. A
// turn may take milliseconds, so a question that arrives during one is either declined or waits on gate.
type turnLock struct {
	mu     sync.Mutex
	gate   sync.RWMutex // locked while inTurn is set
	inTurn atomic.Bool  // set before mu is locked, so that a stream of questions cannot starve the turn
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

// beginAnswer locks l for an answer, and reports whether it did. It waits for a turn only if wait is true, or if the
// turn starts at the same moment.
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
