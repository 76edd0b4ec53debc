package gate

import (
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// sessionID returns the ID under which stores know a user's write session. Every node computes the same ID, and no user can
// choose it. So no user can read the replies, complete the uploads or use up the serials of another.
//
// A user who is deleted and created again keeps its sessions. Its client may log in again and repeat a write, which must not run
// twice.
func (c *Conn) sessionID(chosen uint64) uint64 {
	const notZero = 2
	owner, own := c.hash(0)&store.SessionOwnerMask, c.hash(chosen)&^(store.SessionOwnerMask|store.GrowingUpload)
	return owner | own | chosen&store.GrowingUpload | notZero
}

func (c *Conn) hash(n uint64) uint64 {
	var scratch [64]byte
	sum := sha256.Sum256(append(binary.LittleEndian.AppendUint64(scratch[:0], n), c.name...))
	return binary.LittleEndian.Uint64(sum[:])
}

// minReplyQuota holds the last replies of thousands of idle clients.
const minReplyQuota = 8 << 20

// replyQuota returns the [store.Command.Quota]. In all partitions together, a user gets the memory of one command.
func (v *view) replyQuota() uint64 { return uint64(max(v.commandBytes/len(v.Owners), minReplyQuota)) }

// sessions holds the write sessions that a user may have in the stores. A store with too many sessions advances its clock until
// the oldest expire, whoever owns them.
type sessions struct {
	usedAt  map[raft.GroupID]map[sessionKey]time.Duration
	sweptAt time.Duration
}

type sessionKey struct{ id, born uint64 }

const (
	sweepInterval = time.Minute
	// minSessions is the least quota, in a cluster with many nodes.
	minSessions = 4096
)

// useSession reports whether a session is within the user's quota for a partition. A user can send requests through every node,
// so the quotas of all nodes together are half of a store's limit.
func (c *Conn) useSession(receiver string, s store.Session) bool {
	group, isReplica := message.GroupOf(receiver)
	if !isReplica {
		group = wire.Group(0) // it keeps the coordinator's sessions
	}
	quota, now := max(store.MaxSessions/2/len(c.view.Members), minSessions), c.gate.config.Now()
	c.gate.mu.Lock()
	defer c.gate.mu.Unlock()
	return c.account.sessions.use(group, sessionKey{s.ID, s.Born}, quota, now)
}

func (s *sessions) use(group raft.GroupID, key sessionKey, quota int, now time.Duration) bool {
	if now-s.sweptAt >= sweepInterval {
		s.sweep(now)
	}
	if s.usedAt == nil {
		s.usedAt = map[raft.GroupID]map[sessionKey]time.Duration{}
	}
	if s.usedAt[group] == nil {
		s.usedAt[group] = map[sessionKey]time.Duration{}
	}
	usedAt := s.usedAt[group]
	if _, isKnown := usedAt[key]; !isKnown && len(usedAt) >= quota {
		return false
	}
	usedAt[key] = now
	return true
}

func (s *sessions) sweep(now time.Duration) {
	s.sweptAt = now
	for _, usedAt := range s.usedAt { // any order: each entry is checked by itself
		for key, at := range usedAt { // any order: likewise
			if now-at > time.Duration(store.SessionTTL) {
				delete(usedAt, key)
			}
		}
	}
}
