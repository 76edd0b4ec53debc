package resp

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// A scriptedHub is a pub/sub hub that answers every request immediately. The test decides what its receivers get.
type scriptedHub struct {
	mu        sync.Mutex
	receivers []pubsub.Receiver
	tracked   []string
	refusal   error // the error with which Track, Broadcast and Subscribe fail
	// eager sends a message or an invalidation at the first and the last moment at which a real hub could.
	eager bool
}

type scriptedConn struct {
	*scriptedHub
	pubsub.Receiver
}

func (h *scriptedHub) serve(c Config) Config {
	c.PubSub = pubsub.NewHub(func(actors.Message) {}, nil)
	c.openHub = func(r pubsub.Receiver) hubConn {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.receivers = append(h.receivers, r)
		return scriptedConn{h, r}
	}
	return c
}

func (h *scriptedHub) receiver(i int) pubsub.Receiver {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.receivers[i]
}

func (h *scriptedHub) trackedKeys() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return strings.Join(h.tracked, " ")
}

func message(payload string) pubsub.Message {
	return pubsub.Message{Channel: []byte("c"), Payload: []byte(payload)}
}

func (c scriptedConn) Subscribe(_ pubsub.Kind, _ []string, done func(error)) {
	done(c.refusal)
	if c.eager {
		c.Message(message("first"))
	}
}

func (c scriptedConn) Unsubscribe(_ pubsub.Kind, _ []string, done func(error)) {
	if c.eager {
		c.Message(message("last"))
	}
	done(nil)
}

func (c scriptedConn) Track(keys []string, done func(error)) {
	c.mu.Lock()
	c.tracked = append(c.tracked, keys...)
	c.mu.Unlock()
	if c.eager {
		c.Invalidate([][]byte{[]byte(keys[0])})
		time.Sleep(5 * time.Millisecond) // gives the writer a chance to send the invalidation too early
	}
	done(c.refusal)
}

func (c scriptedConn) Mark(done func(pubsub.Mark, error)) { done(1, c.refusal) }

func (c scriptedConn) TrackSince(_ pubsub.Mark, keys []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tracked = append(c.tracked, keys...)
}

func (c scriptedConn) Broadcast(_ []string, done func(error)) { done(c.refusal) }
func (c scriptedConn) IgnoreWriter(uint64)                    {}
func (c scriptedConn) Untrack(done func(error))               { done(nil) }
func (c scriptedConn) Close()                                 {}

// resp3 returns a connection that speaks RESP3 and has sent some commands.
func resp3(t *testing.T, address string, commands ...string) *servertest.Conn {
	t.Helper()
	c := servertest.Dial(t, address)
	c.DoInline("HELLO 3")
	for _, command := range commands {
		if answer := c.DoInline(command); answer[0] == '-' {
			t.Fatalf("%s: %s", command, answer)
		}
	}
	return c
}

// sendAndQuit sends commands and QUIT in one write, and returns the output before the reply to QUIT. In the commands and
// in the output, "|" stands for a line end.
func sendAndQuit(c *servertest.Conn, commands string) string {
	c.SendRaw(strings.ReplaceAll(commands+"|QUIT|", "|", "\r\n"))
	return strings.TrimSuffix(strings.ReplaceAll(c.ReceiveRest(), "\r\n", "|"), "|+OK|")
}

func TestMessagesComeBetweenTheirConfirmations(t *testing.T) {
	_, address := startLeased(t, (&scriptedHub{eager: true}).serve(Config{}), nil)
	const first, last = ">3|$7|message|$1|c|$5|first|", ">3|$7|message|$1|c|$4|last|"
	const subscribed = ":1|_|>3|$9|subscribe|$1|c|:1|" + first
	for commands, want := range map[string]string{
		"INCR a|GET b|SUBSCRIBE c|UNSUBSCRIBE|PING": subscribed + last + ">3|$11|unsubscribe|$1|c|:0|+PONG",
		"INCR x|GET b|SUBSCRIBE c|RESET|PING":       subscribed + last + "+RESET|+PONG",
	} {
		if got := sendAndQuit(resp3(t, address), commands); got != want {
			t.Errorf("%s:\n got %s\nwant %s", commands, got, want)
		}
	}
}

