package tcp

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// Version is the newest protocol version that this package supports. docs/internals/wire.md describes which changes
// require a new version.
const Version = 3

// versions is a range of protocol versions. Two processes use the newest version that both support.
type versions struct{ oldest, newest uint16 }

// spoken is the range of versions that this release supports. It includes the previous release's newest version, so
// that nodes can be upgraded one at a time.
var spoken = versions{oldest: 3, newest: Version}

// nearest returns the version of the range that is closest to the given one.
func (v versions) nearest(version uint16) uint16 { return min(max(version, v.oldest), v.newest) }

func (v versions) has(version uint16) bool { return v.nearest(version) == version }

const (
	magic       = "USTY"
	prefixBytes = 8  // size of the prefix that hellos of all versions share
	helloBytes  = 48 // size of a hello in the supported versions
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// An Identity identifies a process in the handshake.
type Identity struct {
	Node        actors.NodeID // 0 for a probe
	Cluster     uint64        // clients and probes may use 0 to accept any cluster
	Incarnation uint64        // how many times a server has been started on its data directory
	// Directory is the random ID of the server's data directory. A new directory restarts its incarnations at one, so
	// incarnations of different directories cannot be compared. Copies of a directory share the ID, which makes their
	// incarnations unreliable too: see [connections].
	Directory uint32
}

// before reports whether id is an earlier process on the same data directory than other.
func (id Identity) before(other Identity) bool {
	return id.Directory == other.Directory && id.Incarnation < other.Incarnation
}

// replaced reports whether the process id is superseded by other. other must be a process of the same node that is not
// earlier than id.
func (id Identity) replaced(other Identity) bool {
	return id.Directory != other.Directory || id.before(other)
}

// A class is the purpose of a connection: a probe, the small lane or the bulk lane.
type class byte

const (
	probe class = iota
	small
	bulk
	classes // the number of classes
)

func (c class) String() string {
	switch c {
	case probe:
		return "probe"
	case small:
		return "small"
	case bulk:
		return "bulk"
	}
	return fmt.Sprintf("class(%d)", byte(c))
}

// A hello is the first message that each side sends. The dialer's verdict is [Challenge] if it has a secret, [AsUser] if
// it has a login, and [Accepted] otherwise.
type hello struct {
	Identity
	version uint16
	class   class
	verdict Verdict
	peer    actors.NodeID // the node that the sender wants to reach; 0 for any
}

// These errors explain why the received bytes are not a valid hello.
var (
	errOtherProtocol = errors.New("the other side does not speak the peer protocol: check the address")
	errRedis         = errors.New("this address is a Redis port: nodes, subcommands and Go clients use the peer port, such as 7100 when " +
		"the Redis port is 7000")
	errTLS      = errors.New("the other side uses TLS: enable TLS on both sides or on neither")
	errVersion  = errors.New("handshake has an unsupported version")
	errChecksum = errors.New("handshake checksum mismatch")
)

func (h hello) append(b []byte) []byte {
	start := len(b)
	b = append(b, magic...)
	b = binary.LittleEndian.AppendUint16(b, h.version)
	b = append(b, byte(h.class), byte(h.verdict))
	b = binary.LittleEndian.AppendUint64(b, h.Cluster)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.Node))
	b = binary.LittleEndian.AppendUint64(b, h.Incarnation)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.peer))
	b = binary.LittleEndian.AppendUint32(b, h.Directory)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

// decodePrefix decodes the part of a hello that is the same in all versions. It also returns that part with
// [errVersion].
func (v versions) decodePrefix(b []byte) (hello, error) {
	if len(b) > 1 && b[0] == 0x16 && b[1] == 3 { // a TLS record that begins a handshake
		return hello{}, errTLS
	}
	if bytes.HasPrefix(b, []byte("-ERR ")) || bytes.HasPrefix(b, []byte("-NOAUTH ")) {
		return hello{}, errRedis
	}
	if len(b) < prefixBytes || string(b[:4]) != magic {
		return hello{}, fmt.Errorf("%w (it began with %q)", errOtherProtocol, b[:min(len(b), prefixBytes)])
	}
	h := hello{
		version: binary.LittleEndian.Uint16(b[4:]),
		class:   class(b[6]),
		verdict: Verdict(b[7]),
	}
	if !v.has(h.version) {
		return h, errVersion
	}
	return h, nil
}

// decodeHello reads a whole hello of a version in the range.
func (v versions) decodeHello(b []byte) (hello, error) {
	h, err := v.decodePrefix(b)
	if err != nil {
		return h, err
	}
	if len(b) < helloBytes {
		return hello{}, io.ErrUnexpectedEOF
	}
	sum := binary.LittleEndian.Uint32(b[helloBytes-4:])
	if sum != crc32.Checksum(b[:helloBytes-4], castagnoli) {
		return hello{}, errChecksum
	}
	h.Cluster = binary.LittleEndian.Uint64(b[8:])
	h.Node = actors.NodeID(binary.LittleEndian.Uint64(b[16:]))
	h.Incarnation = binary.LittleEndian.Uint64(b[24:])
	h.peer = actors.NodeID(binary.LittleEndian.Uint64(b[32:]))
	h.Directory = binary.LittleEndian.Uint32(b[40:])
	return h, nil
}

