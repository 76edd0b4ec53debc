package waitlist

import "github.com/understudy-kv/understudy/raft/message"

// A Machine is the replicated state, as far as waiters are concerned.
type Machine interface {
	// Peek returns the type of a key's value, or zero if there is none, and its number of elements.
	Peek(key string) (kind uint8, elements int)
	// Observe makes the machine call f with each key that may have gained elements. A nil f ends these calls.
	Observe(f func(key string))
	// Served reports whether the result of a waiter's command ends its wait.
	Served(result []byte) bool
}

// An Output is what a [List] asks of its owner, in the order of the fields.
type Output struct {
	Commands []Command
	Replies  []Reply
	// Read asks for a linearizable read. The owner calls [List.Confirm] when the state may be read.
	Read bool
}

// A Command is a request to handle like any other.
type Command struct {
	Request message.Request
	Client  message.ReturnAddress
	// Turn is passed to [List.Answered] with the response. It is nil if the command belongs to no turn.
	Turn *Turn
}

// A Reply is a response for the owner to complete and send.
type Reply struct {
	Client   message.ReturnAddress
	Response message.Response
}

func (wl *List) reply(c message.ReturnAddress, r message.Response) {
	wl.out.Replies = append(wl.out.Replies, Reply{Client: c, Response: r})
}

func (wl *List) propose(q message.Request, c message.ReturnAddress, t *Turn) {
	wl.out.Commands = append(wl.out.Commands, Command{q, c, t})
}

// takeOutput returns what was collected, which the caller owns.
func (wl *List) takeOutput() Output {
	out := wl.out
	wl.out = Output{}
	return out
}
