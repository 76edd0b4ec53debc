package tcp

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"time"
)

// Credentials protect the connections of a process. The zero value protects nothing. The fields have
// the same meaning as in [Config].
type Credentials struct {
	TLS            *tls.Config
	Secret         *Secret
	SecretOptional bool
	Login          *Login
}

// RequiresSecret reports whether processes without the secret are refused.
func (c Credentials) RequiresSecret() bool { return c.Secret != nil && !c.SecretOptional }

func (c Config) credentials() Credentials {
	return Credentials{c.TLS, c.Secret, c.SecretOptional, c.Login}
}

// ErrSecret matches every [Refusal] that is caused by a wrong or missing secret.
var ErrSecret = errors.New("wrong or missing secret")

// Is makes [errors.Is] recognize [ErrSecret] and [ErrLogin].
func (r *Refusal) Is(target error) bool {
	if target == ErrLogin {
		return r.Verdict == WrongPassword
	}
	return target == ErrSecret && slices.Contains([]Verdict{SecretRequired, WrongSecret, NoSecret, OldProof}, r.Verdict)
}

const (
	nonceBytes = 32
	// The labels differ so that neither side's proof can be reflected as the other side's.
	diallerLabel  = "understudy dialler"
	acceptorLabel = "understudy acceptor"
	// knowsDerivedKeys is in the Incarnation field of every challenge. Without it, dialers of release 0.8.0 would send a
	// proof that needs only the secret's hash. Acceptors that send zero know only that proof.
	knowsDerivedKeys = 1
)

// A challenge is the exchange in which both sides prove that they know the secret, as docs/internals/wire.md describes.
// The dialer proves first, so that merely connecting to a port yields nothing to test guesses against.
type challenge struct {
	hello         hello // the dialer's hello
	acceptorNonce [nonceBytes]byte
	diallerNonce  [nonceBytes]byte
	proofs        [maxSecrets][sha256.Size]byte // the dialer's proofs, one for each of its keys
}

func (c *challenge) mac(key secretKey, label string, answer []byte) [sha256.Size]byte {
	h := hmac.New(sha256.New, key[:])
	h.Write(slices.Concat([]byte(label), c.hello.append(nil), c.acceptorNonce[:], c.diallerNonce[:], answer))
	return [sha256.Size]byte(h.Sum(nil))
}

// provenKey returns the first of keys for which the dialer has sent a valid proof.
func (c *challenge) provenKey(keys keyPair) (key secretKey, ok bool) {
	for _, key := range keys {
		want := c.mac(key, diallerLabel, nil)
		if hmac.Equal(want[:], c.proofs[0][:]) || hmac.Equal(want[:], c.proofs[1][:]) {
			return key, true
		}
	}
	return key, false
}

// answerChallenge runs the dialer's side of the challenge, once the acceptor has sent a hello with the verdict
// [Challenge]. It returns the acceptor's real hello and its proof, or an empty hello with the verdict [WrongSecret] or
// [OldProof].
func answerChallenge(conn io.ReadWriter, s *Secret, mine, asked hello) (hello, *proof, error) {
	if asked.Incarnation < knowsDerivedKeys {
		return mine.anonymousAnswer(OldProof), nil, nil
	}
	keys := s.current().derived
	c := challenge{hello: mine}
	if _, err := io.ReadFull(conn, c.acceptorNonce[:]); err != nil {
		return hello{}, nil, err
	}
	rand.Read(c.diallerNonce[:]) // never fails
	for i, key := range keys {
		c.proofs[i] = c.mac(key, diallerLabel, nil)
	}
	if _, err := conn.Write(slices.Concat(c.diallerNonce[:], c.proofs[0][:], c.proofs[1][:])); err != nil {
		return hello{}, nil, err
	}
	theirs, err := versions{mine.version, mine.version}.readHello(conn)
	if err != nil || theirs.verdict == WrongSecret {
		return mine.anonymousAnswer(WrongSecret), nil, err
	}
	var got [sha256.Size]byte
	if _, err := io.ReadFull(conn, got[:]); err != nil {
		return hello{}, nil, err
	}
	for _, key := range keys {
		if want := c.mac(key, acceptorLabel, theirs.append(nil)); hmac.Equal(want[:], got[:]) {
			return theirs, &proof{key: key}, nil
		}
	}
	return mine.anonymousAnswer(WrongSecret), nil, nil
}

