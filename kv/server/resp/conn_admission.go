package resp

import (
	"cmp"

	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/ring"
)

// Every command passes [conn.check] before it runs, on whichever route. The normal route gets there through
// [conn.validate], and the fast paths through [conn.admit]. The two differ only in what they do with a refusal:
// validate explains it to the client, and admit leaves the command to the normal route.

// check returns the error if the connection may not run a command now. The denial is set if the user's rules are the
// reason. It has no side effects, and expects the connection's user to be current.
func (c *conn) check(spec *command, args [][]byte) (problem string, denial acl.Denial) {
	isOpen := c.port == sentinelPort && c.isOpenToGuest(spec)
	switch {
	case c.unauthenticated && !isOpen && (spec == nil || !spec.Is(noauth)):
		return noLogin, denial
	case c.parser.TooLarge != "":
		return c.parser.TooLarge, denial
	case c.parser.OverBudget:
		return c.overBudgetError(), denial
	case c.parser.NoMemory:
		return noMemory, denial
	case spec == nil || !c.offers(spec):
		return c.unknownCommand(args), denial
	case !spec.Accepts(len(args)):
		return spec.arityError(), denial
	}
	if problem = cmp.Or(c.checkPort(spec, args), spec.unknownSubcommandError(args)); problem != "" {
		return problem, denial
	}
	if isOpen {
		return c.checkMode(spec), denial
	}
	if denial = c.access.user.check(spec, args); denial.Reason != 0 {
		return denial.Reply(), denial
	}
	return c.checkMode(spec), denial
}

// overBudgetError returns the error for a command that the parser has dropped because it can never fit.
func (c *conn) overBudgetError() string {
	if c.tx != nil {
		return "ERR " + c.server.exceedsBudget("transaction", c.tx.offeredBytes+c.parser.AnnouncedBytes())
	}
	return "ERR " + c.server.exceedsBudget("command", c.parser.AnnouncedBytes())
}

// checkAndLog is [conn.check] for a command whose error is sent to the client. It records a denial in the ACL log.
func (c *conn) checkAndLog(spec *command, args [][]byte) string {
	problem, denial := c.check(spec, args)
	switch {
	case denial.Reason == 0:
	case c.tx != nil && spec.Name != "exec":
		c.logDenial(denial, inMulti)
	default:
		c.logDenial(denial, atTopLevel)
	}
	return problem
}

// validate returns the error that keeps a request from running, if there is one, and finds the slot of its keys. It waits
// for the node's users if they are not known yet.
func (c *conn) validate(r *request) string {
	problem := c.refreshUser()
	if problem == usersUnconfirmed {
		problem = c.awaitUsers(r.spec)
	}
	if problem != "" {
		return problem
	}
	if problem = c.checkAndLog(r.spec, r.args); problem != "" {
		r.closeAfter = isBrowser(r.args[0])
		c.noteSentinelProbe(r.spec)
		return problem
	}
	if r.spec.subs != nil {
		return ""
	}
	if problem = c.locate(r); problem != "" {
		return problem
	}
	return c.admitPop(r)
}

// An admitted is a command that may take a fast path. Only [conn.admit] creates one, and the fast paths accept nothing else.
type admitted struct {
	spec *command
	args [][]byte
}

// admit reports whether a command may take a fast path: it passes [conn.check], and the connection is in no state that
// changes how a command is run or answered.
func (c *conn) admit(spec *command, args [][]byte) (_ admitted, ok bool) {
	o := &c.options
	userIsCurrent := c.access.users == c.server.users.current.Load()
	runsNow := c.tx == nil && !o.asking && c.incoming.bytes == 0
	hasPlainReply := !o.noReplies && o.skipReplies == 0 && !c.tracksReads()
	if !userIsCurrent || !runsNow || !hasPlainReply {
		return admitted{}, false
	}
	if problem, _ := c.check(spec, args); problem != "" {
		return admitted{}, false
	}
	if spec.shortWrite && c.isStrict() && c.redirect(ring.Slot(args[1]), spec) != "" { // the series of an ordered connection ignores slots
		return admitted{}, false
	}
	return admitted{spec, args}, true
}

// admitAhead is [conn.admit] for the command that begins offset bytes into the unparsed input.
// It returns where the command ends, or zero if it is incomplete, long or not admitted. The arguments use the memory of scratch.
func (c *conn) admitAhead(offset int, scratch [][]byte) (next admitted, end int) {
	args, end := c.parser.Peek(scratch[:0], offset)
	if end == 0 {
		return admitted{}, 0
	}
	next, ok := c.admit(c.lookup(args), args)
	if !ok {
		return admitted{}, 0
	}
	return next, end
}
