package tcp

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

const rightPassword = "open-sesame"

var userHello = hello{Identity: Identity{Node: actors.ClientBit | 5}, version: Version, class: small, verdict: AsUser}

// A testGuest admits any user whose password begins with rightPassword, and counts what arrives.
type testGuest struct {
	text
	messages, bytes atomic.Int64
	revoked         atomic.Bool
}

func (g *testGuest) Deliver(_, _ actors.Ref, _ actors.Message) { g.messages.Add(1) }
func (g *testGuest) Pace(bytes int)                            { g.bytes.Add(int64(bytes)) }
func (g *testGuest) Revoked() bool                             { return g.revoked.Load() }

func (g *testGuest) admit(user string, password []byte, _ net.Addr) (Guest, error) {
	switch {
	case user == "early":
		return nil, errors.New("not ready")
	case !strings.HasPrefix(string(password), rightPassword):
		return nil, ErrLogin
	}
	return g, nil
}

func startWithGuest(t *testing.T, limits Limits) (*process, *testGuest) {
	g := new(testGuest)
	return start(t, Config{Node: 1, Secret: secretOf(t, oldSecret), Admit: g.admit, Limits: limits}), g
}

// logIn runs a whole login, and checks that the acceptor reveals its identity only to a user with the right password.
func logIn(t *testing.T, addr string, h hello, l Login, want Verdict) net.Conn {
	t.Helper()
	conn := raw(t, addr, h.append(nil))
	asked, err := spoken.readHello(conn)
	if err != nil || asked.Identity != (Identity{}) {
		t.Fatalf("the first answer is %+v, %v", asked, err)
	}
	answer, err := sendLogin(conn, &l, h, asked)
	isUnverified := want == WrongPassword || want == NoLoginsYet
	if err != nil || answer.verdict != want || (isUnverified && answer.Identity != Identity{}) {
		t.Errorf("user %.20q: the answer is %+v, %v; want verdict %d", l.user, answer, err, want)
	}
	return conn
}

func TestOnlyGuestReceivesMessagesOfUser(t *testing.T) {
	t.Parallel()
	a, g := startWithGuest(t, quick)
	conn := logIn(t, a.addr(), userHello, Login{"ann", rightPassword}, Accepted)
	conn.Write(frames("one", "two"))
	eventually(t, "two paced messages", func() bool { return g.messages.Load() == 2 && g.bytes.Load() > 0 })
	if len(a.letters) > 0 {
		t.Error("a message has bypassed the guest")
	}
	g.revoked.Store(true)
	ends(t, conn)
}

func TestRefusedLogins(t *testing.T) {
	a, g := startWithGuest(t, quick)
	ann := Login{"ann", rightPassword}
	logIn(t, a.addr(), userHello, Login{"ann", "wrong"}, WrongPassword)
	logIn(t, a.addr(), userHello, Login{"early", rightPassword}, NoLoginsYet)
	for _, claim := range []func(*hello){
		func(h *hello) { h.Node = 2 },
		func(h *hello) { h.Node = 0 },
		func(h *hello) { h.Node, h.class = 2, probe },
		func(h *hello) { h.Incarnation = 9 },
		func(h *hello) { h.Directory = 9 },
	} {
		h := userHello
		h.Cluster = 7
		claim(&h)
		logIn(t, a.addr(), h, ann, Malformed)
	}
	for _, c := range []Config{{}, {Secret: a.config.Secret, SecretOptional: true}} {
		c.Node, c.Admit = 1, g.admit
		logIn(t, start(t, c).addr(), userHello, ann, NoLogins)
	}
}

func TestUserCannotClaimIDOfAnotherClient(t *testing.T) {
	a, _ := startWithGuest(t, quick)
	logIn(t, a.addr(), userHello, Login{"ann", rightPassword}, Accepted)
	h := userHello
	h.class = bulk
	logIn(t, a.addr(), h, Login{"bob", rightPassword}, Malformed)
	logIn(t, a.addr(), h, Login{"ann", rightPassword}, Accepted)

	h.Node++
	start(t, Config{Node: h.Node, Secret: a.config.Secret, Peers: map[actors.NodeID]string{1: a.addr()}}).talk(a, "m")
	logIn(t, a.addr(), h, Login{"ann", rightPassword}, Malformed)
}