// readHello reads a hello and nothing beyond it. For an unsupported version, it reads only the prefix.
func (v versions) readHello(r io.Reader) (hello, error) {
	b := make([]byte, helloBytes)
	n, err := io.ReadFull(r, b[:prefixBytes])
	if errors.Is(err, io.ErrUnexpectedEOF) {
		_, err = v.decodePrefix(b[:n])
	}
	if err != nil {
		return hello{}, err
	}
	if h, err := v.decodePrefix(b); err != nil {
		return h, err
	}
	if _, err := io.ReadFull(r, b[prefixBytes:]); err != nil {
		return hello{}, err
	}
	return v.decodeHello(b)
}

// A Verdict is one side's decision to accept or refuse a handshake.
type Verdict byte

// The verdicts. Their numbers are part of the format.
const (
	Accepted Verdict = iota
	WrongVersion
	WrongCluster
	WrongNode
	SameNode
	StaleIncarnation
	Malformed
	TooManyConnections
	TLSMismatch
	WrongCertificate
	Waiting        // the acceptor belongs to no cluster yet
	Challenge      // from the dialer: it has a secret; from the acceptor: it asks for the proof
	SecretRequired // the dialer has no secret
	WrongSecret
	NoSecret // the acceptor has no secret; detected by the dialer, and never sent
	OldProof // the acceptor knows only a proof for which the secret's hash is enough
	AsUser   // from the dialer: it logs in as a user; from the acceptor: it asks for the name and the password
	WrongPassword
	NoLogins    // the acceptor requires no secret, or is of an earlier release
	NoLoginsYet // the acceptor cannot check logins now
)

// A Refusal is the error for a handshake that either side ended with a [Verdict] other than [Accepted].
type Refusal struct {
	Verdict  Verdict
	Dialler  Identity
	Acceptor Identity // may be incomplete, because some refusals withhold the identity
	Dialled  actors.NodeID
	Versions [2]uint16 // the protocol versions of the dialer and the acceptor
}

// Error describes the mismatch and how to fix it. The text is the same on both sides.
func (r *Refusal) Error() string {
	dialler, acceptor := describe(r.Dialler), describe(r.Acceptor)
	switch r.Verdict {
	case WrongVersion:
		return fmt.Sprintf("the connecting side speaks version %d of the peer protocol, but the accepting side speaks version %d: run "+
			"compatible releases", r.Versions[0], r.Versions[1])
	case WrongCluster:
		return fmt.Sprintf("%s belongs to cluster %d, but %s belongs to cluster %d: either the address is wrong, or they were started with "+
			"different members, partitions or election timeouts", dialler, r.Dialler.Cluster, acceptor, r.Acceptor.Cluster)
	case WrongNode:
		return fmt.Sprintf("%s tried to reach node %v, but %s answers at this address: correct the address of node %v", dialler, r.Dialled, acceptor, r.Dialled)
	case SameNode:
		return fmt.Sprintf("both sides are %s: give each node its own ID and data directory", acceptor)
	case StaleIncarnation:
		return fmt.Sprintf("%s (incarnation %d) connected to %s (incarnation %d), but a newer process of one of them is already connected: "+
			"this is harmless just after a restart; if both processes are running, stop one", dialler, r.Dialler.Incarnation, acceptor, r.Acceptor.Incarnation)
	case TooManyConnections:
		return fmt.Sprintf("%s has reached its connection limit: use another node, or close some connections", acceptor)
	case Waiting:
		return "the process at this address is not part of a cluster yet: it is waiting to join one, or for 'understudy init'"
	case SecretRequired:
		return "the node requires the cluster's secret, but the connecting process has none: pass --secret-file, or set Config.Secret in Go"
	case WrongSecret:
		return "the two sides have different secrets: give both the same secret file"
	case NoSecret:
		return "the connecting process has a secret, but the node has none: start the node with --secret-file, " +
			"or use --secret-optional (Config.SecretOptional in Go) until all nodes have the secret"
	case OldProof:
		return "the node runs release 0.3, whose proof of the secret is unsafe: upgrade all nodes to release 0.8.0 first"
	case WrongPassword:
		return ErrLogin.Error()
	case NoLogins:
		return "users cannot log in at this node's peer port: it needs this release, and --secret-file without --secret-optional"
	case NoLoginsYet:
		return "users cannot log in yet: the node is starting, or the cluster has not reached feature level 18"
	case TLSMismatch:
		return "only one side uses TLS: enable TLS on both sides or on neither"
	case WrongCertificate:
		return fmt.Sprintf("the certificate of %s is not valid for the host at which %s reaches it: issue one with that host as a "+
			"subjectAltName, or correct the address of %s", dialler, acceptor, dialler)
	}
	return fmt.Sprintf("the handshake between %s and %s is invalid (verdict %d): run compatible releases", dialler, acceptor, r.Verdict)
}

