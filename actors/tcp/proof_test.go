package tcp

import (
	"crypto/sha256"
	"errors"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors"
)

// longSecret is longer than a SHA-256 block, so HMAC treats the secret and its hash as the same key.
var longSecret = strings.Repeat(oldSecret, 4)

// ACL LIST shows the hash of the secret if a user has the secret as a password.
func TestHashIsNoProof(t *testing.T) {
	a := start(t, Config{Node: 1, Secret: secretOf(t, longSecret)})
	conn, c := challenged(t, a.addr(), nodeTwo)
	mac := c.mac(sha256.Sum256([]byte(longSecret)), diallerLabel, nil)
	conn.Write(slices.Concat(c.diallerNonce[:], mac[:], mac[:], frames("m")))
	answer, err := spoken.readHello(conn)
	if err != nil || answer != nodeTwo.anonymousAnswer(WrongSecret) {
		t.Fatalf("answer %+v, %v", answer, err)
	}
	ends(t, conn)
	if len(a.letters) > 0 {
		t.Errorf("the secret's hash got %d messages through", len(a.letters))
	}
}

func TestStrictSecretCannotBeOptional(t *testing.T) {
	c := start(t, Config{Node: 1, Secret: secretOf(t, oldSecret).Strict()}).config
	c.SecretOptional = true
	if err := c.validate(); err == nil {
		t.Error("a strict secret was made optional")
	}
}

// hashAcceptor starts a fake acceptor that knows only the hash of the secret, and returns its address. Its challenge
// carries the given value in the Incarnation field.
func hashAcceptor(t *testing.T, incarnation uint64) string {
	return host(t, func(conn net.Conn) {
		theirs, _ := spoken.readHello(conn)
		c := &challenge{hello: theirs}
		ask := theirs.anonymousAnswer(Challenge)
		ask.Incarnation = incarnation
		conn.Write(append(ask.append(nil), c.acceptorNonce[:]...))
		io.ReadFull(conn, c.diallerNonce[:])
		io.ReadFull(conn, make([]byte, 2*sha256.Size))
		answer := hello{Identity: Identity{Node: 1, Cluster: 7}, version: Version, class: theirs.class}
		conn.Write((&proof{sha256.Sum256([]byte(longSecret)), c}).appendAnswer(nil, answer))
	})
}

func TestAcceptorWithOnlyTheHashIsRefused(t *testing.T) {
	for incarnation, want := range map[uint64]Verdict{0: OldProof, knowsDerivedKeys: WrongSecret} {
		_, err := Credentials{Secret: secretOf(t, longSecret)}.probe(t.Context(), Identity{}, hashAcceptor(t, incarnation))
		if r, refused := errors.AsType[*Refusal](err); !refused || r.Verdict != want || !errors.Is(err, ErrSecret) {
			t.Errorf("incarnation %d: %v, want verdict %d", incarnation, err, want)
		}
	}
}

func TestRotationClosesDialledConnections(t *testing.T) {
	t.Parallel()
	for name, id := range map[string]actors.NodeID{"node": 2, "client": actors.ClientBit | 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "secret")
			writeFile(t, path, oldSecret+"\n"+newSecret)
			s, err := LoadSecret(path, slogTo(&logbook{}))
			if err != nil {
				t.Fatal(err)
			}
			stale := start(t, Config{Node: 1, Secret: secretOf(t, oldSecret)})
			rotated := start(t, Config{Node: 3, Secret: secretOf(t, oldSecret, newSecret)})
			dialler := start(t, Config{Node: id, Secret: s, Peers: map[actors.NodeID]string{1: stale.addr(), 3: rotated.addr()}})
			dialler.talk(stale, "before")
			dialler.talk(rotated, "before")
			writeFile(t, path, newSecret)
			eventually(t, "the node with the old secret to be refused", func() bool {
				dialler.Send(dialler.ref("a"), stale.ref("b"), "m")
				return dialler.Unreachable(1)
			})
			dialler.talk(rotated, "after")
		})
	}
}
