package tcp

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
)

const oldSecret, newSecret = "the old secret, 0123", "the new secret, 4567"

func secretOf(t testing.TB, values ...string) *Secret {
	t.Helper()
	s, err := NewSecret(strings.Join(values, "\n"))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSecretHandshake(t *testing.T) {
	files := tcptest.NewAuthority(t).Issue(t.TempDir(), tcptest.Leaf{Hosts: []string{"127.0.0.1"}})
	secured, err := LoadTLS(Files{Cert: files.Cert, Key: files.Key, CA: files.CA}, nil)
	if err != nil {
		t.Fatal(err)
	}
	old, next, both := secretOf(t, oldSecret), secretOf(t, newSecret), secretOf(t, oldSecret, newSecret)
	for name, test := range map[string]struct {
		dialler, acceptor Config
		want              Verdict
	}{
		"same":                {Config{Secret: old}, Config{Secret: old}, Accepted},
		"dialler rotates":     {Config{Secret: both}, Config{Secret: next}, Accepted},
		"acceptor rotates":    {Config{Secret: next}, Config{Secret: both}, Accepted},
		"strict dialler":      {Config{Secret: both.Strict()}, Config{Secret: next}, Accepted},
		"strict acceptor":     {Config{Secret: next}, Config{Secret: both.Strict()}, Accepted},
		"different, strict":   {Config{Secret: old.Strict()}, Config{Secret: next.Strict()}, WrongSecret},
		"optional acceptor":   {Config{}, Config{Secret: old, SecretOptional: true}, Accepted},
		"optional dialler":    {Config{Secret: old, SecretOptional: true}, Config{}, Accepted},
		"optional and strict": {Config{Secret: old, SecretOptional: true}, Config{Secret: old}, Accepted},
		"different":           {Config{Secret: old}, Config{Secret: next}, WrongSecret},
		"different, optional": {Config{Secret: old, SecretOptional: true}, Config{Secret: next, SecretOptional: true}, WrongSecret},
		"dialler has none":    {Config{}, Config{Secret: old}, SecretRequired},
		"acceptor has none":   {Config{Secret: old}, Config{}, NoSecret},
	} {
		for _, withTLS := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", TLS ", withTLS), func(t *testing.T) {
				if withTLS {
					test.dialler.TLS, test.acceptor.TLS = secured, secured
				}
				test.acceptor.Node, test.dialler.Node = 1, 2
				a, b := start(t, test.acceptor), start(t, test.dialler)
				b.Learn(1, a.addr())
				id, err := test.dialler.credentials().probe(t.Context(), Identity{}, a.addr())
				if test.want == Accepted {
					b.talk(a, "m")
					if err != nil || id.Node != 1 {
						t.Errorf("probe: %+v, %v", id, err)
					}
					return
				}
				r, _ := errors.AsType[*Refusal](err)
				if !errors.Is(err, ErrSecret) || r.Verdict != test.want || r.Acceptor != (Identity{}) {
					t.Fatalf("probe: %v (%+v), want verdict %d and no identity", err, r, test.want)
				}
				b.Send(b.ref("a"), a.ref("b"), "m")
				b.logs(r.Error())
				if len(a.letters) > 0 {
					t.Error("the message was delivered")
				}
			})
		}
	}
}

// recordHandshake connects through a proxy and returns what each side sent.
func recordHandshake(t *testing.T, acceptor *process, s *Secret) (dialled, answered []byte) {
	var up, down logbook
	proxy := host(t, func(conn net.Conn) {
		if to, err := net.Dial("tcp", acceptor.addr()); err == nil {
			defer to.Close()
			go io.Copy(conn, io.TeeReader(to, &down))
			io.Copy(to, io.TeeReader(conn, &up))
		}
	})
	conn, _, err := spoken.dial(t.Context(), proxy, Credentials{Secret: s}, quick.withDefaults(), nodeTwo, Identity{})
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	return []byte(up.String()), []byte(down.String())
}

var nodeTwo = hello{Identity: Identity{Node: 2, Cluster: 7, Incarnation: 1}, version: Version, class: small, verdict: Challenge, peer: 1}