func TestAnInvalidationFollowsItsRead(t *testing.T) {
	const invalidation = ">2|$10|invalidate|*1|$1|b"
	for name, hub := range map[string]*scriptedHub{"changed at once": {eager: true}, "not registered": {refusal: pubsub.ErrUnavailable}} {
		_, address := startLeased(t, hub.serve(Config{}), nil)
		for commands, want := range map[string]string{
			"GET b":                 "_|",
			"MULTI|GET b|EXEC":      "+OK|+QUEUED|*1|_|",
			"MULTI|GET b|PING|EXEC": "+OK|+QUEUED|+QUEUED|*2|_|+PONG|",
		} {
			c := resp3(t, address, "CLIENT TRACKING ON")
			got := c.DoInline(strings.ReplaceAll(commands, "|", "\r\n"))
			for range strings.Count(commands, "|") + 1 {
				got += c.ReceiveRaw()
			}
			if got = strings.ReplaceAll(got, "\r\n", "|"); got != want+invalidation+"|" {
				t.Errorf("%s, %s: %s", name, commands, got)
			}
		}
	}
}

// Each row names the keys that must be registered before a read is submitted, and the keys that must be read at the leader.
func TestWhichReadsAreTracked(t *testing.T) {
	for _, test := range []struct{ mode, commands, registered, linearizable string }{
		{"", "GET a|SET w 1|MGET {b}1 {b}2", "a {b}1 {b}2", "a {b}1"},
		{"", "MGET a b", "a b", "a"},
		{"", "MULTI|GET a|DISCARD|MULTI|GET b|PING|EXEC", "b", "b"},
		{"OPTIN", "GET a|CLIENT CACHING YES|GET b|GET c", "b", "b"},
		{"OPTIN", "CLIENT CACHING YES|MULTI|PTTL b|GET b|EXEC|GET c", "b b", "b"},
		{"OPTOUT", "CLIENT CACHING NO|GET a|GET b", "b", "b"},
		{"BCAST", "GET a", "", "a"},
		{"", "CLIENT TRACKING OFF|GET a", "", ""},
	} {
		hub, f := &scriptedHub{}, newFake()
		var linearizable []string
		f.verdict = func(call *router.Call) error {
			key := string(call.Ops[0].Key)
			if call.Linearizable && !call.Ops[0].IsWrite() {
				linearizable = append(linearizable, key)
				if test.mode != "BCAST" && !slices.Contains(strings.Fields(hub.trackedKeys()), key) {
					t.Errorf("%v: %s was read before it was registered", test, key)
				}
			}
			return nil
		}
		direct := &leased{fake: f}
		_, replicaPort := startBothPorts(t, f, hub.serve(Config{ReadDirect: direct.readDirect}))
		sendAndQuit(resp3(t, replicaPort, "CLIENT TRACKING ON "+test.mode), test.commands)
		f.mu.Lock()
		slices.Sort(linearizable)
		if hub.trackedKeys() != test.registered || strings.Join(linearizable, " ") != test.linearizable {
			t.Errorf("%v: registered %q, and read %q at the leader", test, hub.trackedKeys(), linearizable)
		}
		f.mu.Unlock()
	}
}

func TestPushesPassABlockedCommand(t *testing.T) {
	hub := &scriptedHub{}
	s, address := start(t, hub.serve(Config{}))
	c := resp3(t, address, "SUBSCRIBE c")
	c.SendRaw("BLPOP list 0\r\n")
	untilBlocked(t, s, 1)
	hub.receiver(0).Message(message("hello"))
	if got := c.ReceiveRaw(); !strings.Contains(got, "hello") {
		t.Errorf("got %q", got)
	}
}

func TestAGapClosesASubscriberBehindItsMessages(t *testing.T) {
	hub := &scriptedHub{}
	s, address := start(t, hub.serve(Config{}))
	c := resp3(t, address, "SUBSCRIBE c")
	hub.receiver(0).Message(message("1"))
	hub.receiver(0).Lost(errors.New("gap"))
	c.ExpectRest(">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\n1\r\n")
	if !untilClosed(s) || s.Stats().Pushes != (PushStats{ClosedGap: 1}) {
		t.Errorf("%+v", s.Stats())
	}
}

// A hubWithGap reports a gap just before it subscribes to the channel "gap", or ends any subscription.
type hubWithGap struct{ scriptedConn }

