package resp

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A fakeDirectory is a directory group whose changes reach one node.
type fakeDirectory struct {
	mu    sync.Mutex
	state directory.State
	node  *Users
	disk  wire.DiskState // the disk state that every node reports
	// beforeChange, unless nil, runs once before the next change is applied.
	beforeChange func()
}

// startWithUsers is start for a server that can change users.
func startWithUsers(t *testing.T, c Config) (*fakeDirectory, string) {
	d := &fakeDirectory{state: directory.State{Map: testMap().Map}, node: onlyDefaultUser()}
	d.state.Map.Level = store.Level
	c.Users, c.Directory = d.node, d
	_, address := start(t, c)
	return d, address
}

func (d *fakeDirectory) Admin(_ context.Context, c directory.Command) (ring.Map, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c.Kind == directory.ChangeUsers {
		if f := d.beforeChange; f != nil {
			d.beforeChange = nil
			f()
		}
		if refusal := d.apply(c.Users); refusal != nil {
			return ring.Map{}, refusal
		}
	}
	d.node.Set(d.state.Users, directory.Admitted)
	return d.state.Map, nil
}

func (d *fakeDirectory) apply(c directory.UserChange) (refusal *directory.Refusal) {
	d.state.Map, d.state.Users, refusal = directory.ApplyUserChange(d.state.Map, d.state.Users, c)
	return refusal
}

// commit changes a user without notifying the node. Empty rules delete the user.
func (d *fakeDirectory) commit(name, rules string) {
	c := directory.UserChange{ID: d.state.Users.Version + 1, Base: d.state.Users.Version, Delete: []string{name}}
	if rules != "" {
		c.Set, c.Delete = []directory.User{{Name: name, Rules: strings.ReplaceAll(rules, " ", "\n")}}, nil
	}
	d.apply(c)
}

func (d *fakeDirectory) Status(context.Context, actors.NodeID) (wire.NodeStatus, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return wire.NodeStatus{UsersVersion: d.node.current.Load().stored.Version, Disk: wire.DiskStatus{State: d.disk}}, nil
}

const (
	okReply   = "+OK\r\n"
	deniedKey = "-NOPERM this user has no permissions to access one of the keys used as arguments\r\n"
)

func deniedCommand(name string) string {
	return "-NOPERM this user has no permissions to run the '" + name + "' command\r\n"
}

// loggedIn creates a user, and returns its connection and the default user's connection.
func loggedIn(t *testing.T, address, name, rules string) (user, admin *servertest.Conn) {
	t.Helper()
	user, admin = servertest.Dial(t, address), servertest.Dial(t, address)
	admin.Expect("ACL SETUSER "+name+" on >pw "+rules, okReply)
	user.Expect("AUTH "+name+" pw", okReply)
	return user, admin
}

// expectClosed checks that the server closes the connection without sending anything more.
func expectClosed(t *testing.T, c *servertest.Conn) {
	t.Helper()
	if rest := c.AwaitClose(); rest != "" {
		t.Errorf("got %q before the connection closed", rest)
	}
}

func TestSetUserMayBeRetriedOnANodeWithOutdatedUsers(t *testing.T) {
	t.Parallel() // it waits for changeTimeout
	d, address := startWithUsers(t, Config{})
	d.mu.Lock()
	d.state.Map.UsersVersion++
	d.mu.Unlock()
	servertest.Dial(t, address).Expect("ACL SETUSER u on",
		"-ERR this node has not received the current users; nothing happened, so it may be tried again\r\n")
}

func TestSetUserWaitsForTheLevelOfANewCluster(t *testing.T) {
	startBelowLevel := func(timeout time.Duration) (*servertest.Conn, *fake, *fakeDirectory) {
		f := newFakeAt(directory.UsersLevel - 1)
		d, address := startWithUsers(t, Config{Store: f, levelTimeout: timeout})
		d.mu.Lock()
		defer d.mu.Unlock()
		d.state.Map.Level = directory.UsersLevel - 1
		return servertest.Dial(t, address), f, d
	}
	c, f, d := startBelowLevel(time.Minute)
	time.AfterFunc(50*time.Millisecond, func() {
		d.mu.Lock()
		d.state.Map.Level++
		d.mu.Unlock()
		f.mu.Lock()
		f.nodes.Level++
		f.mu.Unlock()
	})
	c.Expect("ACL SETUSER u on", okReply)

	c, _, _ = startBelowLevel(time.Millisecond)
	if got := c.DoInline("ACL SETUSER u on"); !strings.Contains(got, "users need feature level 6") {
		t.Errorf("a cluster that stays below the level answers %q", got)
	}
}