// challenged opens a connection, sends h, and returns the connection and the acceptor's challenge.
func challenged(t *testing.T, addr string, h hello) (net.Conn, *challenge) {
	t.Helper()
	conn, c := raw(t, addr, h.append(nil)), &challenge{hello: h}
	want := h.anonymousAnswer(Challenge)
	want.Incarnation = knowsDerivedKeys
	if answer, err := spoken.readHello(conn); err != nil || answer != want {
		t.Fatalf("answer %+v, %v", answer, err)
	}
	if _, err := io.ReadFull(conn, c.acceptorNonce[:]); err != nil {
		t.Fatal(err)
	}
	return conn, c
}

func TestAcceptorRefusesFalseProofs(t *testing.T) {
	s := secretOf(t, oldSecret)
	a := start(t, Config{Node: 1, Secret: s})
	dialled, answered := recordHandshake(t, a, s)
	for _, hidden := range [][]byte{[]byte(oldSecret), s.current().derived[0][:], s.current().hashes[0][:]} {
		if bytes.Contains(slices.Concat(dialled, answered, []byte(a.log.String())), hidden) {
			t.Error("the secret was sent or logged")
		}
	}
	member := start(t, Config{Node: 2, Secret: s, Peers: map[actors.NodeID]string{1: a.addr()}})
	member.talk(a, "before")
	withLabel := func(c *challenge, label string) []byte {
		mac := c.mac(s.current().derived[0], label, nil)
		return slices.Concat(c.diallerNonce[:], mac[:], mac[:])
	}
	for name, response := range map[string]func(*challenge) []byte{
		"replayed":             func(*challenge) []byte { return dialled[helloBytes:] },
		"zeros":                func(*challenge) []byte { return make([]byte, 96) },
		"the acceptor's label": func(c *challenge) []byte { return withLabel(c, acceptorLabel) },
		"for another hello":    func(c *challenge) []byte { c.hello.class = probe; return withLabel(c, diallerLabel) },
	} {
		conn, c := challenged(t, a.addr(), nodeTwo)
		conn.Write(append(response(c), frames("smuggled")...))
		if answer, err := spoken.readHello(conn); err != nil || answer != nodeTwo.anonymousAnswer(WrongSecret) {
			t.Errorf("%s: answer %+v, %v", name, answer, err)
		}
		ends(t, conn)
	}
	member.Send(member.ref("a"), a.ref("b"), "after")
	for got := a.receive(); got.m != "after"; got = a.receive() {
		if got.m != "before" {
			t.Errorf("delivered %q", got.m)
		}
	}
	if dials := member.Stats().Dials; dials != 1 {
		t.Errorf("an unauthenticated hello replaced the member's connection: %d dials", dials)
	}
}

