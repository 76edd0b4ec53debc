package gate

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/detour"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

const (
	shopRules = "+@all -@dangerous ~shop:* &shop:*"
	startTime = raft.Stamp(1000 * time.Hour)
)

var (
	sender  = actors.Ref{Node: wire.ClientID(7), Name: wire.RouterName + "1"}
	replica = message.PeerName(wire.Group(0))
)

// A bench is a gate with one connection of the user "shop". It records what the last message has caused.
type bench struct {
	*Gate
	conn             *Conn
	now              time.Duration
	passed, answered actors.Message
	denials          []Denial
	polls            int
}

func newBench(t testing.TB, rules string) *bench {
	b := new(bench)
	b.Gate = New(Config{
		Self:     1,
		Now:      func() time.Duration { return b.now },
		Reply:    func(_, _ actors.Ref, m actors.Message) { b.answered = m },
		OnDenial: func(d Denial) { b.denials = append(b.denials, d) },
		Password: func(password []byte) bool { return string(password) == "from the file" },
		Deliver: func(_, _ actors.Ref, m actors.Message) {
			if _, isPoll := m.(pollTime); isPoll {
				b.polls++
			} else {
				b.passed = m
			}
		},
	})
	b.SetMap(ring.Map{Level: store.Level, Members: []ring.Member{{ID: 1}}, Owners: [][]ring.NodeID{{1}, {1}}}, 1<<20)
	b.SetTime(startTime)
	b.setRules(rules)
	var err error
	if b.conn, err = b.Login("shop", []byte("secret"), "client"); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *bench) setRules(rules string) {
	text := strings.ReplaceAll("on >secret "+rules, " ", "\n")
	b.SetUsers(directory.Users{List: []directory.User{{Name: "other", Rules: text}, {Name: "shop", Rules: text}}}, directory.Admitted)
}

// send reports whether a message passes.
func (b *bench) send(to string, m actors.Message) bool {
	b.passed, b.answered, b.denials = nil, nil, nil
	b.conn.Deliver(sender, actors.Ref{Node: 1, Name: to}, m)
	return b.passed != nil
}

func (b *bench) passedCommand() store.Command {
	c, _ := store.DecodeCommand(b.passed.(message.Request).Body)
	return c
}

func requestFor(ops ...store.Op) message.Request {
	c := store.Command{Ops: ops}
	if c.IsWrite() {
		c.Session = store.Session{ID: 1, Born: uint64(startTime), Serial: 1}
	}
	return message.Request{Read: !c.IsWrite(), Body: c.AppendTo(nil)}
}

func put(key string) store.Op {
	return store.Op{Kind: store.Put, Key: []byte(key), Value: []byte("new")}
}

func TestLogin(t *testing.T) {
	b := newBench(t, shopRules)
	for _, login := range [][2]string{{"shop", "wrong"}, {"nobody", "secret"}, {"default", ""}, {"shop", "from the file"}} {
		b.denials = nil
		_, err := b.Login(login[0], []byte(login[1]), "client")
		if !errors.Is(err, ErrWrongPassword) || !slices.Equal(b.denials, []Denial{{"auth", atTopLevel, "AUTH", login[0], "client"}}) {
			t.Errorf("%q: %v, and the log has %v", login, err, b.denials)
		}
	}
	if _, err := b.Login("default", []byte("from the file"), "client"); err != nil {
		t.Error(err)
	}
	b.SetMap(ring.Map{Level: store.FidelityLevel - 1}, 0)
	if _, err := b.Login("shop", []byte("secret"), "client"); !errors.Is(err, ErrNotReady) {
		t.Errorf("below the feature level: %v", err)
	}
}

