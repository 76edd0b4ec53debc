package waitlist

import "github.com/understudy-kv/understudy/raft/message"

// A Machine is the part of the replicated state machine that a [List] needs.
type Machine interface {
	// Peek returns the type of a key's value, or zero if there is none, and its number of elements.
	Peek(key string) (kind uint8, elements int)
	// Observe makes the machine call f with each key that may have gained elements or was removed. A nil f stops these calls.
	Observe(f func(key string))
	// Served reports whether the result of a waiter's command ends its wait.
	Served(result []byte) bool
}

// An Output lists what the owner of a [List] must do, in the order of the fields.
type Output struct {
	Commands []Command
	Replies  []Reply
	// Read asks for a linearizable read. The owner calls [List.Confirm] when the state may be read.
	Read bool
}

// A Command is a waiter's request, which the owner handles like any other command.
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

// takeOutput returns the collected output and resets it. The caller owns the result.
func (wl *List) takeOutput() Output {
	out := wl.out
	wl.out = Output{}
	return out
}
