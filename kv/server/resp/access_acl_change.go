package resp

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A change of users is computed from this node's copy, and proposed to the directory group together with the copy's
// version. If another change came first, it is computed again. The reply waits until every node that answers has saved
// the change.

const (
	// changeTimeout limits committing a change, and then again the wait for each node that answers.
	changeTimeout = 5 * time.Second
	// statusTimeout is how long a node may take to answer before it counts as unreachable. A node that the map marks
	// as down gets only downTimeout, since it may just have returned.
	statusTimeout = 2 * time.Second
	downTimeout   = 200 * time.Millisecond
	statusPause   = 2 * time.Millisecond // the initial pause, which then doubles
)

// ACL SETUSER username [rule ...]
func aclSetUser(r *request) {
	name, rules := string(r.args[2]), copyTexts(r.args[3:])
	if err := acl.CheckName(name); err != nil {
		r.fail("ERR " + err.Error())
		return
	}
	r.conn.awaitLevel(store.ApplicationLevel) // if the level is not reached, the directory group refuses the change and names the level
	r.okUnless(r.changeUsers(func(users *userSet) (change directory.UserChange, problem string) {
		old, base := users.byName[name], acl.New()
		if old != nil {
			base = old.User
		}
		changed, err := base.With(rules, inCatalog)
		switch {
		case err != nil:
			return change, "ERR " + err.Error()
		case name == acl.DefaultName && r.conn.server.requiresPassword() && changed.NoPassword && slices.ContainsFunc(rules, isNoPass):
			return change, "ERR Error in ACL SETUSER modifier 'nopass': the default user needs the password from --password-file or " +
				"--secret-file while the node has one of these flags. A node whose ports only the users protect needs --allow-open-ports"
		case old == nil || changed.Encode() != old.Encode():
			change.Set = []directory.User{{Name: name, Rules: changed.Encode()}}
		}
		return change, ""
	}))
}

func isNoPass(rule string) bool { return strings.EqualFold(rule, "nopass") }

// ACL DELUSER username [username ...]
func aclDelUser(r *request) {
	names, deleted := slices.Compact(slices.Sorted(slices.Values(copyTexts(r.args[2:])))), 0
	if slices.Contains(names, acl.DefaultName) {
		r.fail("ERR The 'default' user cannot be removed")
		return
	}
	problem := r.changeUsers(func(users *userSet) (change directory.UserChange, problem string) {
		change.Delete = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return users.byName[name] == nil })
		deleted = len(change.Delete)
		return change, ""
	})
	if problem != "" {
		r.fail(problem)
		return
	}
	r.out.Count(deleted)
}

// A userEdit computes a change from the current users, or returns the error. It may be called several times.
type userEdit func(*userSet) (change directory.UserChange, problem string)

// changeUsers commits a change and waits for the nodes. It returns the error, if any.
func (r *request) changeUsers(edit userEdit) (problem string) {
	c, s := r.conn, r.conn.server
	if s.config.Directory == nil {
		return "ERR this server cannot change users, because it is not part of a node"
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-c.queue.abandoned:
			cancel()
		case <-ctx.Done():
		}
	}()
	c.access.changing.Store(true)
	m, problem := r.commitUsers(ctx, edit)
	if problem == "" {
		problem = s.awaitNodes(ctx, m)
		s.closeRevoked()
	}
	c.refreshUser()
	c.access.changing.Store(c.closing) // the reply is still written
	return problem
}

// commitUsers returns a map whose users include the change.
func (r *request) commitUsers(ctx context.Context, edit userEdit) (m ring.Map, problem string) {
	s := r.conn.server
	if !s.userChanges.acquire(ctx.Done(), 1, changeTimeout) { // concurrent changes from one node would only conflict with each other
		return m, "OVERLOADED too many changes of users are waiting on this node; nothing happened"
	}
	defer s.userChanges.release(1)
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for {
		m, err := s.config.Directory.Admin(ctx, directory.Command{})
		if err != nil {
			return m, r.explainAwaited(err)
		}
		users := s.users.await(ctx.Done(), func(set *userSet) bool { return set.stored.Version >= m.UsersVersion })
		if users.stored.Version < m.UsersVersion {
			return m, "ERR this node has not received the current users; nothing happened, so it may be tried again"
		}
		if problem := r.reauthorizeChange(); problem != "" {
			return m, problem
		}
		change, problem := edit(users)
		if problem != "" || len(change.Set)+len(change.Delete) == 0 {
			m.UsersVersion = users.stored.Version
			return m, problem
		}
		change.ID, change.Base = rand.Uint64(), users.stored.Version
		if problem := s.checkSpaceForUsers(ctx, m, users, change); problem != "" {
			return m, problem
		}
		m, err = s.config.Directory.Admin(ctx, directory.Command{Kind: directory.ChangeUsers, Users: change})
		switch refusal, refused := errors.AsType[*directory.Refusal](err); {
		case err == nil:
			return m, ""
		case !refused:
			return m, r.explainAwaited(err)
		case refusal.Code == directory.Forgotten:
			return m, r.explain(&router.Error{Code: router.Unknown, Err: err})
		case refusal.Code != directory.TryAgain:
			return m, "ERR " + refusal.Reason
		}
	}
}

// reauthorizeChange checks the command again, now that this node's users are current. Otherwise a client of a node
// that lags could restore its own permissions.
func (r *request) reauthorizeChange() (problem string) {
	if problem = r.conn.refreshUser(); problem != "" {
		return problem
	}
	return r.conn.checkAndLog(r.spec, r.args)
}

// awaitNodes waits until every member that answers has saved the users of m, and returns an error if a member fails to.
// This node never counts as unreachable, and it is checked even if it has just been removed.
func (s *Server) awaitNodes(ctx context.Context, m ring.Map) (problem string) {
	var behind []ring.NodeID
	for _, member := range m.Members {
		if s.staysBehind(ctx, member, m.UsersVersion) {
			behind = append(behind, member.ID)
		}
	}
	if s.users.current.Load().stored.Version < m.UsersVersion && !slices.Contains(behind, s.config.Self) {
		behind = append(behind, s.config.Self)
	}
	if len(behind) == 0 {
		return ""
	}
	return fmt.Sprintf("ERR the change is committed, but %s did not save it within %v and may still use the old rules; see 'understudy status'",
		directory.NodeNames(behind), changeTimeout)
}

// staysBehind reports whether a member keeps answering with an older version of the users.
func (s *Server) staysBehind(ctx context.Context, member ring.Member, version uint64) bool {
	timeout := statusTimeout
	if member.Down {
		timeout = downTimeout
	}
	for pause, end := statusPause, time.Now().Add(changeTimeout); time.Now().Before(end); pause = min(2*pause, downTimeout) {
		asking, cancel := context.WithTimeout(ctx, timeout)
		status, err := s.config.Directory.Status(asking, actors.NodeID(member.ID))
		cancel()
		if err != nil || status.UsersVersion >= version {
			return false
		}
		timeout = statusTimeout
		time.Sleep(pause)
	}
	return true
}