func TestDiallerRefusesFalseProofs(t *testing.T) {
	s := secretOf(t, oldSecret)
	_, answered := recordHandshake(t, start(t, Config{Node: 1, Secret: s}), s)
	challenge, welcome := answered[:helloBytes+nonceBytes], answered[helloBytes+nonceBytes:]
	for name, answer := range map[string]func(response []byte) []byte{
		"replayed":  func([]byte) []byte { return welcome },
		"reflected": func(response []byte) []byte { return slices.Concat(welcome[:helloBytes], response[nonceBytes:]) },
	} {
		addr := host(t, func(conn net.Conn) {
			response := make([]byte, 96)
			spoken.readHello(conn)
			conn.Write(challenge)
			io.ReadFull(conn, response)
			conn.Write(answer(response))
		})
		if _, _, err := spoken.dial(t.Context(), addr, Credentials{Secret: s}, quick.withDefaults(), nodeTwo, Identity{}); !errors.Is(err, ErrSecret) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The expected values were computed from docs/internals/wire.md with Python's hmac module.
func TestProofBytes(t *testing.T) {
	c := challenge{hello: nodeTwo, acceptorNonce: [32]byte{1}, diallerNonce: [32]byte{2}}
	keys := secretOf(t, oldSecret).current()
	if got := hex.EncodeToString(keys.derived[0][:8]); got != "40ce1c5570cd5e0a" {
		t.Errorf("the derived key begins with %s", got)
	}
	key := keys.hashes[0]
	dialler, acceptor := c.mac(key, diallerLabel, nil), c.mac(key, acceptorLabel, specAnswer)
	if got := hex.EncodeToString(slices.Concat(dialler[:8], acceptor[:8])); got != "c9a9d80a671928f909100322ae981e7b" {
		t.Errorf("the proofs begin with %s", got)
	}
}

func TestWaitingProcessNeedsSecret(t *testing.T) {
	right := Credentials{Secret: secretOf(t, oldSecret)}
	w, err := NewWaiting(Config{Listen: "127.0.0.1:0", Secret: right.Secret, Log: slogTo(&logbook{})})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for _, c := range []Credentials{{}, {Secret: secretOf(t, newSecret)}} {
		if err := c.Reserve(t.Context(), w.Addr().String(), 8); !errors.Is(err, ErrSecret) {
			t.Errorf("reservation without the right secret: %v", err)
		}
	}
	if err := right.Reserve(t.Context(), w.Addr().String(), 9); err != nil {
		t.Error(err)
	}
}

func TestRemovedSecretIsRevoked(t *testing.T) {
	t.Parallel()
	path, log := filepath.Join(t.TempDir(), "secret"), &logbook{}
	writeFile(t, path, oldSecret)
	s, err := LoadSecret(path, slogTo(log))
	if err != nil {
		t.Fatal(err)
	}
	a := start(t, Config{Node: 1, Secret: s})
	rotated := start(t, Config{Node: 3, Secret: secretOf(t, oldSecret, newSecret), Peers: map[actors.NodeID]string{1: a.addr()}})
	rotated.talk(a, "before")
	stale, _, err := spoken.dial(t.Context(), a.addr(), Credentials{Secret: secretOf(t, oldSecret)}, quick.withDefaults(), nodeTwo, Identity{})
	if err != nil {
		t.Fatal(err)
	}
	defer stale.Close()
	writeFile(t, path, "")
	if !s.Matches([]byte(oldSecret)) || s.Matches(nil) || strings.Count(log.String(), "is empty") != 1 {
		t.Errorf("an empty file changed the secret, or was not logged once: %s", log)
	}
	writeFile(t, path, newSecret)
	ends(t, stale)
	rotated.talk(a, "after")
	if rotated.Stats().Dials != 1 {
		t.Error("a connection that proved the new secret was closed")
	}
	if shown := fmt.Sprintf("%v %+v %#v %d", s, s, s, s); shown != "(secret) (secret) (secret) (secret)" || strings.Contains(log.String(), newSecret) {
		t.Errorf("the secret is printed as %s, and the log is %s", shown, log)
	}
}

func TestSecretFormats(t *testing.T) {
	for text, problem := range map[string]string{
		oldSecret:                                     "",
		"\ufeff" + oldSecret + "\r\n":                 "",
		" \t" + oldSecret + "\u00a0 \n\n":             "",
		newSecret + "\r\n\ufeff" + oldSecret + "\r\n": "",
		"":                                   "is empty",
		"\ufeff \r\n":                        "is empty",
		"secret\n":                           "shorter than 16 bytes",
		oldSecret + "\nx":                    "shorter than 16 bytes",
		"\xff\xfea\x00":                      "is UTF-16",
		strings.Repeat("a\x00", 20):          "is not UTF-8 text",
		strings.Repeat("\x93", 32):           "is not UTF-8 text",
		"# production cluster\n" + oldSecret: "remove comments",
		oldSecret + "\u200b":                 "invisible character",
		strings.Repeat(oldSecret+"\n", 3):    "has 3 lines",
		strings.Repeat("x", 5000):            "exceeds 4096 bytes",
	} {
		s, err := NewSecret(text)
		if (problem == "" && (err != nil || !s.Matches([]byte(oldSecret)))) || (problem != "" && (err == nil || !strings.Contains(err.Error(), problem))) {
			t.Errorf("%q: %v, want %q", text, err, problem)
		}
	}
}

// No precomputed answer may be accepted, because the dialler picks a fresh nonce each time.
func FuzzChallenge(f *testing.F) {
	f.Add(slices.Concat(make([]byte, nonceBytes), specAnswer, make([]byte, 32)))
	f.Add(slices.Concat(make([]byte, nonceBytes), nodeTwo.anonymousAnswer(WrongSecret).append(nil)))
	s, asked := secretOf(f, oldSecret), hello{Identity: Identity{Incarnation: knowsDerivedKeys}}
	f.Fuzz(func(t *testing.T, b []byte) {
		conn := struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(b), io.Discard}
		if h, _, err := answerChallenge(conn, s, nodeTwo, asked); err == nil && h.verdict != WrongSecret {
			t.Errorf("accepted %+v", h)
		}
	})
}
