package resp

import (
	"context"
	"maps"
	"sync/atomic"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A Directory lets a server change users. *router.Client implements it.
type Directory interface {
	// Admin sends a command to the directory group, and returns the resulting map.
	Admin(context.Context, directory.Command) (ring.Map, error)
	// Status asks a node for its status.
	Status(context.Context, actors.NodeID) (wire.NodeStatus, error)
}

// Users passes a node's copy of the cluster's users to one [Server], which may be created later than the node.
type Users struct {
	current atomic.Pointer[userSet]
	server  atomic.Pointer[Server]
}

// A userSet is one version of the users. It is immutable, so a connection notices a change by comparing a pointer.
type userSet struct {
	stored    directory.Users
	admission directory.Admission
	byName    map[string]*user // always has the default user
	replaced  chan struct{}    // closed when there is a newer set
}

// A user is one version of one user.
type user struct {
	*acl.User
	stored       directory.User
	unrestricted bool
	scriptRules  string // for [store.Op.Rules]
}

func newUser(parsed *acl.User, stored directory.User) *user {
	u := &user{User: parsed, stored: stored, unrestricted: parsed.Rules.Unrestricted()}
	if !u.unrestricted {
		u.scriptRules = parsed.Rules.Encode()
	}
	return u
}

// NewUsers returns users that make connections wait until [Users.Set] is called.
func NewUsers() *Users {
	u := new(Users)
	u.Set(directory.Users{}, directory.Pending)
	return u
}

// onlyDefaultUser returns the users of a server that is given none.
func onlyDefaultUser() *Users {
	u := new(Users)
	u.Set(directory.Users{}, directory.Admitted)
	return u
}

// Set replaces the users. All commands that are read afterwards are checked against the new users. Set does not
// block, and must not be called concurrently.
func (u *Users) Set(users directory.Users, admission directory.Admission) {
	old := u.current.Load()
	set := &userSet{stored: users, admission: admission, replaced: make(chan struct{})}
	var delta directory.UsersDelta
	if old == nil {
		set.byName, delta = map[string]*user{}, users.Since(directory.Users{})
	} else {
		set.byName, delta = maps.Clone(old.byName), users.Since(old.stored)
	}
	for _, name := range delta.Deleted {
		delete(set.byName, name)
	}
	for _, stored := range delta.Changed.List {
		parsed, err := acl.Decode(stored.Rules)
		if err != nil { // no node writes such a user
			parsed = acl.New()
		}
		set.byName[stored.Name] = newUser(parsed, stored)
	}
	if set.defaultUser() == nil {
		set.byName[acl.DefaultName] = newUser(acl.Default(), directory.User{Name: acl.DefaultName})
	}
	u.current.Store(set)
	if old != nil {
		close(old.replaced)
	}
	if s := u.server.Load(); s != nil && users.Version > 0 {
		go s.closeRevoked()
	}
}

// await returns the first set that ready accepts, or the current set once cancel is closed.
func (u *Users) await(cancel <-chan struct{}, ready func(*userSet) bool) *userSet {
	for {
		set := u.current.Load()
		if ready(set) {
			return set
		}
		select {
		case <-set.replaced:
		case <-cancel:
			return set
		}
	}
}

func (s *userSet) defaultUser() *user { return s.byName[acl.DefaultName] }

// successor returns the current version of a user, or nil if the user was deleted. A new user with the same name does
// not inherit the old user's connections.
func (s *userSet) successor(old *user) *user {
	now := s.byName[old.stored.Name]
	if now == nil || (now.stored.Created != old.stored.Created && old.stored.Name != acl.DefaultName) {
		return nil
	}
	return now
}
