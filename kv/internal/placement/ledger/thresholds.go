package ledger

// A Percent is a share of a node's memory limit, or of its disk space for data.
type Percent uint64

// These are all thresholds of placement.
const (
	// Crowded is where the controller watches a node closely, and where a costly prefix rule ends early.
	Crowded Percent = 50
	// Comfortable is how far returning replicas and automatic prefix rules may fill a node. Balancing avoids more where that is cheap.
	Comfortable Percent = 75
	// Healing is where the relief of a node begins, and limits automatic moves while a node is dead. A partition that lacks a replica
	// still accepts writes, whereas a full node stops all its partitions from growing.
	Healing Percent = 100 * HealingShare
	// Optional limits the moves that no partition needs, and prefix rules.
	Optional Percent = 90
	// Full is where a node refuses writes.
	Full Percent = 100
	// Refill limits the moves that a full cluster needs to recover. Its data is a little above the limit, because writes are in flight
	// when a node reaches it.
	Refill Percent = 110
	// Evicting limits the moves to a node that then evicts keys. For a larger replica, the node evicts in advance.
	Evicting Percent = 115
	// SecondCopy is how much more a long value may take while it moves between two partitions of one node, which needs it twice.
	SecondCopy Percent = 25
	// LeastGain is the least relief that is worth copying data.
	LeastGain Percent = 5
	// Negligible is the difference up to which two nodes count as equally full. Machines of one type report slightly different sizes.
	Negligible Percent = 2
)

// HealingShare is [Healing] as a fraction, which package controller exports.
const HealingShare = 0.85

// Of returns this share of so many bytes.
func (p Percent) Of(bytes uint64) uint64 { return bytes * uint64(p) / 100 }

// allows reports whether so many bytes stay within this share of a limit. A limit of zero is none.
func (p Percent) allows(bytes, limit uint64) bool { return limit == 0 || bytes <= p.Of(limit) }

// A RuleLimit says when a prefix rule overfills a node.
type RuleLimit struct {
	filled Percent // the node holds more than this share of its [Ledger.Capacity]
	excess Percent // and it would hold at least this much less if the rule's keys were hashed
}

// The gap between the limits for adding and for dropping an automatic rule prevents oscillation.
// A rule that adds less than its limit's excess to a node is exempt, which lets a full cache keep the rules of its small queues.
var (
	ForNewRule       = RuleLimit{Comfortable, 1}
	ForRequestedRule = RuleLimit{Optional, 1}
	ForKeptRule      = []RuleLimit{{Optional, LeastGain}, {Full, Negligible}}
	ForCostlyRule    = RuleLimit{Crowded, LeastGain}
	// ForAnyKeys is exceeded by a node that is full, whatever the cause.
	ForAnyKeys = RuleLimit{Full, 0}
)

// IsExceeded reports whether a node with so many bytes, of which a rule causes the given gain, is beyond the limit.
func (l RuleLimit) IsExceeded(capacity uint64, bytes, gain int64) bool {
	return !l.filled.allows(uint64(max(bytes, 0)), capacity) && 100*gain >= int64(l.excess)*int64(capacity)
}

// An Allowance says how far a move may fill its destination. It depends on the move's purpose.
type Allowance struct {
	// Memory limits all data, unless the node evicts. Lasting limits the data that eviction cannot free. With [Refill], they refer to
	// [Limits.Refill].
	Memory, Lasting Percent
	// Disk limits the snapshots. With Refill, they may use [Limits.Slack].
	Disk Percent
}

// The allowances of the purposes.
var (
	// ForHealing is for a lost copy that the cluster rebuilds by itself.
	ForHealing = Allowance{Memory: Full, Lasting: Healing, Disk: Healing}
	// ForOptional is for the ring's rebalancing, and for exceptions.
	ForOptional = Allowance{Memory: Optional, Lasting: Optional, Disk: Optional}
	// ForOptionalBesideDeath replaces ForOptional while a node is dead.
	ForOptionalBesideDeath = Allowance{Memory: Optional, Lasting: Healing, Disk: Healing}
	// ForRequest is for a copy that an operator's request needs.
	ForRequest = Allowance{Memory: Full, Lasting: Full, Disk: Full}
	// ForRefill is for a needed copy if writes have stopped anyway, or if the destination replaces the source.
	ForRefill = Allowance{Memory: Refill, Lasting: Refill, Disk: Refill}
)