func TestExecChecksQueuedCommandsAgain(t *testing.T) {
	_, address := startWithUsers(t, Config{})
	user, admin := loggedIn(t, address, "u", "+@all ~* &*")
	for _, command := range []string{"MULTI", "SET {t}a 1", "SET {t}b 2", "ECHO hello", "GET {t}b"} {
		user.DoInline(command)
	}
	admin.Expect("ACL SETUSER u resetkeys ~{t}b -echo", okReply)
	user.Expect("EXEC", "*4\r\n-"+rulesChanged+"no permission to touch the specified keys\r\n+OK\r\n-"+
		rulesChanged+"no permission to execute the command or subcommand\r\n$1\r\n2\r\n")
	admin.Expect("GET {t}a", "$-1\r\n")
}

func TestRevocationClosesConnections(t *testing.T) {
	for name, change := range map[string]string{"deleted": "ACL DELUSER u", "key": "ACL SETUSER u resetkeys", "command": "ACL SETUSER u -blpop"} {
		t.Run(name, func(t *testing.T) {
			_, address := startWithUsers(t, Config{})
			user, admin := loggedIn(t, address, "u", "+@all ~q")
			user.SendRaw("BLPOP q 0\r\n")
			if !eventually(func() bool { return strings.Contains(admin.DoInline("CLIENT LIST"), "flags=b") }) {
				t.Fatal("the client does not block")
			}
			admin.Expect("ACL SETUSER u +ping ~other", okReply)
			if list := admin.DoInline("CLIENT LIST"); !strings.Contains(list, "user=u ") {
				t.Errorf("a change that keeps the permission has closed the connection: %q", list)
			}
			admin.DoInline(change)
			admin.Expect("RPUSH q x", ":1\r\n")
			expectClosed(t, user)
			admin.Expect("LLEN q", ":1\r\n")
		})
	}
}

func TestAUserMayDeleteItself(t *testing.T) {
	_, address := startWithUsers(t, Config{})
	user, _ := loggedIn(t, address, "u", "+@all")
	user.Expect("ACL DELUSER u\r\nPING", ":1\r\n")
	expectClosed(t, user)
}

func TestANewUserDoesNotInheritConnections(t *testing.T) {
	d, address := startWithUsers(t, Config{})
	user, _ := loggedIn(t, address, "u", "+ping")
	d.commit("u", "")
	d.commit("u", "on +@all ~*")
	d.node.Set(d.state.Users, directory.Admitted)
	expectClosed(t, user)
}

func TestAChangeIsComputedFromTheNewestUsers(t *testing.T) {
	d, address := startWithUsers(t, Config{})
	user, admin := loggedIn(t, address, "u", "+@all")
	d.beforeChange = func() { d.commit("other", "on +get") }
	admin.Expect("ACL SETUSER other +set", okReply)
	if list := admin.DoInline("ACL LIST"); !strings.Contains(list, "user other on resetchannels -@all +get +set\r\n") {
		t.Errorf("a concurrent change was lost: %q", list)
	}
	d.commit("u", "on -@all")
	user.Expect("ACL SETUSER u +@all", deniedCommand("acl|setuser"))
}

func TestUsersWaitForTheirFeatureLevel(t *testing.T) {
	d, address := startWithUsers(t, Config{})
	d.state.Map.Level = store.SessionLevel
	playOn(t, address, false, []row{
		{"ACL SETUSER u", "-ERR users need feature level 6, but the cluster is at level 5: " + level.Remedy + "\r\n", ""},
		{"ACL USERS", "*1\r\n$7\r\ndefault\r\n", ""},
	})
}

// Libraries resend a pipeline whose first reply is LOADING, and so would repeat its later writes.
func TestNoLoadingInsideAPipeline(t *testing.T) {
	unconfirmed := NewUsers()
	unconfirmed.Set(directory.Users{}, directory.Refused)
	_, address := start(t, Config{Users: unconfirmed})
	c := servertest.Dial(t, address)
	for _, pipeline := range []string{"INCR n\r\nINCR n", "PING\r\nINCR n"} {
		first, last := c.DoInline(pipeline), c.ReceiveRaw()
		if !strings.HasPrefix(first, "-ERR ") || !strings.HasSuffix(first, "may be tried again\r\n") || last != "-"+usersUnconfirmed+"\r\n" {
			t.Errorf("the replies to %q are %q and %q", pipeline, first, last)
		}
	}
}

func TestNothingRunsUntilTheUsersAreAdmitted(t *testing.T) {
	users := NewUsers()
	_, address := start(t, Config{Users: users})
	early := servertest.Dial(t, address)
	early.SendRaw("SET a 1\r\n")
	users.Set(directory.Users{}, directory.Refused)
	if got := early.DoInline("PING"); !strings.Contains(got, "waiting for the directory group") { // the reply to SET
		t.Errorf("SET got %q", got)
	}
	early.ReceiveRaw()
	users.Set(directory.Users{Version: 1, List: []directory.User{{Name: "default", Rules: "on\n+@all\n~*"}}}, directory.Admitted)
	early.Expect("GET a", "-"+noLogin+"\r\n")
}

