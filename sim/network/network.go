// Package network decides what happens to the packets between simulated nodes. A [Network] is a list of rules. Each
// rule decides what it does to a packet, and their effects add up.
//
// Without rules, every packet arrives exactly once and without delay. Rules never apply to the packets that a node
// sends to itself.
package network

import (
	"iter"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A Packet is what a rule may know of a message between two nodes.
type Packet struct {
	From, To actors.NodeID
	Size     int           // bytes
	At       time.Duration // the simulated time at which it leaves
}

// A Decision is what one rule does to a packet. The zero Decision does nothing.
type Decision struct {
	Lost bool
	// Wait is added to the travel time of every copy.
	Wait time.Duration
	// Again, if positive, delivers a duplicate that much later than the first copy.
	Again time.Duration
}

// A Stream is a rule's source of randomness.
type Stream interface {
	// Chance returns true with probability p.
	Chance(p float64) bool
	// Exp returns an exponentially distributed duration.
	Exp(mean time.Duration) time.Duration
	// Between returns a duration in [low, high].
	Between(low, high time.Duration) time.Duration
}

// A Rule decides what happens to packets. It sees every packet of every link, even a packet that another rule has
// dropped, so the random numbers that it draws do not depend on the other rules.
type Rule interface {
	Judge(p Packet, s Stream) Decision
}

// A Tally counts the effects of all rules with one name.
type Tally struct {
	Name                              string
	Judged, Lost, Delayed, Duplicated uint64
}

// A Network is a list of rules in force.
type Network struct {
	streams func(purpose string, keys ...uint64) Stream
	rules   []*namedRule
	names   map[string]int // the index in tallies of each rule name
	tallies []Tally
	links   map[link]*linkStreams
	recent  []*linkStreams // a cache of recently used links; its length is a power of two
}

// A linkStreams holds a link's random streams, in the order of tallies. Each is nil until its first use.
type linkStreams struct {
	link    link
	streams []Stream
}

type namedRule struct {
	rule Rule
	name int
}

type link struct{ from, to actors.NodeID }

// New returns a network without rules. It calls streams to get one random stream for each rule name and link.
func New(streams func(purpose string, keys ...uint64) Stream) *Network {
	return &Network{streams: streams, names: make(map[string]int), links: make(map[link]*linkStreams), recent: make([]*linkStreams, 256)}
}

// Add puts a rule in force, and returns the function that lifts it. Rules with the same name share their tally and
// their random streams.
func (n *Network) Add(name string, r Rule) (lift func()) {
	i, known := n.names[name]
	if !known {
		i = len(n.tallies)
		n.names[name] = i
		n.tallies = append(n.tallies, Tally{Name: name})
	}
	p := &namedRule{rule: r, name: i}
	n.rules = append(n.rules, p)
	return func() { n.remove(p) }
}

func (n *Network) remove(p *namedRule) {
	for i, q := range n.rules {
		if p == q {
			n.rules = append(n.rules[:i:i], n.rules[i+1:]...)
			return
		}
	}
}

// InForce ranges over the rules that are not lifted, with their names, in the order they
// were added.
func (n *Network) InForce() iter.Seq2[string, Rule] {
	return func(yield func(string, Rule) bool) {
		for _, p := range n.rules {
			if !yield(n.tallies[p.name].Name, p.rule) {
				return
			}
		}
	}
}

// Tallies returns the effects of the rules by name, in the order in which the names were first added. It includes rules
// that were lifted.
func (n *Network) Tallies() []Tally { return append([]Tally(nil), n.tallies...) }

// Judge decides the fate of a packet that leaves at now. It appends the travel time of each copy to delays. If the
// packet is lost, it returns the name of the rule that dropped it.
func (n *Network) Judge(now time.Duration, from, to actors.NodeID, size int,
	delays []time.Duration) (_ []time.Duration, blame string) {
	if from == to || len(n.rules) == 0 {
		return append(delays, 0), ""
	}
	p := Packet{From: from, To: to, Size: size, At: now}
	streams := n.streamsOf(link{from, to})
	first := len(delays)
	delays = append(delays, 0)
	var wait time.Duration
	for _, r := range n.rules {
		s := streams[r.name]
		if s == nil {
			s = n.streams(n.tallies[r.name].Name, uint64(from), uint64(to))
			streams[r.name] = s
		}
		t := &n.tallies[r.name]
		t.Judged++
		d := r.rule.Judge(p, s)
		if d == (Decision{}) {
			continue
		}
		t.count(d)
		if d.Lost && blame == "" {
			blame = t.Name
		}
		if d.Again > 0 {
			delays = append(delays, d.Again)
		}
		wait += d.Wait
	}
	if blame != "" {
		return delays[:first], blame
	}
	for i := first; i < len(delays); i++ {
		delays[i] += wait
	}
	return delays, ""
}

// streamsOf returns the streams of a link, with an element for every rule name.
func (n *Network) streamsOf(l link) []Stream {
	if len(n.links) > len(n.recent)/2 {
		n.recent = make([]*linkStreams, 2*len(n.recent))
	}
	recent := &n.recent[(uint64(l.from)*157+uint64(l.to))&uint64(len(n.recent)-1)]
	s := *recent
	if s == nil || s.link != l {
		if s = n.links[l]; s == nil {
			s = &linkStreams{link: l}
			n.links[l] = s
		}
		*recent = s
	}
	if missing := len(n.tallies) - len(s.streams); missing > 0 {
		s.streams = append(s.streams, make([]Stream, missing)...)
	}
	return s.streams
}

// count adds a rule's decision to the tally.
func (t *Tally) count(d Decision) {
	if d.Lost {
		t.Lost++
	}
	if d.Wait > 0 {
		t.Delayed++
	}
	if d.Again > 0 {
		t.Duplicated++
	}
}
