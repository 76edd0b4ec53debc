package resp

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// untilServerCloses sends commands, and returns all that arrives before the server closes the connection.
func untilServerCloses(t *testing.T, address string, commands ...string) string {
	t.Helper()
	socket := servertest.Dial(t, address)
	socket.SendRaw(strings.Join(commands, "\r\n") + "\r\n")
	return socket.ReceiveRest()
}

func TestSetupCommandsCloseTheConnectionInsteadOfFailing(t *testing.T) {
	subscriptions := []string{"SUBSCRIBE c", "PSUBSCRIBE c*", "SSUBSCRIBE c", "CLIENT TRACKING ON BCAST"}
	newCluster := newFakeAt(store.FirstLevel)
	newCluster.nodes.DirectoryOwners = []ring.NodeID{1, 2, 3}
	unconfirmed := NewUsers()
	unconfirmed.Set(directory.Users{}, directory.Refused)
	const notReady = "-ERR this node is waiting for the directory group to confirm that its users are current; " +
		"nothing happened, so it may be tried again" // instead of LOADING, because more commands follow
	for name, test := range map[string]struct {
		hub      *scriptedHub
		config   Config
		before   string // the reply to a PING
		commands []string
	}{
		"no leader":     {&scriptedHub{refusal: pubsub.ErrUnavailable}, Config{}, "+PONG", subscriptions},
		"lost messages": {&scriptedHub{refusal: pubsub.ErrLost}, Config{}, "+PONG", subscriptions},
		"new cluster":   {&scriptedHub{}, Config{Store: newCluster}, "+PONG", append(subscriptions, "CLIENT TRACKING ON")},
		"unconfirmed users": {&scriptedHub{}, Config{Users: unconfirmed}, notReady, append(subscriptions,
			"AUTH secret", "HELLO 3", "SELECT 1", "CLIENT SETNAME n", "CLIENT TRACKING ON", "READONLY", "MONITOR", "INFO")},
	} {
		test.config.levelTimeout = time.Millisecond
		_, address := start(t, test.hub.serve(test.config))
		for _, command := range test.commands {
			if got := untilServerCloses(t, address, "PING", command, "PING"); got != test.before+"\r\n" {
				t.Errorf("%s: %s got %q, want only the reply to the command before it", name, command, got)
			}
		}
	}
}

func TestASubscriberOfAnOldClusterLearnsWhyItIsClosed(t *testing.T) {
	_, address := start(t, (&scriptedHub{}).serve(Config{Store: newFakeAt(store.SessionLevel), levelTimeout: time.Millisecond}))
	if got := untilServerCloses(t, address, "SUBSCRIBE c"); !strings.Contains(got, "needs feature level 6") {
		t.Error(got)
	}
}

func TestSetupCommandsWaitForTheUsers(t *testing.T) {
	users := NewUsers()
	users.Set(directory.Users{}, directory.Refused)
	_, address := start(t, Config{Users: users, levelTimeout: time.Minute})
	c := servertest.Dial(t, address)
	c.Expect("GET k", "-"+usersUnconfirmed+"\r\n")
	time.AfterFunc(50*time.Millisecond, func() { users.Set(directory.Users{}, directory.Admitted) })
	c.Expect("SELECT 1", okReply)
}

func TestAConnectionFromBeforeTheUsersNeedsNoLogin(t *testing.T) {
	const loginTimeout, long = 250 * time.Millisecond, "*11\r\n$6\r\nEXISTS\r\n"
	keys := strings.Repeat("$1\r\nk\r\n", 10)
	users := NewUsers()
	users.Set(directory.Users{}, directory.Refused)
	_, address := start(t, Config{Users: users, LoginTimeout: loginTimeout})
	open := func() *servertest.Conn {
		c := servertest.Dial(t, address)
		c.Expect("GET k", "-"+usersUnconfirmed+"\r\n")
		return c
	}
	send := func(c *servertest.Conn, want string) {
		t.Helper()
		c.SendRaw(long + keys)
		if got := c.ReceiveRaw(); got != want {
			t.Errorf("a long command got %q, want %q", got, want)
		}
	}
	if got := open().AwaitClose(); len(got) > 0 {
		t.Errorf("an idle connection got %q, want to be closed without a reply", got)
	}
	send(open(), "-"+usersUnconfirmed+"\r\n")

	busy, idle := open(), open()
	users.Set(directory.Users{}, directory.Admitted)
	send(busy, ":0\r\n")
	time.Sleep(2 * loginTimeout)
	send(idle, ":0\r\n")
}