func TestChangedUserAppliesToOpenConnections(t *testing.T) {
	b, q := newBench(t, "+@read ~shop:*"), requestFor(put("shop:1"))
	if b.send(replica, q) {
		t.Error("a reader has written")
	}
	b.setRules(shopRules)
	if !b.send(replica, q) {
		t.Errorf("the new rules do not apply: %v", b.answered)
	}
	b.SetUsers(directory.Users{}, directory.Admitted)
	b.setRules(shopRules)
	if b.send(replica, q) || !b.conn.Revoked() {
		t.Error("a new user has inherited the connection of a deleted user")
	}
}

func TestOnlyPartitionsAreReachable(t *testing.T) {
	b := newBench(t, "+@all ~* &*")
	names := []string{replica, wire.CoordinatorName, message.PeerName(wire.DirectoryGroup), "peer/0", "peer/3", "peer/01", wire.Name, Name}
	for i, name := range names {
		direct := b.send(name, message.Request{Read: true})
		indirect := b.send(detour.Name, message.Request{Read: true, Target: &actors.Ref{Node: 1, Name: name}})
		if want := i < 2; direct != want || indirect != want {
			t.Errorf("%s: reached directly: %v; on a detour: %v", name, direct, indirect)
		}
	}
}

func TestOperationNeedsTheCommandThatCouldDoTheSame(t *testing.T) {
	key := []byte("k")
	values := func(from, to, match string) store.Op {
		return store.Op{Kind: store.Scan, WithValues: true, Key: []byte(from), End: []byte(to), Match: []byte(match)}
	}
	for _, c := range []struct {
		rules string
		op    store.Op
		want  string
	}{
		{"+mset ~k", put("k").As("mset"), ""},
		{"+mset ~k", put("k"), "command set"},
		{"+setnx ~k", put("k").As("setnx"), "command put"},
		{"+get +lpush ~k", put("k").As("get"), "command put"},
		{"+incr ~k", store.Op{Kind: store.Add, Key: key, Delta: 5}.As("incr"), "command add"},
		{"+@all %W~k", store.Op{Kind: store.Put, Key: key, If: store.IfValue}, "key k"},
		{"+@all %W~k", store.Op{Kind: store.Append, Key: key, ReturnOld: true}, "key k"},
		{"+del ~k", store.Op{Kind: store.Delete, Key: key, ReturnOld: true}, "command get"},
		{"+flushdb", store.Op{Kind: store.Clear}.As("flushdb"), "command clear"},
		{"+get ~k", store.Op{Kind: store.Get, Key: key, DB: 1}, "command select"},
		{"+get +select|1 ~k", store.Op{Kind: store.Get, Key: key, DB: 1}, ""},
		{"~*", store.Op{Kind: store.Require, Key: key}, ""},
		{"+@all ~a", store.Op{Kind: store.Require, Key: key}, "key k"},
		{"+@read ~k", store.PieceOp(key, 0), "command write"},
		{"+@read ~a:*", values("a:", "a;", ""), ""},
		{"+@read ~a:*", values("", "", "a:1*"), ""},
		{"+@read ~a:*", values("a:", "a;1", ""), "key a*"},
		{"+@read ~a:*", values("a:", "", "?:*"), "key *"},
		{"+@read %W~a:*", values("", "", "a:*"), "key a:*"},
		{"+get %R~a:*", store.FollowOp(0, "a:b", nil), ""},
		{"+get ~*", store.FollowOp(0, "", nil), ""},
		{"+get ~a:*", store.FollowOp(0, "", nil), "key *"},
		{"+get ~a:*", store.FollowOp(0, "a", nil), "key a*"},
		{"+get ~a:", store.FollowOp(0, "a:", nil), "key a:*"},
		{"+get ~a:*b", store.FollowOp(0, "a:", nil), "key a:*"},
		{"+get ~[ab]*", store.FollowOp(0, "[ab]", nil), "key [ab]*"},
		{`+get ~a\*`, store.FollowOp(0, `a\`, nil), `key a\*`},
		{"+get %W~a:*", store.FollowOp(0, "a:", nil), "key a:*"},
		{"+@all -get ~*", store.FollowOp(0, "a:", nil).As("mget"), "command get"},
		{"+get ~a:*", store.FollowOp(1, "a:", nil), "command select"},
		{"+get +select|1 ~a:*", store.FollowOp(1, "a:", nil), ""},
	} {
		b, got := newBench(t, c.rules), ""
		if !b.send(replica, requestFor(c.op)) {
			got = b.denials[0].Reason + " " + b.denials[0].Object
		}
		if got != c.want {
			t.Errorf("%s, %v: denied %q, want %q", c.rules, c.op, got, c.want)
		}
	}
}

func TestWaiterNeedsABlockingCommand(t *testing.T) {
	b := newBench(t, "+@all ~jobs %R~read")
	for key, want := range map[string]bool{"jobs": true, "read": false, "other": false, message.AllKeys: false} {
		wait := &message.Wait{Step: message.Join, Keys: []string{key}, Type: uint8(collection.ListType)}
		if got := b.send(replica, message.Request{Wait: wait}); got != want {
			t.Errorf("waiting for %q is permitted: %v", key, got)
		}
	}
}

func TestWaiterForALockNeedsSet(t *testing.T) {
	for rules, want := range map[string]bool{"+set ~lock": true, "+@all -set ~lock": false, "+set %R~lock": false, "+set ~other": false} {
		wait := &message.Wait{Step: message.Join, Keys: []string{"lock"}, Type: uint8(collection.None)}
		if got := newBench(t, rules).send(replica, message.Request{Wait: wait}); got != want {
			t.Errorf("with the rules %q, waiting is permitted: %v", rules, got)
		}
	}
}

func TestUsersHaveSeparateSessions(t *testing.T) {
	idOf := func(user string) uint64 {
		b := newBench(t, shopRules)
		b.conn, _ = b.Login(user, []byte("secret"), "client")
		b.send(replica, requestFor(put("shop:1")))
		return b.passedCommand().Session.ID
	}
	if id := idOf("shop"); id == 1 || id != idOf("shop") || id == idOf("other") {
		t.Errorf("the session ID %d must depend on the user, and not on the node", id)
	}
}

func TestUserCannotFillTheSessionsOfAStore(t *testing.T) {
	b := newBench(t, shopRules)
	use := func(id uint64) bool {
		return b.send(replica, message.Request{Body: store.Command{Session: store.Session{ID: id, Serial: 1}}.AppendTo(nil)})
	}
	next := uint64(1)
	for ; use(next); next++ {
		if next > store.MaxSessions/2 {
			t.Fatalf("the user has %d sessions", next)
		}
	}
	if !use(1) {
		t.Error("an existing session was refused")
	}
	b.now += time.Duration(store.SessionTTL) + time.Second
	if !use(next) {
		t.Error("expired sessions still count")
	}
}

func TestUserCannotAdvanceTheClock(t *testing.T) {
	write, read := requestFor(put("shop:1")), requestFor(store.Op{Kind: store.Size})
	for i, with := range []func(raft.Stamp) message.Request{
		func(s raft.Stamp) message.Request { return message.Request{Body: write.Body, Seen: s} },
		func(s raft.Stamp) message.Request { return message.Request{Read: true, Body: read.Body, Seen: s} },
		func(s raft.Stamp) message.Request { return message.Request{Read: true, Reached: s} },
		func(s raft.Stamp) message.Request { return message.Request{Read: true, Close: s} },
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			b, ahead := newBench(t, shopRules), startTime+raft.Stamp(time.Hour)
			passes := func(s raft.Stamp) bool { return b.send(wire.CoordinatorName, with(s)) }
			if !passes(startTime+raft.TermStampGap) || passes(ahead) || passes(raft.MaxStamp) || b.polls != 1 {
				t.Errorf("only stamps near the time may pass, with one poll instead of %d", b.polls)
			}
			b.learn(ahead)
			if !passes(ahead) || passes(ahead+1) {
				t.Error("stamps must pass exactly up to a reported stamp")
			}
		})
	}
}
