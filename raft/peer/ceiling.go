package peer

import (
	"cmp"

	"github.com/understudy-kv/understudy/actors"
)

// While disk space is short, a leader gives each entry a ceiling for the size of the state: see [Capped]. The ceiling
// is the sum of the current size, the replica's headroom, and the node's grants to the commands in the log. A command
// that needs more has no effect. The leader then requests the space, and proposes the command again.

// funds describe how much a command may add to the state.
type funds struct {
	bytes   int  // what the node has granted for the command
	ceiling int  // the ceiling of the command's entry
	final   bool // there is no more space, so the state machine must refuse what exceeds the ceiling
}

// leastHeadroom leaves room for the short commands that are admitted beyond the share.
const leastHeadroom = 2 * tinyBytes

// headroom returns how much data the entries in the log may add without a grant.
func (p *Peer) headroom() int {
	if disks := p.disks(); disks.full {
		return disks.headroom
	}
	return cmp.Or(p.config.Headroom, max(p.space.limits.Share, leastHeadroom))
}

// withCeiling returns what to propose for an admitted command, and records the ceiling in its client.
func (p *Peer) withCeiling(command []byte, c *client) []byte {
	s := &p.space
	if p.stored == nil || (s.limits.Share == 0 && p.config.Headroom == 0 && c.funds == funds{}) {
		return command
	}
	c.funds.ceiling = p.estimateSnapshot() + s.funded + p.headroom()
	s.ceilings++
	return p.capped.WithCeiling(command, c.funds.ceiling, c.funds.final)
}

// highestCeiling returns how large the commands in the log may make the state, or zero if none has a ceiling.
func (p *Peer) highestCeiling() (bytes int) {
	for i := 0; p.space.ceilings > 0 && i < len(p.commands.logged); i++ {
		bytes = max(bytes, p.commands.logged[i].client.funds.ceiling)
	}
	return bytes
}

// requestExcess parks a command that had no effect because of its ceiling, and reports whether it did.
func (p *Peer) requestExcess(ctx actors.Context, c client, result []byte) bool {
	excess := p.capped.Excess(result)
	if excess == 0 {
		return false
	}
	ctx.Mark(markOverCeiling)
	// The excess does not include the state machine's metadata. If a grant was too small for the metadata, the same
	// grant would fail again and again.
	wanted := excess + 2*c.funds.bytes
	p.space.releaseFunds(&c)
	c.isStep = false // until it is admitted again
	purpose := NewGrowth
	if c.funds.final { // a final ceiling refuses every command except a piece of an upload
		purpose = Upload
	}
	p.parkCommand(ctx, c.request(), c, wanted, purpose)
	return true
}

// releaseFunds ends the grant of a command that has left the log.
func (a *admission) releaseFunds(c *client) {
	if c.funds.ceiling > 0 {
		a.ceilings--
	}
	a.funded -= c.funds.bytes
	c.funds.bytes, c.funds.ceiling = 0, 0
}
