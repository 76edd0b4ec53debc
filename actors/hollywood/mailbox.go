package hollywood

import (
	"sync"

	"github.com/anthdm/hollywood/actor"
)

// A mailbox is an [actor.Inboxer] that delivers all its queued messages in one batch when its scheduler gives it a
// turn. It replaces Hollywood's inbox, which starts a new goroutine whenever a message arrives in an empty inbox, so
// that nearly every turn has to grow a fresh stack. That inbox also allocates a slice for each batch.
type mailbox struct {
	scheduler *scheduler
	next      *mailbox // next in the scheduler's ready list; guarded by the scheduler's mutex
	to        actor.Processer

	mu       sync.Mutex
	waiting  []actor.Envelope
	reusable []actor.Envelope // an earlier batch's slice, for reuse
	state    mailboxState
}

var _ actor.Inboxer = (*mailbox)(nil)

type mailboxState byte

const (
	notStarted mailboxState = iota // Start has not been called
	idle                           // empty and not scheduled
	running                        // in a turn, or scheduled for one
	stopped                        // its final turn, which only shuts the process down, is scheduled or done
)

// keepSlots is the largest slice capacity that a mailbox keeps for reuse. The mailbox itself is unbounded, because
// senders limit what they have in flight.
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

// Start starts delivering messages to p, including those that are already queued.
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

// turn delivers all queued messages. If more arrive meanwhile, the mailbox is scheduled again, after the other ready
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
