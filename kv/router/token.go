package router

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// A token may have passed through a cookie, so its position is only a claim. A leader would append an entry above any
// position that a read asks for, and stamps never go back. The router therefore accepts a position only if it is not
// ahead of the cluster's time, or if some group has reached it. A real position is the stamp of an applied entry,
// perhaps in a group that holds no keys under the router's layout.

// A token is the position of a session in a cluster.
type token struct {
	cluster  uint64
	position raft.Stamp
}

// The text of a token is the URL-safe Base64 of a format byte, the two fields and a CRC-32 of all three.
const (
	tokenFormat = 1
	tokenBytes  = 1 + 8 + 8 + crc32.Size
)

func (t token) String() string {
	b := append(make([]byte, 0, tokenBytes), tokenFormat)
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, t.cluster), uint64(t.position))
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

var (
	errTokenMalformed = fmt.Errorf("%w: it is malformed", ErrToken)
	errTokenCluster   = fmt.Errorf("%w: it is from another cluster, or from before a recovery", ErrToken)
	errTokenAhead     = fmt.Errorf("%w: no partition has reached its position", ErrToken)
)

func parseToken(text string) (token, error) {
	if len(text) != base64.RawURLEncoding.EncodedLen(tokenBytes) {
		return token{}, errTokenMalformed
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) != tokenBytes {
		return token{}, errTokenMalformed
	}
	t := token{binary.BigEndian.Uint64(b[1:]), raft.Stamp(binary.BigEndian.Uint64(b[9:]))}
	if t.position == 0 || t.String() != text {
		return token{}, errTokenMalformed
	}
	return t, nil
}

// joinSession prepares a call of a session for routing. It reports false if the call has failed, or waits for the
// session's token to be verified.
func (a *Actor) joinSession(c *Call) bool {
	switch s := c.Session; {
	case s.err != nil:
		a.reject(c, s.err)
	case s.claim.position == 0:
		s.cluster.raise(raft.Stamp(a.maps.current.Cluster))
		a.see(s.Position()) // writes are stamped above it
		return true
	default:
		c.readyAt = a.now
		c.moveTo(awaitingToken)
	}
	return false
}

// verifyTokens routes the calls whose tokens can be accepted or rejected now, in their order.
func (a *Actor) verifyTokens(ctx actors.Context) {
	unverified := &a.queues[awaitingToken]
	if unverified.count == 0 {
		return
	}
	m := &a.maps.current
	plausible := a.lastStamp
	if m.Stamp != 0 { // an election may move stamps ahead of the time by the gap
		plausible = max(plausible, m.Stamp+raft.Stamp(a.now-a.maps.confirmedAt)+raft.TermStampGap)
	}
	coveredUntil := never // lastStamp covers every entry that was applied before this time
	for _, p := range a.partitions {
		coveredUntil = min(coveredUntil, p.fresh.before)
	}
	for k := unverified.first; k != nil; {
		c := k.value
		k = k.next
		switch s := c.Session; {
		case s.claim.position == 0: // an earlier call has settled it
		case s.claim.cluster != m.Cluster:
			s.claim, s.err = token{}, errTokenCluster
		case s.claim.position <= plausible:
			s.position.raise(s.claim.position)
			s.cluster.raise(raft.Stamp(m.Cluster)) // last, since it admits direct reads
			s.claim = token{}
		case c.readyAt >= coveredUntil:
			continue
		case m.Level >= store.LayoutLevel && a.maps.confirmedAt <= c.readyAt: // the position may be from a group that was added
			a.askForMap(ctx)
			continue
		default:
			s.claim, s.err = token{}, errTokenAhead
		}
		c.moveTo(routing)
		a.route(c)
	}
	if last := unverified.last; last != nil {
		for _, p := range a.partitions {
			if p.fresh.before <= last.value.readyAt {
				p.refresh()
			}
		}
	}
}
