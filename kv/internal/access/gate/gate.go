// Package gate is the boundary between a node and the Go clients that have logged in as users. The actors of a node trust every
// message, so a user's message reaches them only after the gate has rebuilt it from permitted fields. Whatever the gate does not
// name is dropped. [store.Command.Restricted] does the same for the command in a request.
//
// The gate has no clock, goroutine or socket of its own, so it also runs in the simulator.
package gate

import (
	"errors"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A Config connects a gate to its node. Its functions must not block.
type Config struct {
	Self actors.NodeID
	// Now reads a monotonic clock.
	Now func() time.Duration
	// Deliver passes a message to an actor of the node, and Reply sends a message to a client.
	Deliver, Reply func(from, to actors.Ref, m actors.Message)
	// Password, unless nil, recognizes the node's own password for the default user.
	Password func([]byte) bool
	// OnDenial is called for each denied command and failed login.
	OnDenial func(Denial)
}

// A Denial is an entry for ACL LOG.
type Denial struct{ Reason, Context, Object, User, Address string }

// A Gate admits the users of one node. It is safe for concurrent use.
type Gate struct {
	config Config
	// decoding is held while a long command is in decoded form, which may take many times its length.
	decoding sync.Mutex
	watch    watch
	held     heldWrites

	mu        sync.Mutex
	view      *view
	users     directory.Users
	admission directory.Admission
	accounts  map[string]*account // of the users who have logged in
	clock     clock
	published map[int]raft.Stamp // by partition, the last message that is known
}

// A view is what the gate knows about the cluster. It is immutable.
type view struct {
	ring.Map
	commandBytes int // the memory that a decoded command may take, or zero
}

// An account is the state of one user, until that user is deleted. The gate's mutex guards it.
type account struct {
	id        wire.UserID // immutable
	stored    directory.User
	user      *user // nil once the user is deleted
	sessions  sessions
	heldBytes int
}

// A user is one version of a user. It is immutable.
type user struct {
	*acl.User
	rules    *acl.Compiled
	channels *acl.ChannelIndex
	mayWrite bool
}

// New returns a gate that admits nobody until it has a map and users.
func New(c Config) *Gate {
	return &Gate{config: c, view: new(view), admission: directory.Pending, accounts: map[string]*account{}, published: map[int]raft.Stamp{}}
}

// SetMap replaces the cluster map. A command may take commandBytes of memory, unless that is zero.
func (g *Gate) SetMap(m ring.Map, commandBytes int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.view = &view{m, commandBytes}
}

// SetUsers replaces the users. The change applies to the next message on every connection.
func (g *Gate) SetUsers(users directory.Users, admission directory.Admission) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.users, g.admission = users, admission
	for name, a := range g.accounts { // any order: the accounts are independent
		switch stored, exists := g.find(name); {
		case !exists || stored.Created != a.stored.Created:
			a.user = nil
			delete(g.accounts, name)
		case stored.Rules != a.stored.Rules:
			a.stored, a.user = stored, decodeUser(stored)
		}
	}
}

// find returns a stored user. The default user always exists, and is always the same user.
func (g *Gate) find(name string) (directory.User, bool) {
	stored, exists := g.users.Find(name)
	if name != acl.DefaultName {
		return stored, exists
	}
	if !exists {
		stored.Rules = acl.Default().Encode()
	}
	return directory.User{Name: name, Rules: stored.Rules}, true
}

func decodeUser(stored directory.User) *user {
	parsed, err := acl.Decode(stored.Rules)
	if err != nil { // no node writes such a user
		parsed = acl.New()
	}
	return &user{User: parsed, rules: acl.Compile(parsed.Rules), channels: parsed.Rules.IndexChannels(), mayWrite: parsed.Rules.MayWrite()}
}

// The errors of [Gate.Login].
var (
	ErrWrongPassword = errors.New("wrong user name or password")
	ErrNotReady      = errors.New("the node's users are unconfirmed, or the feature level is too low")
)

// Login returns the connection of a user. The address is only for [Denial].
func (g *Gate) Login(name string, password []byte, address string) (*Conn, error) {
	c := &Conn{gate: g, name: name, address: address}
	u, err := g.open(c)
	if err != nil {
		return nil, err
	}
	if u == nil || !u.Accepts(name, password, g.config.Password) {
		c.report("auth", atTopLevel, "AUTH")
		return nil, ErrWrongPassword
	}
	return c, nil
}

// open ties a connection to the account with its name, and returns that user or nil.
func (g *Gate) open(c *Conn) (*user, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.admission != directory.Admitted || g.view.Level < level.Fidelity {
		return nil, ErrNotReady
	}
	stored, exists := g.find(c.name)
	if !exists {
		return nil, nil
	}
	if g.accounts[c.name] == nil {
		g.accounts[c.name] = &account{id: wire.UserID{Name: c.name, Created: stored.Created}, stored: stored, user: decodeUser(stored)}
	}
	c.account = g.accounts[c.name]
	return c.account.user, nil
}