func TestTheNodesPasswordStillProtectsTheDefaultUser(t *testing.T) {
	const wrong = "-" + wrongPassword + "\r\n"
	_, address := startWithUsers(t, Config{Password: isSecret})
	admin := servertest.Dial(t, address)
	admin.Expect("AUTH secret", okReply)
	if got := admin.DoInline("ACL SETUSER default nopass"); !strings.Contains(got, "--password-file") {
		t.Errorf("nopass: %q", got)
	}
	admin.Expect("ACL SETUSER default -flushall", okReply)
	admin.Expect("ACL LIST", "*1\r\n$37\r\nuser default on ~* &* +@all -flushall\r\n")
	admin.Expect("ACL SETUSER u on >pw +@all ~a", okReply)
	playOn(t, address, false, []row{
		{"PING", "-" + noLogin + "\r\n", ""}, {"AUTH default any", wrong, ""}, {"AUTH u secret", wrong, ""},
		{"AUTH u pw", okReply, ""}, {"GET b", deniedKey, ""}, {"RESET", "+RESET\r\n", ""}, {"GET a", "-" + noLogin + "\r\n", ""},
		{"AUTH secret", okReply, ""}, {"FLUSHALL", deniedCommand("flushall"), ""},
		{"ACL SETUSER default >second", okReply, ""}, {"AUTH second", okReply, ""}, {"AUTH secret", okReply, ""},
		{"ACL SETUSER default off", okReply, ""}, {"AUTH second", wrong, ""}, {"AUTH secret", wrong, ""},
	})
}

func TestRoleAndWaitAOF(t *testing.T) {
	play(t, []row{
		{"ROLE", "*3\r\n$6\r\nmaster\r\n:0\r\n*2\r\n*3\r\n$8\r\n10.0.0.2\r\n$4\r\n7000\r\n$1\r\n0\r\n" +
			"*3\r\n$8\r\n10.0.0.3\r\n$4\r\n7000\r\n$1\r\n0\r\n", ""},
		{"WAITAOF 1 5 0", "*2\r\n:1\r\n:1\r\n", ""},
		{"WAITAOF 2 0 0", "-ERR value is out of range, value must between 0 and 1\r\n", ""},
		{"WAITAOF 0 -1 0", "-ERR value is out of range, must be positive\r\n", ""},
		{"WAITAOF 0 0 -1", "-ERR timeout is negative\r\n", ""},
	})
}

func TestAFullDiskAllowsOnlyRevocations(t *testing.T) {
	d, address := startWithUsers(t, Config{})
	admin := servertest.Dial(t, address)
	admin.Expect("ACL SETUSER app on >pw ~* +@all", okReply)
	d.mu.Lock()
	d.disk = wire.DiskFull
	d.mu.Unlock()
	const full = "-MISCONF the disk of node 1 is full, so users cannot be added or extended; nothing happened: " +
		"delete keys, or free space on the node's volume\r\n"
	admin.Expect("ACL SETUSER other on", full)
	admin.Expect("ACL SETUSER app resetkeys ~"+strings.Repeat("k", 1000), full)
	admin.Expect("ACL SETUSER app off -flushall >second", okReply)
	admin.Expect("ACL DELUSER app other", ":1\r\n")
	admin.Expect("ACL SETUSER default >pw", okReply)
}

func TestAChangeBeyondTheLimitIsNotLogged(t *testing.T) {
	d, address := startWithUsers(t, Config{})
	admin := servertest.Dial(t, address)
	pattern := strings.Repeat("k", 20_000)
	fitting := directory.MaxUsersBytes / len(pattern)
	for i := range fitting {
		admin.Expect(fmt.Sprintf("ACL SETUSER u%d ~%s", i, pattern), okReply)
	}
	d.mu.Lock()
	d.beforeChange = func() { t.Error("the change was sent to the directory group") }
	d.mu.Unlock()
	if got := servertest.Exchange(t, address, "ACL SETUSER last ~"+pattern+"\r\n"); !strings.HasPrefix(got, "-ERR the users would take") {
		t.Errorf("got %q", got)
	}
}

// A removed node still serves its clients until it learns of its removal.
func TestRemovedNodeReportsThatItHasOldUsers(t *testing.T) {
	s, _ := start(t, Config{Self: 1, Users: NewUsers()})
	problem := s.awaitNodes(t.Context(), ring.Map{UsersVersion: 1})
	if !strings.HasPrefix(problem, "ERR the change is committed, but node 1 ") {
		t.Errorf("the change ends with %q", problem)
	}
}
