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

// An older release authenticates with the old proof, which can be computed from the hash of the secret.
func TestOldDialler(t *testing.T) {
	hash := sha256.Sum256([]byte(longSecret))
	s := secretOf(t, longSecret)
	for want, secret := range map[Verdict]*Secret{Accepted: s, OldProof: s.Strict()} {
		a := start(t, Config{Node: 1, Secret: secret})
		conn, c := challenged(t, a.addr(), nodeTwo)
		mac := c.mac(hash, diallerLabel, nil)
		conn.Write(slices.Concat(c.diallerNonce[:], mac[:], mac[:], frames("m")))
		answer, err := spoken.readHello(conn)
		if err != nil || answer.verdict != want {
			t.Fatalf("answer %+v, %v; want verdict %d", answer, err, want)
		}
		if _, err := io.ReadFull(conn, mac[:]); err != nil || mac != c.mac(hash, acceptorLabel, answer.append(nil)) {
			t.Errorf("verdict %d came without the old proof: %v", want, err)
		}
		if want == Accepted {
			a.receive()
			a.logs("accepted the old proof")
			continue
		}
		ends(t, conn)
		if len(a.letters) > 0 || answer.Identity != (Identity{}) {
			t.Errorf("the secret's hash got %d messages through, and the answer %+v", len(a.letters), answer)
		}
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

func TestOldAcceptor(t *testing.T) {
	s := secretOf(t, longSecret)
	for name, test := range map[string]struct {
		secret      *Secret
		incarnation uint64
		want        Verdict
	}{
		"old proof":             {s, 0, Accepted},
		"old proof, strict":     {s.Strict(), 0, OldProof},
		"new proof from a hash": {s, knowsDerivedKeys, WrongSecret},
	} {
		_, err := Credentials{Secret: test.secret}.probe(t.Context(), Identity{}, hashAcceptor(t, test.incarnation))
		got := Accepted
		if r, refused := errors.AsType[*Refusal](err); refused {
			got = r.Verdict
		}
		if got != test.want || (err != nil) != errors.Is(err, ErrSecret) {
			t.Errorf("%s: %v, want verdict %d", name, err, test.want)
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
