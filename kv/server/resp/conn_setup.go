package resp

import (
	"context"
	"strings"

	"github.com/understudy-kv/understudy/kv/directory"
)

// Libraries send some commands once per connection, such as AUTH, SELECT, CLIENT TRACKING and SUBSCRIBE. Redis accepts
// them whatever its state, so libraries do not repeat them after an error. They do repeat them on a new connection. If
// the state of the cluster keeps such a command from running, it therefore waits for a while, and then its connection
// is closed without a reply.

// hangUp is not an error reply. It is the problem of a command that closes its connection instead.
const hangUp = "hang up"

// refuse answers a command with an error, or closes its connection if the problem is hangUp.
func (r *request) refuse(problem string) {
	switch problem {
	case hangUp:
		r.closeAfter = true
	case usersUnconfirmed:
		r.lookForMore()
		r.failLoading(problem)
	default:
		r.fail(problem)
	}
}

// failLoading answers with a LOADING error. Libraries would then resend a whole pipeline, although its later commands may
// run, so the code becomes ERR if more commands follow.
func (r *request) failLoading(problem string) {
	if !r.isLast {
		problem = "ERR " + strings.TrimPrefix(problem, "LOADING ") + "; nothing happened, so it may be tried again"
	}
	r.fail(problem)
}

// awaitUsers is called for a command that arrives while the node's users are unconfirmed. It returns the command's
// problem.
func (c *conn) awaitUsers(spec *command) (problem string) {
	if spec == nil || !spec.Is(loading) {
		return usersUnconfirmed
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.server.config.levelTimeout)
	defer cancel()
	go func() {
		select {
		case <-c.queue.abandoned:
			cancel()
		case <-ctx.Done():
		}
	}()
	c.server.users.await(ctx.Done(), func(s *userSet) bool { return s.admission == directory.Admitted })
	if problem = c.refreshUser(); problem == usersUnconfirmed {
		return hangUp
	}
	return problem
}
