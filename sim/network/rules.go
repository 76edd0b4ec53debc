package network

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// Delay delays every packet by Floor, plus an exponentially distributed time with the given Mean. With probability
// TailChance, another such time with the mean Tail is added.
type Delay struct {
	Floor, Mean time.Duration
	TailChance  float64
	Tail        time.Duration
}

// Judge implements [Rule].
func (r Delay) Judge(_ Packet, s Stream) Decision {
	wait := r.Floor + s.Exp(r.Mean)
	if s.Chance(r.TailChance) {
		wait += s.Exp(r.Tail)
	}
	return Decision{Wait: wait}
}

// Loss drops each packet with the given probability.
type Loss struct{ Chance float64 }

// Judge implements [Rule].
func (r Loss) Judge(_ Packet, s Stream) Decision {
	return Decision{Lost: s.Chance(r.Chance)}
}

// Duplicate delivers a packet twice with the given probability. The second copy is later by an exponentially
// distributed time with the mean Late, which may be long enough for the cluster's state to have changed. Unless Until
// is zero, no duplicate is created that would still be in transit at that time. The share Ancient of the duplicates instead
// arrives at any time before Until, and so often several elections later.
type Duplicate struct {
	Chance  float64
	Late    time.Duration
	Until   time.Duration
	Ancient float64
}

// Judge implements [Rule].
func (r Duplicate) Judge(p Packet, s Stream) Decision {
	if !s.Chance(r.Chance) {
		return Decision{}
	}
	again := 1 + s.Exp(r.Late)
	if r.Ancient > 0 && p.At < r.Until && s.Chance(r.Ancient) {
		again = s.Between(1, r.Until-p.At)
	}
	if r.Until > 0 && p.At+again > r.Until {
		return Decision{}
	}
	return Decision{Again: again}
}

// Reorder delays a packet by up to Max with the given probability, so that later packets overtake it.
type Reorder struct {
	Chance float64
	Max    time.Duration
}

// Judge implements [Rule].
func (r Reorder) Judge(_ Packet, s Stream) Decision {
	if !s.Chance(r.Chance) {
		return Decision{}
	}
	return Decision{Wait: s.Between(1, r.Max)}
}

// Cut drops every packet from a node in From to a node in To. It does not affect the other direction.
type Cut struct{ From, To []actors.NodeID }

// Judge implements [Rule].
func (r Cut) Judge(p Packet, _ Stream) Decision {
	return Decision{Lost: slices.Contains(r.From, p.From) && slices.Contains(r.To, p.To)}
}

// Partition drops every packet between two nodes that are both on some side, but share no side. A node on two sides
// reaches both sides, and a node on no side reaches all nodes.
type Partition [][]actors.NodeID

// Judge implements [Rule].
func (r Partition) Judge(p Packet, _ Stream) Decision {
	apart := false
	for _, side := range r {
		from, to := slices.Contains(side, p.From), slices.Contains(side, p.To)
		if from && to {
			return Decision{}
		}
		apart = apart || (from && r.onAnySide(p.To))
	}
	return Decision{Lost: apart}
}

func (r Partition) onAnySide(id actors.NodeID) bool {
	for _, side := range r {
		if slices.Contains(side, id) {
			return true
		}
	}
	return false
}

// Slow delays the packets between two nodes, in both directions.
type Slow struct {
	A, B actors.NodeID
	Wait time.Duration
}

// Judge implements [Rule].
func (r Slow) Judge(p Packet, _ Stream) Decision {
	if (p.From == r.A && p.To == r.B) || (p.From == r.B && p.To == r.A) {
		return Decision{Wait: r.Wait}
	}
	return Decision{}
}

// Clog holds back every packet from a node in From to a node in To until a given simulated time. It then releases all
// of them in the order in which they were sent.
type Clog struct {
	From, To []actors.NodeID
	Until    time.Duration
}

// Judge implements [Rule].
func (r Clog) Judge(p Packet, _ Stream) Decision {
	if p.At >= r.Until || !slices.Contains(r.From, p.From) || !slices.Contains(r.To, p.To) {
		return Decision{}
	}
	return Decision{Wait: r.Until - p.At}
}

// Bandwidth limits the bytes per second of each link. Packets are queued, and a packet is dropped if more than Queue
// bytes are already waiting.
type Bandwidth struct {
	perSecond int
	queueTime time.Duration           // how long a full queue takes to drain
	freeAt    map[link]*time.Duration // when the link will have sent everything
}

// NewBandwidth returns a Bandwidth whose links are idle.
func NewBandwidth(perSecond, queue int) *Bandwidth {
	r := &Bandwidth{perSecond: perSecond, freeAt: make(map[link]*time.Duration)}
	r.queueTime = r.time(queue)
	return r
}

// String describes the limit. It omits the queues, whose addresses would differ between runs.
func (r *Bandwidth) String() string {
	return fmt.Sprintf("%d bytes per second, queued for up to %v", r.perSecond, r.queueTime)
}

// Judge implements [Rule].
func (r *Bandwidth) Judge(p Packet, _ Stream) Decision {
	idle := r.freeAt[link{p.From, p.To}]
	if idle == nil {
		idle = new(time.Duration)
		r.freeAt[link{p.From, p.To}] = idle
	}
	start := max(*idle, p.At)
	if start-p.At > r.queueTime {
		return Decision{Lost: true}
	}
	*idle = start + r.time(p.Size)
	return Decision{Wait: *idle - p.At}
}

// time returns how long a link takes to send the given number of bytes.
func (r *Bandwidth) time(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(r.perSecond)
}

// Only applies a rule to the packets from any of From to any of To; nil means
// all nodes.
type Only struct {
	From, To []actors.NodeID
	Rule     Rule
}

// Judge implements [Rule].
func (r Only) Judge(p Packet, s Stream) Decision {
	if (r.From != nil && !slices.Contains(r.From, p.From)) ||
		(r.To != nil && !slices.Contains(r.To, p.To)) {
		return Decision{}
	}
	return r.Rule.Judge(p, s)
}