func TestUsersLeaveConnectionsForOperators(t *testing.T) {
	a, _ := startWithGuest(t, Limits{Connections: 64})
	h, limit := userHello, a.clientConnectionLimit()
	for range limit - limit/16 {
		logIn(t, a.addr(), h, Login{"ann", rightPassword}, Accepted)
		h.Node++
	}
	logIn(t, a.addr(), h, Login{"ann", rightPassword}, TooManyConnections)
	start(t, Config{Node: h.Node, Secret: a.config.Secret, Peers: map[actors.NodeID]string{1: a.addr()}}).talk(a, "m")
}

func TestLimitsOfLogin(t *testing.T) {
	a, _ := startWithGuest(t, Limits{HandshakeTime: time.Hour})
	longest := Login{strings.Repeat("u", maxUserBytes), fmt.Sprintf("%-*s", maxPasswordBytes, rightPassword)}
	logIn(t, a.addr(), userHello, longest, Accepted)
	for _, l := range []Login{{longest.user + "u", ""}, {"", longest.password + "p"}} {
		if _, err := NewLogin(l.user, l.password); err == nil {
			t.Errorf("NewLogin accepts %d and %d bytes", len(l.user), len(l.password))
		}
	}
	for _, tooLong := range []string{"\x01\x01", "\x00\x00\x01\x40"} { // only the lengths are sent
		ends(t, raw(t, a.addr(), append(userHello.append(nil), tooLong...)))
	}
}

func TestStalledLoginIsClosed(t *testing.T) {
	stalled := append(userHello.append(nil), "\x03\x00ann\x09\x00open"...)
	a, _ := startWithGuest(t, Limits{HandshakeTime: 20 * time.Millisecond})
	ends(t, raw(t, a.addr(), stalled))

	a, _ = startWithGuest(t, Limits{HandshakeTime: time.Hour, Handshakes: 1})
	first := raw(t, a.addr(), stalled)
	logIn(t, a.addr(), userHello, Login{"ann", rightPassword}, Accepted)
	ends(t, first)
}

func TestEarlierReleaseGetsNoPassword(t *testing.T) {
	for _, verdict := range []Verdict{Accepted, Waiting, SecretRequired} {
		rest := make(chan []byte, 1)
		addr := host(t, func(conn net.Conn) {
			h, _ := spoken.readHello(conn)
			conn.Write(h.anonymousAnswer(verdict).append(nil))
			b, _ := io.ReadAll(conn)
			rest <- b
		})
		_, err := Credentials{Login: &Login{"ann", rightPassword}}.probe(t.Context(), Identity{}, addr)
		if r, isRefusal := errors.AsType[*Refusal](err); !isRefusal || r.Verdict != NoLogins || len(<-rest) > 0 {
			t.Errorf("after verdict %d: %v", verdict, err)
		}
	}
}

func TestRefusedLoginIsReportedWithoutPassword(t *testing.T) {
	a, _ := startWithGuest(t, quick)
	var log logbook
	var refusedBy atomic.Uint64
	config := Config{
		Node: userHello.Node, Peers: map[actors.NodeID]string{1: a.addr()}, Codec: text{}, Deliver: a.config.Deliver, Log: slogTo(&log),
		Login: &Login{"ann", "mistyped"}, OnLoginRefused: func(id actors.NodeID) { refusedBy.Store(uint64(id)) },
	}
	client, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	client.Send(actors.Ref{Node: config.Node, Name: "a"}, a.ref("b"), "m")
	a.logs(ErrLogin.Error())
	eventually(t, "the report", func() bool { return refusedBy.Load() == 1 && strings.Contains(log.String(), ErrLogin.Error()) })
	if shown := fmt.Sprintf("%s %s %#v", a.log, &log, config.Login); strings.Contains(shown, "mistyped") {
		t.Error(shown)
	}
}
