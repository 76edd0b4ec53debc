package hollywood

import (
	"sync"

	"github.com/anthdm/hollywood/actor"
)

// A mailbox is an [actor.Inboxer] that hands over all its messages at once, when its scheduler says so.
// The inbox of Hollywood starts a new goroutine whenever a message arrives in an empty inbox, so nearly
// every turn of an actor has to grow a small stack first. It also allocates a slice for each batch.
type mailbox struct {
	scheduler *scheduler
	next      *mailbox // that is ready; guarded by the scheduler
	to        actor.Processer

	mu       sync.Mutex
	waiting  []actor.Envelope
	reusable []actor.Envelope // the memory of a batch that was handed over before
	state    mailboxState
}

var _ actor.Inboxer = (*mailbox)(nil)

type mailboxState byte

const (
	notStarted mailboxState = iota // not started
	idle                           // empty
	running                        // it has a turn, or will
	stopped                        // its last turn, which only shuts the process down, is coming or past
)

// keepSlots is how many messages an empty mailbox keeps room for. Its length has no limit here:
// senders limit what is in flight.
const keepSlots = 1 << 11

func newMailbox(s *scheduler) *mailbox { return &mailbox{scheduler: s} }

// Send puts a message into the mailbox. It may be called by any goroutine.
func (b *mailbox) Send(e actor.Envelope) {
	b.mu.Lock()
	if b.state == stopped {
		b.mu.Unlock()
		return
	}
	b.waiting = append(b.waiting, e)
	wake := b.state == idle
	if wake {
		b.state = running
	}
	b.mu.Unlock()
	if wake {
		b.scheduler.add(b)
	}
}

// Start lets p receive what is sent, and what waits already.
func (b *mailbox) Start(p actor.Processer) {
	b.mu.Lock()
	begin := b.state == notStarted
	if begin {
		b.to, b.state = p, running
	}
	b.mu.Unlock()
	if begin {
		b.scheduler.add(b)
	}
}

// Stop drops the waiting messages and all later messages. It does not wait for a batch that is being
// received: the process is shut down in a last turn, after that batch.
func (b *mailbox) Stop() error {
	b.mu.Lock()
	wake := b.state == idle
	b.waiting, b.state = nil, stopped
	b.mu.Unlock()
	if wake {
		b.scheduler.add(b)
	}
	return nil
}

// turn hands over all messages that wait. Those that come meanwhile get another turn, behind the other
// actors.
func (b *mailbox) turn() {
	b.mu.Lock()
	batch, last := b.waiting, b.state == stopped
	b.waiting, b.reusable = b.reusable, nil
	b.mu.Unlock()
	if last {
		b.to.Shutdown()
		return
	}
	b.to.Invoke(batch)
	clear(batch) // lets the garbage collector free the messages
	b.mu.Lock()
	if cap(batch) <= keepSlots {
		b.reusable = batch[:0]
	}
	again := len(b.waiting) > 0 || b.state == stopped
	if !again {
		b.state = idle
	}
	b.mu.Unlock()
	if again {
		b.scheduler.add(b)
	}
}
