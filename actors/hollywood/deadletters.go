package hollywood

import (
	"sync/atomic"

	"github.com/anthdm/hollywood/actor"
)

// deadLetters subscribes to Hollywood's event stream and counts the messages that had no receiver.
//
// It is a bare [actor.Processer], because Hollywood logs the start of an ordinary actor to
// [slog.Default]. It is never stopped, and neither is the event stream: an event for a missing
// subscriber or stream is itself a dead letter, which would loop forever. Neither has a goroutine while
// it is idle.
type deadLetters struct {
	pid   *actor.PID
	count atomic.Uint64
}

// deadLettersName is reserved in the registry.
const deadLettersName = "hollywood/dead-letters"

// A barrier is an event that is closed when all earlier events have been handled.
type barrier chan struct{}

func subscribeToDeadLetters(h *actor.Engine) *deadLetters {
	d := &deadLetters{pid: actor.NewPID(h.Address(), deadLettersName)}
	h.Subscribe(h.SpawnProc(d))
	return d
}

// await returns when the event stream has handled all events so far.
func (d *deadLetters) await(h *actor.Engine) {
	done := make(barrier)
	h.BroadcastEvent(done)
	<-done
}

// Send handles an event synchronously, on the event stream's goroutine.
func (d *deadLetters) Send(_ *actor.PID, event any, _ *actor.PID) {
	switch event := event.(type) {
	case actor.DeadLetterEvent:
		d.count.Add(1)
	case barrier:
		close(event)
	}
}

func (d *deadLetters) PID() *actor.PID { return d.pid }

// Without an inbox, the rest of [actor.Processer] has nothing to do.

func (*deadLetters) Start()                  {}
func (*deadLetters) Invoke([]actor.Envelope) {}
func (*deadLetters) Shutdown()               {}