// anonymousAnswer returns an answer to h that reveals nothing about the acceptor.
func (h hello) anonymousAnswer(v Verdict) hello {
	return hello{version: h.version, class: h.class, verdict: v}
}

// A proof records which key of the secret the other side of a connection has proved.
type proof struct {
	key secretKey // the key that both sides have
	// challenge is set only on the accepting side. A dialer may have proved a second key in it.
	challenge *challenge
}

// holds reports whether the other side has proved one of these keys.
func (p *proof) holds(keys keyPair) bool {
	if slices.Contains(keys[:], p.key) {
		return true
	}
	if p.challenge == nil {
		return false
	}
	_, proven := p.challenge.provenKey(keys)
	return proven
}

// appendAnswer appends the acceptor's hello, followed by its own proof unless p is nil.
func (p *proof) appendAnswer(b []byte, answer hello) []byte {
	b = answer.append(b)
	if p == nil {
		return b
	}
	mac := p.challenge.mac(p.key, acceptorLabel, answer.append(nil))
	return append(b, mac[:]...)
}

// authenticate runs the acceptor's side of the challenge, before the hello has any effect. If it refuses the dialer, it
// also sends the refusal. The proof is nil if the connection may continue without a secret.
func (t *Transport) authenticate(conn net.Conn, theirs hello) (*proof, error) {
	refuse := func(v Verdict) (*proof, error) {
		_, _ = conn.Write(theirs.anonymousAnswer(v).append(nil)) // the connection ends either way
		closeGracefully(conn)
		return nil, refusal(v, theirs, theirs.anonymousAnswer(v))
	}
	switch offered := theirs.verdict == Challenge; {
	case t.config.Secret == nil:
		return nil, nil
	case !offered && !t.config.SecretOptional:
		return refuse(SecretRequired)
	case !offered:
		host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
		t.warnings.warn("no secret "+host, "accepted a connection without the secret, because the secret is optional",
			"address", conn.RemoteAddr().String())
		return nil, nil
	}
	c := &challenge{hello: theirs}
	rand.Read(c.acceptorNonce[:]) // never fails
	ask := theirs.anonymousAnswer(Challenge)
	ask.Incarnation = knowsDerivedKeys
	if _, err := conn.Write(append(ask.append(nil), c.acceptorNonce[:]...)); err != nil {
		return nil, err
	}
	for _, part := range [][]byte{c.diallerNonce[:], c.proofs[0][:], c.proofs[1][:]} {
		if _, err := io.ReadFull(conn, part); err != nil {
			return nil, explain(err)
		}
	}
	key, ok := c.provenKey(t.config.Secret.current().derived)
	if !ok {
		return refuse(WrongSecret)
	}
	return &proof{key, c}, nil
}

// revokeOldSecrets runs until the transport is closed. It closes the dialed and accepted connections whose proof no
// longer matches the secret. Processes that still have a secret in common reconnect.
func (t *Transport) revokeOldSecrets() {
	for ticker := time.Tick(checkInterval); ; {
		select {
		case <-t.dialling.Done():
			return
		case <-ticker:
		}
		links := t.links() // listed first, so that none was proved with newer keys than these
		keys := t.config.Secret.current().derived
		for _, l := range links {
			if l.proof != nil && !l.proof.holds(keys) {
				l.close()
			}
		}
	}
}

// links returns the connections that this process has accepted or dialed.
func (t *Transport) links() []*link {
	t.mu.RLock()
	defer t.mu.RUnlock()
	links := slices.Collect(maps.Values(t.connections.links))
	for _, p := range t.peers { // any order: each link is checked by itself
		for _, l := range p.lanes[small:] {
			if k := l.connected(); k != nil {
				links = append(links, k)
			}
		}
	}
	return links
}