func describe(id Identity) string {
	switch {
	case id.Node == 0:
		return "a process without an ID"
	case id.Node.IsClient():
		return "client " + id.Node.String()
	}
	return "node " + id.Node.String()
}

// verdictOn checks the other side's hello against this process's identity. wanted is the node that this process dialed,
// or 0 if it accepted the connection. latest is the other node's newest connected process.
func (id Identity) verdictOn(h hello, wanted actors.NodeID, latest Identity) Verdict {
	switch {
	case !h.valid():
		return Malformed
	case id.Cluster != 0 && h.Cluster != 0 && id.Cluster != h.Cluster:
		return WrongCluster
	case h.peer != 0 && h.peer != id.Node:
		return WrongNode
	case wanted != 0 && h.Node != wanted:
		return WrongNode
	case id.Node != 0 && h.Node == id.Node:
		return SameNode
	case h.before(latest):
		return StaleIncarnation
	}
	return Accepted
}

// valid reports whether the fields of h are consistent. Only clients and probes may omit the cluster, and only probes
// may omit the node.
func (h hello) valid() bool {
	if h.class >= classes {
		return false
	}
	if h.Node == 0 {
		return h.class == probe
	}
	return h.Cluster != 0 || h.Node.IsClient()
}

// A welcome is the hello of an acceptor, with its proof of the secret if it gave one.
type welcome struct {
	hello
	proof *proof
}

// dial connects to addr and runs the handshake, sending the hello mine. It returns the acceptor's reply, which it has
// already checked. It offers the newest version, and falls back to the version that a refusal names. It does not cache
// that version, because the next process at addr may run another release.
func (v versions) dial(ctx context.Context, addr string, c Credentials, l Limits, mine hello, latest Identity) (net.Conn, welcome, error) {
	mine.version = v.newest
	conn, theirs, err := dialOnce(ctx, addr, c, l, mine, latest)
	if r, ok := errors.AsType[*Refusal](err); ok && r.Verdict == WrongVersion && v.has(r.Versions[1]) {
		mine.version = r.Versions[1]
		return dialOnce(ctx, addr, c, l, mine, latest)
	}
	return conn, theirs, err
}

// dialOnce makes one attempt to connect and run the handshake, using the protocol version in mine.
func dialOnce(ctx context.Context, addr string, c Credentials, l Limits, mine hello, latest Identity) (net.Conn, welcome, error) {
	conn, err := dialTCP(ctx, endpointOf(addr), l.DialTimeout)
	if err != nil {
		return nil, welcome{}, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	secured, theirs, err := clientHandshake(conn, addr, c, l, mine, latest)
	if err != nil {
		conn.Close()
		return nil, welcome{}, cmp.Or(ctx.Err(), err)
	}
	return secured, theirs, nil
}

// clientHandshake runs the handshake on the dialing side.
func clientHandshake(conn net.Conn, addr string, c Credentials, l Limits, mine hello, latest Identity) (net.Conn, welcome, error) {
	if err := conn.SetDeadline(time.Now().Add(l.HandshakeTime)); err != nil {
		return nil, welcome{}, err
	}
	setKeepAlive(conn)
	if c.TLS != nil {
		conn = tls.Client(conn, clientConfig(c.TLS, conn, addr))
	}
	if c.Login != nil {
		mine.verdict = AsUser
	} else if c.Secret != nil {
		mine.verdict = Challenge // an acceptor without a secret ignores this field, in every release
	}
	if _, err := conn.Write(mine.append(nil)); err != nil {
		return nil, welcome{}, explain(err)
	}
	theirs, err := versions{mine.version, mine.version}.readHello(conn)
	var proved *proof
	switch {
	case errors.Is(err, errVersion):
		err = nil // checkAnswer reports the version mismatch
	case err != nil:
	case c.Login != nil:
		theirs, err = sendLogin(conn, c.Login, mine, theirs)
	case c.Secret != nil && theirs.verdict == Challenge:
		theirs, proved, err = answerChallenge(conn, c.Secret, mine, theirs)
	case c.RequiresSecret() && theirs.verdict != TLSMismatch && theirs.verdict != WrongVersion:
		theirs = mine.anonymousAnswer(NoSecret) // nothing in an unproved answer can be trusted
	}
	if err != nil {
		return nil, welcome{}, explain(err)
	}
	if v := mine.checkAnswer(theirs, latest); v != Accepted {
		return nil, welcome{}, refusal(v, mine, theirs)
	}
	return conn, welcome{theirs, proved}, conn.SetDeadline(time.Time{})
}

// checkAnswer returns the acceptor's verdict if it refused the hello h, and otherwise this side's verdict on the
// acceptor.
func (h hello) checkAnswer(theirs hello, latest Identity) Verdict {
	switch {
	case theirs.version != h.version:
		return WrongVersion
	case theirs.verdict != Accepted:
		return theirs.verdict
	case theirs.class != h.class || theirs.Node == 0 || theirs.Node.IsClient():
		return Malformed // not a reply to this hello, or not from a server
	}
	return h.verdictOn(theirs, h.peer, latest)
}
