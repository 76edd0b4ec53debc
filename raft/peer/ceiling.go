package peer

import (
	"cmp"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/internal/members"
)

// While disk space is short, a leader gives each entry a ceiling for the size of the state: see [Capped]. The ceiling
// is the sum of the current size, the replica's headroom, and the node's grants to the commands in the log. A command
// that needs more has no effect. The leader then requests the space, and proposes the command again.

// funds describe how much a command may add to the state.
type funds struct {
	bytes   int  // what the node has granted for the command
	ceiling int  // the ceiling of the command's entry
	final   bool // there is no more space, so the state machine must refuse what exceeds the ceiling

	answered *answeredRequest // set from the node's answer until [Peer.admitToDisk] has seen it
}

// leastHeadroom leaves space for the short commands that are admitted beyond the share.
const leastHeadroom = 2 * tinyBytes

// headroom returns how much data the entries in the log may add without a grant.
func (p *Peer) headroom() int {
	if disks := p.members().Disks(); disks.Worst >= members.Full {
		return disks.Headroom
	}
	return cmp.Or(p.config.Headroom, max(p.space.limits.Share, leastHeadroom))
}

// exceedsFixedHeadroom reports whether a write is too long for [Config.Headroom]. Like a write beyond the share, it requests
// space first. Otherwise it would be replicated twice, and hold up the commands behind it both times.
func (p *Peer) exceedsFixedHeadroom(body []byte) bool {
	return p.features.stored && p.config.Headroom > 0 && len(body) > max(p.config.Headroom, tinyBytes) && p.machine.Grows(body)
}

// withCeiling returns what to propose for an admitted command, and records the ceiling in its funds.
func (p *Peer) withCeiling(body []byte, c *command) []byte {
	s := &p.space
	if !p.features.stored || (s.limits.Share == 0 && p.config.Headroom == 0 && c.funds == funds{}) {
		return body
	}
	c.funds.ceiling = p.estimateSnapshot() + s.funded + p.headroom()
	s.ceilings++
	return p.machine.WithCeiling(body, c.funds.ceiling, c.funds.final)
}

// highestCeiling returns how large the commands in the log may make the state, or zero if none has a ceiling.
func (p *Peer) highestCeiling() (bytes int) {
	for i := 0; p.space.ceilings > 0 && i < len(p.commands.logged); i++ {
		bytes = max(bytes, p.commands.logged[i].funds.ceiling)
	}
	return bytes
}

// noteExcess lets a follower's node reclaim space for a command that has exceeded its ceiling. The leader asks only its own node.
func (p *Peer) noteExcess(result []byte) {
	if s := &p.space; s.limits.Share > 0 && p.leadingTerm() == 0 {
		s.excess = max(s.excess, p.machine.Excess(result))
	}
}

// requestExcess parks a command that had no effect because it exceeded its ceiling, despite the bytes granted to it.
func (p *Peer) requestExcess(ctx actors.Context, c *command, excess, granted int) {
	ctx.Mark(markOverCeiling)
	// The excess does not include the state machine's metadata. If a grant was too small for the metadata, the same
	// grant would fail again and again.
	wanted := max(excess, 2*granted)
	purpose := NewGrowth
	if c.funds.final { // a final ceiling refuses every command except a piece of an upload
		purpose = Upload
	}
	p.parkCommand(ctx, c, wanted, purpose)
}

// releaseFunds ends the grant of a command that has left the log.
func (a *admission) releaseFunds(c *command) {
	if c.funds.ceiling > 0 {
		a.ceilings--
	}
	a.funded -= c.funds.bytes
	c.funds.bytes, c.funds.ceiling = 0, 0
}