func (h hubWithGap) Subscribe(_ pubsub.Kind, names []string, done func(error)) {
	if names[0] == "gap" {
		h.Lost(errors.New("gap"))
	}
	done(nil)
}

func (h hubWithGap) Unsubscribe(_ pubsub.Kind, _ []string, done func(error)) {
	h.Lost(errors.New("gap"))
	done(nil)
}

// If the server dropped the confirmation and continued, the client would mistake the reply to PING for it.
func TestNoReplyFollowsADroppedConfirmation(t *testing.T) {
	config := (&scriptedHub{}).serve(Config{})
	config.openHub = func(r pubsub.Receiver) hubConn { return hubWithGap{scriptedConn{Receiver: r}} }
	_, address := start(t, config)
	for _, command := range []string{"SUBSCRIBE gap", "UNSUBSCRIBE c"} {
		c := resp3(t, address, "SUBSCRIBE c")
		c.SendRaw(command + "\r\nPING\r\n")
		c.ExpectRest("")
	}
}

// Long names would keep the hub busy, or make its requests to other nodes too large.
func TestNamesForTheHubAreLimited(t *testing.T) {
	_, address := start(t, (&scriptedHub{}).serve(Config{}))
	socket := servertest.Dial(t, address)
	for _, test := range []struct {
		command string
		limit   int
		want    string
	}{
		{"PSUBSCRIBE a", 1 << 10, "-ERR pattern of 1025 bytes exceeds the limit of 1024"},
		{"SUBSCRIBE a", 16 << 10, "-ERR channel name of 16385 bytes"},
		{"SSUBSCRIBE", 16 << 10, "-ERR channel name of 16385 bytes"},
		{"CLIENT TRACKING ON BCAST PREFIX", 16 << 10, "-ERR prefix of 16385 bytes"},
		{"PUBSUB CHANNELS", 1 << 10, "-ERR pattern of 1025 bytes"},
		{"PUBSUB NUMSUB a", 16<<20 - 1, "-ERR the channel names exceed a limit"},
	} {
		socket.Send(append(strings.Fields(test.command), strings.Repeat("x", test.limit+1))...)
		if got := socket.ReceiveRaw(); !strings.HasPrefix(got, test.want) {
			t.Fatalf("%s: got %q, want %q", test.command, got, test.want)
		}
	}
}

func TestTrackingWaitsForTheLevelOfANewCluster(t *testing.T) {
	f := newFakeAt(store.ApplicationLevel - 1)
	_, address := start(t, (&scriptedHub{}).serve(Config{Store: f, levelTimeout: time.Minute}))
	time.AfterFunc(50*time.Millisecond, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.nodes.Level++
	})
	resp3(t, address).Expect("CLIENT TRACKING ON", "+OK\r\n")
}

// A subscriber that reads nothing is closed at the limit, also if its own commands move its output to the backlog.
// Another subscriber meanwhile receives everything.
func TestASlowSubscriberIsClosed(t *testing.T) {
	for name, test := range map[string]struct {
		config      Config
		sends       string
		least, most int // in MiB, including what the socket buffers hold
	}{
		"silent":       {Config{}, "", 31, 48},
		"sending":      {Config{}, "SUBSCRIBE d\r\n", 31, 48},
		"node's limit": {Config{MaxTotalUnreadBytes: 4 << 20, MemoryTimeout: 10 * stuckTime}, "", 4, 20},
	} {
		hub := &scriptedHub{}
		s, address := start(t, hub.serve(test.config))
		slow, fast := resp3(t, address, "SUBSCRIBE c"), resp3(t, address, "SUBSCRIBE c")
		sent := 0
		for ; s.Stats().Pushes.ClosedSlow == 0 && sent <= test.most; sent++ {
			m := message(strings.Repeat("x", 1<<20))
			hub.receiver(0).Message(m)
			hub.receiver(1).Message(m)
			if got := fast.ReceiveRaw(); len(got) < len(m.Payload) {
				t.Fatalf("%s: %q", name, got)
			}
			time.Sleep(time.Millisecond)
			if sent == 16 {
				_, _ = io.WriteString(slow, test.sends)
				time.Sleep(11 * stuckTime)
			}
		}
		if sent < test.least || sent > test.most {
			t.Errorf("%s: closed after %d MiB", name, sent)
		}
		if !eventually(func() bool { return s.Stats().Pushes == PushStats{Subscribers: 1, ClosedSlow: 1} }) {
			t.Errorf("%s: %+v", name, s.Stats())
		}
	}
}

