package tcp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A client may log in as a user instead of proving the secret. Its connection is then not trusted, and everything that arrives on
// it goes to a [Guest].

// The limits of a login.
const (
	maxUserBytes     = 256
	maxPasswordBytes = 16 << 10
)

// A Login is a user's name and password. The password is sent as it is, so only TLS protects it.
type Login struct{ user, password string }

// passwords guards the password of every [Login]. They are read only during handshakes.
var passwords sync.Mutex

// NewLogin returns a login, unless the name or the password is too long.
func NewLogin(user, password string) (*Login, error) {
	if len(user) > maxUserBytes {
		return nil, fmt.Errorf("the user name exceeds %d bytes", maxUserBytes)
	}
	l := &Login{user: user}
	if err := l.SetPassword(password); err != nil {
		return nil, err
	}
	return l, nil
}

// SetPassword replaces the password for later connections, unless it is too long. It is safe for concurrent use.
func (l *Login) SetPassword(password string) error {
	if len(password) > maxPasswordBytes {
		return fmt.Errorf("the password exceeds %d bytes", maxPasswordBytes)
	}
	passwords.Lock()
	defer passwords.Unlock()
	l.password = password
	return nil
}

func (l *Login) currentPassword() string {
	passwords.Lock()
	defer passwords.Unlock()
	return l.password
}

// Format keeps the password out of logs, whatever the formatting verb.
func (*Login) Format(f fmt.State, _ rune) { io.WriteString(f, "(login)") }

// ErrLogin matches a [Refusal] of a user's name or password. [Config.Admit] returns it to cause that refusal.
var ErrLogin = errors.New("wrong user name or password, or the user is disabled")

// A Guest takes the place of [Config.Codec] and [Config.Deliver] for the messages that a user sends on one connection.
type Guest interface {
	Decode(b []byte) (actors.Message, error)
	Deliver(from, to actors.Ref, m actors.Message)
	// Pace is called after each read that has delivered messages. It may block, which slows the client down.
	Pace(bytes int)
	// Revoked is called from time to time, by another goroutine. If it returns true, the connection is closed.
	Revoked() bool
}

// A guest is an admitted user.
type guest struct {
	Guest
	user string
}

// sendLogin runs the dialer's side of a login, given the acceptor's first answer. It returns the final answer.
func sendLogin(conn net.Conn, l *Login, mine, asked hello) (hello, error) {
	switch asked.verdict {
	case AsUser:
	case Accepted, Waiting, SecretRequired: // an earlier release, which may have given this client full access
		return mine.anonymousAnswer(NoLogins), nil
	default:
		return asked, nil
	}
	var b []byte
	for _, text := range []string{l.user, l.currentPassword()} {
		b = append(binary.LittleEndian.AppendUint16(b, uint16(len(text))), text...)
	}
	if _, err := conn.Write(b); err != nil {
		return hello{}, err
	}
	return versions{mine.version, mine.version}.readHello(conn)
}

// admit runs the acceptor's side of a login, before the hello has any effect. If it refuses the dialer, it also sends the refusal.
func (t *Transport) admit(conn net.Conn, theirs hello) (*guest, error) {
	refuse := func(v Verdict) (*guest, error) {
		_, _ = conn.Write(theirs.anonymousAnswer(v).append(nil)) // the connection ends either way
		closeGracefully(conn)
		return nil, refusal(v, theirs, theirs.anonymousAnswer(v))
	}
	isAnonymousProbe := theirs.class == probe && theirs.Node == 0
	isClient := theirs.class != probe && theirs.Node.IsClient()
	switch {
	case !t.config.credentials().RequiresSecret(): // the client could have full access by not logging in
		return refuse(NoLogins)
	case !(isAnonymousProbe || isClient) || theirs.Incarnation != 0 || theirs.Directory != 0:
		return refuse(Malformed)
	case t.config.Admit == nil:
		return refuse(NoLoginsYet)
	}
	if _, err := conn.Write(theirs.anonymousAnswer(AsUser).append(nil)); err != nil {
		return nil, err
	}
	user, err := readSized(conn, maxUserBytes)
	if err != nil {
		return nil, err
	}
	password, err := readSized(conn, maxPasswordBytes)
	if err != nil {
		return nil, err
	}
	switch admitted, err := t.config.Admit(string(user), password, conn.RemoteAddr()); {
	case errors.Is(err, ErrLogin):
		return refuse(WrongPassword)
	case err != nil:
		return refuse(NoLoginsYet)
	default:
		return &guest{admitted, string(user)}, nil
	}
}

// readSized reads a length of two bytes, and that many bytes.
func readSized(r io.Reader, limit int) ([]byte, error) {
	var length uint16
	if err := binary.Read(r, binary.LittleEndian, &length); err != nil {
		return nil, err
	}
	if int(length) > limit {
		return nil, fmt.Errorf("a part of the login exceeds %d bytes", limit)
	}
	b := make([]byte, length)
	_, err := io.ReadFull(r, b)
	return b, err
}

// belongsToOther reports whether somebody else is connected with the ID that a guest claims. The guest would get their replies.
func (g *connections) belongsToOther(id actors.NodeID, claimant *guest) bool {
	for c := small; c < classes; c++ {
		if l := g.links[linkKey{id, c}]; l != nil && (l.guest == nil || l.guest.user != claimant.user) {
			return true
		}
	}
	return false
}

// closeRevokedGuests runs until the transport is closed.
func (t *Transport) closeRevokedGuests() {
	for ticker := time.Tick(checkInterval); ; {
		select {
		case <-t.dialling.Done():
			return
		case <-ticker:
		}
		for _, l := range t.links() {
			if l.guest != nil && l.guest.Revoked() {
				l.close()
			}
		}
	}
}
