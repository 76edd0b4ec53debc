package resp

import (
	"sync/atomic"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A command is checked against its user's rules when it is read, in [conn.check]. Commands that outlast that moment are
// checked again when the rules change: queued commands at EXEC, and blocked commands, subscriptions and monitors at once.

// An access holds the user that a connection is logged in as. Unless noted otherwise, the fields belong to its reader.
type access struct {
	// users is the set in which user was looked up. It is nil until the node's users are admitted.
	users *userSet
	user  *user

	shared   atomic.Pointer[user] // user, for other goroutines
	loggedIn atomic.Bool          // it has named a user with AUTH or HELLO
	changing atomic.Bool          // the connection is changing users, and closes itself if it deletes its own
}

const (
	usersUnconfirmed = "LOADING this node is waiting for the directory group to confirm that its users are current"
	userRevoked      = "NOPERM closing the connection because its user was deleted or has lost a permission"
	rulesChanged     = "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
		"This command is no longer allowed for the following reason: "
)

// become makes u, who is in set, the connection's user.
func (c *conn) become(set *userSet, u *user) {
	a := &c.access
	a.users, a.user = set, u
	a.shared.Store(u)
}

// userName returns the name of the connection's user. Any goroutine may call it.
func (c *conn) userName() string {
	if u := c.access.shared.Load(); u != nil {
		return u.stored.Name
	}
	return acl.DefaultName
}

// refreshUser moves the connection to the current users. It returns an error if no command may run.
func (c *conn) refreshUser() (problem string) {
	a := &c.access
	if a.users == c.server.users.current.Load() {
		return ""
	}
	set := c.server.users.await(c.queue.abandoned, func(s *userSet) bool { return s.admission != directory.Pending })
	switch {
	case set.admission != directory.Admitted:
		return usersUnconfirmed
	case a.user == nil:
		c.become(set, set.defaultUser())
		if !c.server.needsLogin(set) {
			c.finishLogin()
		}
	case c.isRevoked(set):
		c.closing = true
		return userRevoked
	default:
		c.become(set, set.successor(a.user))
	}
	return ""
}

// isRevoked reports whether the connection must close, because its user was deleted or may no longer do what the
// connection is waiting for. Any goroutine may call it.
func (c *conn) isRevoked(set *userSet) bool {
	old := c.access.shared.Load()
	if old == nil || c.isGuest() {
		return false
	}
	now := set.successor(old)
	if now == nil || now == old || now.unrestricted {
		return now == nil
	}
	b := c.blocked.Load()
	blockingDenied := b != nil && now.check(b.command, b.args).Reason != 0
	monitorDenied := c.monitoring.Load() && now.check(byName["monitor"], [][]byte{[]byte("monitor")}).Reason != 0
	return blockingDenied || monitorDenied || !c.subscriptions.permittedBy(now.Rules)
}

// permittedBy reports whether rules permit all subscriptions. Any goroutine may call it.
func (s *subscriptions) permittedBy(rules acl.Rules) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for kind, names := range s.names {
		for name := range names {
			if !rules.AllowsSubscription(name, pubsub.Kind(kind) == pubsub.Pattern) {
				return false
			}
		}
	}
	return true
}

// closeRevoked closes the connections that the current users do not permit. A connection that starts to wait at the
// same moment notices the new users itself, in [conn.execute].
func (s *Server) closeRevoked() {
	for _, c := range s.findClients(func(c *conn) bool { return !c.access.changing.Load() }) {
		if c.isRevoked(s.users.current.Load()) {
			s.unblock(c.parkedCall(), asClosed)
			c.abort()
		}
	}
}

// check returns why u may not run a command, or the zero value if u may. Anyone may log in and out.
func (u *user) check(spec *command, args [][]byte) acl.Denial {
	switch {
	case u.unrestricted || spec.Is(noauth):
		return acl.Denial{}
	case spec.subs != nil && len(args) > 1:
		return u.Rules.Check(&redis.Command{Name: spec.Name + "|help", Group: spec.Group, Categories: spec.Categories}, args)
	}
	return u.Rules.Check(&spec.Command, args)
}

// reauthorize replaces the queued commands that the user may no longer run with errors. The other commands still
// run, as in Redis, and scripts get the current rules.
func (c *conn) reauthorize(t *transaction) {
	for i, part := range t.commands {
		if part.request != nil {
			c.attachRules(part.request)
		}
		denial := c.access.user.check(part.spec, part.args)
		if denial.Reason == 0 {
			continue
		}
		c.logDenial(denial, inMulti)
		if part.spec.Name == "select" { // the commands after it are already bound to that database
			t.abort(rulesChanged + "no permission to select the database")
			return
		}
		refused := newRequest(c, refusedCommand, nil)
		refused.fail(rulesChanged + [...]string{
			acl.Command: "no permission to execute the command or subcommand",
			acl.Key:     "no permission to touch the specified keys",
			acl.Channel: "no permission to access one of the channels used as arguments",
		}[denial.Reason])
		t.commands[i] = newQueuedCommand(refused, nil)
		part.release()
	}
}

// refusedCommand replaces, in a transaction, a command whose reply is already an error. It is a read without
// operations.
var refusedCommand = &command{Command: redis.Command{Flags: redis.ReadOnly}}

// attachRules makes a script carry the current rules of the connection's user. It ignores other requests, and the script
// of RANDOMKEY, whose user need not be allowed to scan.
func (c *conn) attachRules(r *request) {
	if ops := r.call.Ops; len(ops) == 1 && ops[0].IsScript() && ops[0].Script != randomKeyScript {
		r.caller, ops[0].Rules = c.access.user, c.access.user.scriptRules
	}
}

// renderScript writes the reply of a script, shows its calls to monitors, and logs the first call that was denied.
func renderScript(w *reply.Writer, r *request) {
	if reason, object, denied := r.result().DeniedCall(); denied {
		r.conn.logEvent(denialEvent{reason, inScript, object, r.caller.stored.Name})
	}
	r.conn.server.monitors.showCalls(r.result())
	renderData(w, r)
}