func TestSubscribersAndMonitorsAreNotIdle(t *testing.T) {
	s, address := start(t, (&scriptedHub{}).serve(Config{IdleTimeout: 500 * time.Millisecond}))
	subscriber := resp3(t, address, "SUBSCRIBE c")
	former := resp3(t, address, "SUBSCRIBE c", "UNSUBSCRIBE")
	resp3(t, address, "MONITOR")
	former.ExpectRest("")
	time.Sleep(100 * time.Millisecond)
	subscriber.Expect("PING", "+PONG\r\n")
	if got := s.Stats().Pushes; got.Monitors != 1 {
		t.Errorf("%+v", got)
	}
}

func TestClientListAndKillKnowSubscribers(t *testing.T) {
	_, address := start(t, (&scriptedHub{}).serve(Config{}))
	subscriber := resp3(t, address, "CLIENT TRACKING ON BCAST", "SUBSCRIBE c", "PSUBSCRIBE p", "PSUBSCRIBE q", "SSUBSCRIBE s")
	c := resp3(t, address)
	list := c.DoInline("CLIENT LIST TYPE pubsub")
	if strings.Count(list, "id=") != 1 || !strings.Contains(list, "flags=PtB db=0 sub=1 psub=2 ssub=1 ") || !strings.Contains(list, "redir=0") {
		t.Error(list)
	}
	c.Expect("CLIENT KILL TYPE normal", ":0\r\n")
	c.Expect("CLIENT KILL TYPE pubsub", ":1\r\n")
	subscriber.ExpectRest("")
}

func TestAMessageWaitsForEarlierWrites(t *testing.T) {
	for commands, waits := range map[string]bool{
		"SET a 1|PUBLISH c 1":                          true,
		"SET a 1|GET b|SPUBLISH c 1":                   true,
		"SET a 1|MULTI|SET b 1|PUBLISH c 1|EXEC":       true,
		"MULTI|SET a 1|PUBLISH c 1|EXEC|PUBLISH c 2":   true,
		"PUBLISH c 1|PUBLISH c 2":                      false,
		"GET a|PUBLISH c 1|SET a 1|MULTI|SET b 1|EXEC": false,
	} {
		f := newFake()
		var answered atomic.Int32
		f.late = func(calls []*router.Call) {
			if n := len(f.batchesSoFar()); int(answered.Load()) != n-1 {
				t.Errorf("%s: submitted before the earlier write was done", commands)
			}
			time.AfterFunc(10*time.Millisecond, func() {
				answered.Add(1)
				finish(calls)
			})
		}
		_, address := start(t, Config{Store: f})
		sendAndQuit(resp3(t, address), commands)
		if got := f.batchesSoFar(); (len(got) == 2) != waits {
			t.Errorf("%s: submitted as %v", commands, got)
		}
	}
}

func TestBroadcastsReachRestrictedUserWithAllKeys(t *testing.T) {
	hub := &scriptedHub{}
	_, address := startWithUsers(t, hub.serve(Config{}))
	c := resp3(t, address, "ACL SETUSER ann on >secret +@all -flushall ~*", "AUTH ann secret", "CLIENT TRACKING ON BCAST")
	hub.receiver(0).Invalidate([][]byte{[]byte("any")})
	if got := sendAndQuit(c, "PING"); got != ">2|$10|invalidate|*1|$3|any|+PONG" {
		t.Error(got)
	}
}

func TestBroadcastsNameOnlyPermittedKeys(t *testing.T) {
	hub := &scriptedHub{}
	_, address := startWithUsers(t, hub.serve(Config{}))
	resp3(t, address, "ACL SETUSER ann on >secret +@all ~mine*")
	c := resp3(t, address, "AUTH ann secret", "CLIENT TRACKING ON BCAST")
	hub.receiver(0).Invalidate([][]byte{[]byte("theirs")})
	hub.receiver(0).Invalidate([][]byte{[]byte("theirs"), []byte("mine")})
	if got := sendAndQuit(c, "PING"); got != ">2|$10|invalidate|*1|$4|mine|+PONG" {
		t.Error(got)
	}
}
