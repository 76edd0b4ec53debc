package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Servers learn of a change at different times. A version of a user's rules therefore applies to a call if some server had that
// version when it received a packet from the user's client during the call.

// A versionInForce is a version of a user's rules, with the last time at which it applied to a packet.
type versionInForce struct {
	*permissions
	until time.Duration
}

var deletedUser = &permissions{deleted: true}

// versionIn returns the user's permissions among the users of a server, and when that user was created.
func (u *user) versionIn(users directory.Users) (p *permissions, created uint64) {
	stored, exists := users.Find(u.name)
	if !exists {
		return deletedUser, 0
	}
	return u.versions[stored.Rules], stored.Created
}

func (u *user) noteInForce(p *permissions) {
	u.inForce = slices.DeleteFunc(u.inForce, func(v versionInForce) bool { return v.permissions == p })
	u.inForce = append(u.inForce, versionInForce{p, u.run.world.Now()})
}

// anyVersionSince reports whether a condition holds for a version that has applied since some time.
func (u *user) anyVersionSince(began time.Duration, holds func(*permissions) bool) bool {
	return slices.ContainsFunc(u.inForce, func(v versionInForce) bool { return v.until >= began && holds(v.permissions) })
}

// checkLogin checks the outcome of a login at a server that has the given version of the user.
func (u *user) checkLogin(server actors.NodeID, p *permissions, err error) {
	switch mayLogIn := !p.deleted && !p.disabled; {
	case err == nil && !mayLogIn:
		u.run.failf(check.UsersConfined, "node %v let %s log in, who is deleted or disabled", server, u.name)
	case errors.Is(err, node.ErrWrongPassword) && mayLogIn:
		u.run.failf(check.UsersServed, "node %v refused the password of %s", server, u.name)
	}
}

// received observes the messages that reach the user's client.
func (u *user) received(e *sim.Event) {
	if e.To != u.router {
		return
	}
	delete(u.refusedBy, e.From.Node)
	if m, isRefusal := e.Message.(router.LoginRefused); isRefusal {
		u.refusedBy[m.Node] = true
	}
}

// wasDenied reports whether a call has failed for lack of a permission, or because the login is refused.
func wasDenied(c *router.Call) bool { return isDenial(c.Err) }

func isDenial(err error) bool {
	return errors.Is(err, router.ErrPermission) || errors.Is(err, router.ErrLogin)
}

// scriptWasDenied reports whether a call is a script that was denied a key which it had not declared.
func scriptWasDenied(c *router.Call) bool {
	if c.Err != nil || len(c.Ops) != 1 || !c.Ops[0].IsScript() {
		return false
	}
	_, _, isDenied := c.Results[0].DeniedCall()
	return isDenied
}

func (t *thread) checkPermissions(e *operation, c *router.Call) {
	if t.user != nil {
		t.user.checkOutcome(e, c)
	} else if wasDenied(c) || scriptWasDenied(c) {
		t.fail(check.UsersServed, fmt.Sprintf("client %d was denied a call, although it has the secret\nrequest: %v", t.clientNumber(), c))
	}
}

// checkOutcome compares the outcome of a call with the user's rules.
func (u *user) checkOutcome(e *operation, c *router.Call) {
	allows := func(p *permissions) bool { return p.allowsCall(u.run.withoutWithheld(e, c.Results)) }
	denies := func(p *permissions) bool { return !p.allowsCall(e) }
	switch {
	case errors.Is(c.Err, router.ErrLogin):
		if len(u.refusedBy) == 0 {
			u.run.failf(check.UsersServed, "%s is locked out, although no node refuses the login\nrequest: %v", u.name, c)
		}
	case wasDenied(c) || scriptWasDenied(c):
		if !u.anyVersionSince(e.began, denies) {
			u.run.failf(check.UsersServed, "%s was denied a call that its rules allowed\nrequest: %v\nerror: %v", u.name, e.ops, c.Err)
		}
	case c.Err != nil, e.blocks && c.Results[0].Code == store.Absent, !slices.ContainsFunc(c.Results, showsData):
	case !u.anyVersionSince(e.began, allows):
		u.run.failf(check.UsersConfined, "%s ran a call that its rules denied\nrequest: %v\nresult: %v", u.name, e.ops, c.Results)
	}
}

// mayEndWithDeniedWrite reports whether a read may fail early, because it shares a request with a write. A user who may not write
// cannot find out whether that request has run.
func (t *thread) mayEndWithDeniedWrite(e *operation) bool {
	cannotWrite := func(p *permissions) bool { return p.reader || p.deleted }
	mayShare := t.user != nil && e.pipelined && e.onlyReads() && t.user.anyVersionSince(e.began, cannotWrite)
	t.monitor.exemptions.Excuses(exempt.ReadWithDeniedWrite, mayShare && e.call.Err != nil)
	return mayShare
}

// withoutWithheld omits the operations that a client may have replaced by markers, because a full node had refused its upload.
func (r *run) withoutWithheld(e *operation, results []store.Result) *operation {
	if r.plan.Limits.Memory+r.plan.Volume() == 0 {
		return e
	}
	sent := &operation{name: e.name}
	for i, op := range e.ops {
		if showsData(results[i]) || !(store.Command{Ops: []store.Op{op}}).Grows() {
			sent.ops = append(sent.ops, op)
		} else {
			r.exemptions.Note(exempt.RefusedUpload)
		}
	}
	return sent
}

// showsData reports whether a result depends on its keys. A full node may refuse a script or an upload before it is checked.
func showsData(r store.Result) bool {
	return r.Code != store.OutOfMemory && r.Code != store.DiskFull && r.Code != store.Aborted
}

// servedUsers returns the users that a healed cluster must serve. A dead member may keep the feature level too low for logins.
func (r *run) servedUsers() []*user {
	if r.logins == nil || r.excuses(exempt.DeadMemberHoldsLevel, !r.allPartitionsHave(store.FidelityLevel)) {
		return nil
	}
	return r.logins.users
}

// checkUsersServed gives the users all permissions, after which each must be able to write to every partition.
func (r *run) checkUsersServed() {
	if len(r.servedUsers()) == 0 {
		return
	}
	r.grantToUsers(new(permissions))
	for _, u := range slices.Repeat(r.logins.users, 2) { // the second time, each write names the newest stamp of any partition
		if err := r.writeEverywhere(u.router); err != nil {
			r.failf(check.UsersServed, "for the user %s, %v", u.name, err)
		}
	}
}

// grantToUsers replaces the permissions of all users, and waits until every server has them.
func (r *run) grantToUsers(granted *permissions) {
	var change directory.UserChange
	for _, u := range r.logins.users {
		change.Set = append(change.Set, u.with(granted))
	}
	isOutdated := func(n actors.NodeID) bool {
		return r.world.Up(n) && slices.ContainsFunc(r.logins.users, func(u *user) bool {
			p, _ := u.versionIn(r.logins.gates[n].users)
			return p != granted
		})
	}
	for range healLimit / commandTimeout {
		r.tryUserChange(change)
		if r.eventually(commandTimeout, func() bool { return r.fleet.unanswered == 0 && !slices.ContainsFunc(r.servers, isOutdated) }) {
			break
		}
	}
}
