package resp

import (
	"container/list"
	"context"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/redis"
)

// A connection is unauthenticated until it has logged in, if there is a password, and until its TLS handshake is
// complete. Such a connection costs little, because its commands are short and its time is limited. The number of such
// connections is limited too. Beyond that limit the oldest is closed, because a client that knows the password sends it
// immediately.

// The number of unauthenticated connections.
const (
	loginShare = 2 // one in this many connections may be unauthenticated
	minLogins  = 16
)

const (
	noPassword = "ERR AUTH <password> called without any password configured for the default user. " +
		"Are you sure your configuration is correct?"
	wrongPassword = "WRONGPASS invalid username-password pair or user is disabled."
	noLogin       = "NOAUTH Authentication required."
	noLoginHello  = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH " +
		"<user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"
	loginTimedOut = "NOAUTH Authentication required: closing the connection because the login timed out"
	tooManyLogins = "NOAUTH Authentication required: closing the connection because too many connections have not logged in"
)

// A loginList holds the unauthenticated connections, the oldest first. The server's lock guards it.
type loginList struct {
	list.List
	max int
}

// remove removes a connection from the list. The caller holds the server's lock.
func (l *loginList) remove(c *conn) {
	if c.loginElement != nil {
		l.Remove(c.loginElement)
		c.loginElement = nil
	}
}

// A tlsConn is a socket with TLS.
type tlsConn interface {
	HandshakeContext(context.Context) error
}

// requiresPassword reports whether the node's own configuration requires a password for the default user.
func (s *Server) requiresPassword() bool {
	return s.config.Password != nil && !s.config.PasswordOptional
}

// needsLogin reports whether clients must log in before they send commands.
func (s *Server) needsLogin(users *userSet) bool {
	u := users.defaultUser()
	return s.requiresPassword() || !u.Enabled || !u.NoPassword
}

// startLogin is called when a connection begins. It completes the TLS handshake, if there is one.
func (c *conn) startLogin() error {
	socket, encrypted := c.socket.(tlsConn)
	open := c.refreshUser() == "" && !c.server.needsLogin(c.access.users)
	if !open || encrypted {
		c.requireLogin()
	}
	if !encrypted {
		return nil
	}
	ctx, cancel := context.WithDeadline(context.Background(), c.loginDeadline)
	defer cancel()
	if err := socket.HandshakeContext(ctx); err != nil {
		return err
	}
	if open {
		c.finishLogin()
	}
	return nil
}

// loginUndecided reports whether c began while the node's users were unconfirmed, and has not seen them since. Such a
// connection is unauthenticated, but its client may need no login, and so must not be blamed for a missing one.
func (c *conn) loginUndecided() bool { return c.access.user == nil }

// decideLogin lets c see the users if it has not yet. It reports whether that has made a login unnecessary.
func (c *conn) decideLogin() bool {
	return c.loginUndecided() && c.refreshUser() == "" && !c.unauthenticated
}

// requireLogin makes c unauthenticated. If there are too many such connections the oldest is closed.
func (c *conn) requireLogin() {
	if c.unauthenticated {
		return
	}
	c.unauthenticated, c.parser.Unauthenticated = true, true
	c.loginDeadline = time.Now().Add(c.server.config.LoginTimeout)
	s := c.server
	s.mu.Lock()
	defer s.mu.Unlock()
	c.loginElement = s.unauthenticated.PushBack(c)
	if s.unauthenticated.Len() > s.unauthenticated.max {
		oldest := s.unauthenticated.Remove(s.unauthenticated.Front()).(*conn)
		oldest.loginElement = nil
		oldest.evicted.Store(true)
		interruptRead(oldest.socket)
	}
}

// finishLogin lets c send any command.
func (c *conn) finishLogin() {
	if !c.unauthenticated {
		return
	}
	c.unauthenticated, c.parser.Unauthenticated = false, false
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.server.unauthenticated.remove(c)
	c.evicted.Store(false) // just in time
}

// login logs a user in, or returns the error.
func (c *conn) login(name, password []byte) (problem string) {
	users := c.access.users
	u := users.byName[string(name)]
	if u == nil || !u.Accepts(u.stored.Name, password, c.server.config.Password) {
		c.logFailedLogin(name)
		return wrongPassword
	}
	c.become(users, u)
	c.access.loggedIn.Store(true)
	c.finishLogin()
	return ""
}

// AUTH [username] password
//
// If there is no password, the default user accepts any password, as in Redis, so that clients which are configured
// with a password work.
func auth(r *request) {
	user, password := []byte(acl.DefaultName), r.args[1]
	switch len(r.args) {
	case 2:
		if r.conn.server.config.Password == nil && r.conn.access.users.defaultUser().NoPassword {
			r.fail(noPassword)
			return
		}
	case 3:
		user, password = r.args[1], r.args[2]
	default:
		r.fail(redis.SyntaxError)
		return
	}
	r.okUnless(r.conn.login(user, password))
}

// HELLO [protover [AUTH username password] [SETNAME clientname]]
func hello(r *request) {
	version, problem := r.helloVersion()
	name, named := []byte(nil), false
	for rest := r.args[min(2, len(r.args)):]; len(rest) > 0 && problem == ""; {
		switch {
		case redis.EqualFold(rest[0], "auth") && len(rest) > 2:
			problem, rest = r.conn.login(rest[1], rest[2]), rest[3:]
		case redis.EqualFold(rest[0], "setname") && len(rest) > 1:
			name, named, rest = rest[1], true, rest[2:]
			problem = checkName(name)
		default:
			problem = "ERR Syntax error in HELLO option '" + truncate(rest[0]) + "'"
		}
	}
	if problem == "" && r.conn.unauthenticated && !r.conn.isGuest() {
		problem = noLoginHello
	}
	if problem != "" {
		r.fail(problem)
		return
	}
	r.conn.options.resp3, r.out.RESP3 = version == 3, version == 3
	r.conn.setInfo(func(a *connInfo) {
		a.resp3 = version == 3
		if named {
			a.name = string(name)
		}
	})
	r.encodeHello(version)
}

// helloVersion returns the protocol version that HELLO asks for, or the current version if it names none.
func (r *request) helloVersion() (version int64, problem string) {
	version = 2
	if r.out.RESP3 {
		version = 3
	}
	if len(r.args) == 1 {
		return version, ""
	}
	asked, ok := redis.ParseInt(r.args[1])
	switch {
	case !ok:
		return version, "ERR Protocol version is not an integer or out of range"
	case asked != 2 && asked != 3:
		return version, "NOPROTO unsupported protocol version"
	}
	return asked, ""
}

func (r *request) encodeHello(version int64) {
	w := &r.out
	if r.conn.port == sentinelPort {
		w.Map(6) // a Sentinel has no role here
	} else {
		w.Map(7)
	}
	w.Text("server")
	w.Text("redis")
	w.Text("version")
	w.Text(redisVersion)
	w.Text("proto")
	w.Integer(version)
	w.Text("id")
	w.Integer(int64(r.conn.id))
	w.Text("mode")
	w.Text(r.conn.mode())
	if r.conn.atReplicaPort() || (r.conn.followsRedirects() && r.conn.atStandby(r.conn.server.slotMap())) {
		w.Text("role")
		w.Text("replica")
	} else if r.conn.port != sentinelPort {
		w.Text("role")
		w.Text("master")
	}
	w.Text("modules")
	w.Array(0)
}

// redisVersion is the version of Redis that the supported commands and their replies follow.
const redisVersion = "7.4.0"
