package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A LinkState is the condition of the link between two nodes.
type LinkState string

// The states of a link that is not faulty.
const (
	LinkOK      LinkState = "ok"
	LinkSlow    LinkState = "slow"    // it works, but its round trip is long
	LinkDown    LinkState = "down"    // one of its nodes is not running, or no node can reach it
	LinkUnknown LinkState = "unknown" // neither node has reported on it
)

// The states of a faulty link. Where the direction matters, it is from [Link.From] to [Link.To].
const (
	LinkCut      LinkState = "cut"      // neither node is known to hear the other
	LinkOneWay   LinkState = "one-way"  // only From hears To
	LinkBlocked  LinkState = "blocked"  // From cannot open a new connection
	LinkMTU      LinkState = "mtu"      // the large packets of From are lost
	LinkUnstable LinkState = "unstable" // it keeps failing for a moment
	LinkTooSlow  LinkState = "too-slow" // its round trip has reached 40% of the election timeout
)

// A Link describes the connection between two members.
type Link struct {
	// From has the lower ID, unless a fault affects only the other direction.
	From  uint64    `json:"from"`
	To    uint64    `json:"to"`
	State LinkState `json:"state"`
	// RoundTrip is zero if it is unknown, which it is unless both nodes run a release that measures it.
	RoundTrip Seconds `json:"roundTripSeconds,omitempty"`
	// Error is why a blocked link cannot connect.
	Error string `json:"error,omitempty"`
}

// Faulty reports whether the link's two nodes could not rely on each other for a majority.
func (l Link) Faulty() bool { return linkFaults[l.State] != "" }

// Directed reports whether the link's fault concerns the direction from From to To.
func (l Link) Directed() bool {
	return l.State == LinkOneWay || l.State == LinkBlocked || l.State == LinkMTU
}

// linkFaults has the warning for each faulty state. The format's arguments name the nodes of From and To.
var linkFaults = map[LinkState]string{
	LinkCut:      "%s and %s cannot hear each other",
	LinkOneWay:   "%[2]s cannot hear %[1]s, although the other direction works",
	LinkBlocked:  "%s cannot open new connections to %s",
	LinkMTU:      "large packets from %s to %s are lost, probably because of a wrong MTU",
	LinkUnstable: "%s and %s keep losing contact",
	LinkTooSlow:  "the round trip between %s and %s exceeds 40%% of the election timeout",
}

// Describe explains the state of the link in a sentence.
func (l Link) Describe() string {
	text := fmt.Sprintf("the link between node %d and node %d is %s", l.From, l.To, l.State)
	if l.Faulty() {
		text = describeFault(l, []uint64{l.From}, []uint64{l.To})
	}
	if l.RoundTrip > 0 {
		text += "; round trip " + l.RoundTrip.Milliseconds()
	}
	return text
}

func describeFault(l Link, from, to []uint64) string {
	text := fmt.Sprintf(linkFaults[l.State], Numbered("node", from), Numbered("node", to))
	if l.Error != "" {
		text += " (" + l.Error + ")"
	}
	return text
}

// Milliseconds formats a short duration, such as a round trip.
func (s Seconds) Milliseconds() string {
	if s < 0.00995 {
		return fmt.Sprintf("%.1f ms", max(s*1000, 0.1))
	}
	return fmt.Sprintf("%.0f ms", s*1000)
}

// LinkStateOf returns the state of a link as far as one of its ends can judge it. That is never [LinkSlow] or [LinkDown],
// and a silent node makes it [LinkCut].
func LinkStateOf(h wire.Hearing) LinkState {
	switch {
	case h.Silent:
		return LinkCut
	case h.Deaf:
		return LinkOneWay
	case h.LosesLargePackets:
		return LinkMTU
	case h.ConnectError != "":
		return LinkBlocked
	case h.Unstable:
		return LinkUnstable
	case h.TooSlow:
		return LinkTooSlow
	}
	return LinkOK
}

// hearingOf returns what a node reports about another node.
func hearingOf(s wire.NodeStatus, other ring.NodeID) (wire.Hearing, bool) {
	i, found := slices.BinarySearchFunc(s.Hearings, other, func(h wire.Hearing, id ring.NodeID) int {
		return cmp.Compare(ring.NodeID(h.Node), id)
	})
	if !found { // members are usually sorted, but need not be
		i = slices.IndexFunc(s.Hearings, func(h wire.Hearing) bool { return ring.NodeID(h.Node) == other })
	}
	if i < 0 {
		return wire.Hearing{}, false
	}
	return s.Hearings[i], true
}

const (
	// A link is slow if its round trip is at least slowRoundTrip, or at least minSlowRoundTrip and slowFactor times the
	// shortest round trip in the cluster.
	slowRoundTrip    Seconds = 0.1
	minSlowRoundTrip Seconds = 0.01
	slowFactor               = 4
	// maxLinkedNodes is the size of the largest cluster of which all links are listed.
	maxLinkedNodes = 64
)

// links returns the link between each pair of members.
func (v View) links() (list []Link) {
	ids, running := slices.Sorted(slices.Values(MemberIDs(v.Map))), map[ring.NodeID]bool{}
	for _, id := range ids {
		running[id] = v.Answers[id].Recovered || v.isUnreachable(id)
	}
	slow := slowRoundTrip
	for i, a := range ids {
		for _, b := range ids[i+1:] {
			l := Link{From: a, To: b, State: LinkDown}
			if running[a] && running[b] {
				l = v.link(a, b)
			}
			if l.RoundTrip > 0 {
				slow = min(slow, max(minSlowRoundTrip, slowFactor*l.RoundTrip))
			}
			list = append(list, l)
		}
	}
	for i, l := range list {
		if l.State == LinkOK && l.RoundTrip >= slow {
			list[i].State = LinkSlow
		}
	}
	return list
}

// link combines what two running nodes report about each other.
func (v View) link(a, b ring.NodeID) Link {
	atA, fromA := hearingOf(v.Answers[a], b)
	atB, fromB := hearingOf(v.Answers[b], a)
	switch {
	case !fromA && !fromB:
		return Link{From: a, To: b, State: LinkUnknown}
	case !fromA:
		atA.Silent = atB.Silent || atB.Deaf
	case !fromB:
		atB.Silent = atA.Silent || atA.Deaf
	}
	switch {
	case atA.Silent && atB.Silent:
		return Link{From: a, To: b, State: LinkCut}
	case atA.Silent:
		return Link{From: b, To: a, State: LinkOneWay}
	case atB.Silent:
		return Link{From: a, To: b, State: LinkOneWay}
	}
	atA.Deaf, atB.Deaf = false, false // each node's own report is more recent
	l := Link{From: a, To: b, State: LinkStateOf(atA), Error: atA.ConnectError}
	if state := LinkStateOf(atB); l.State == LinkOK && state != LinkOK {
		l = Link{From: b, To: a, State: state, Error: atB.ConnectError}
	}
	l.RoundTrip = Seconds(shortest(atA.RoundTrip, atB.RoundTrip).Seconds())
	return l
}

// shortest returns the shorter of two round trips, ignoring a zero, which means unknown.
func shortest(a, b time.Duration) time.Duration { return cmp.Or(min(a, b), a, b) }

// linkFindings describes the faulty links. Links with the same fault and a node in common share a finding.
func linkFindings(links []Link) (list []finding) {
	faulty := slices.DeleteFunc(slices.Clone(links), func(l Link) bool { return !l.Faulty() })
	for len(faulty) > 0 {
		first := faulty[0]
		group := linksLike(faulty, first, first.From)
		if other := linksLike(faulty, first, first.To); len(other) > len(group) {
			group = other
		}
		from, to := map[uint64]bool{}, map[uint64]bool{}
		for _, l := range group {
			from[l.From], to[l.To] = true, true
		}
		senders, receivers := slices.Sorted(maps.Keys(from)), slices.Sorted(maps.Keys(to))
		suspects := slices.Concat(senders, receivers)
		if len(senders) > 1 {
			suspects = receivers
		} else if len(receivers) > 1 {
			suspects = senders
		}
		list = append(list, finding{
			cause: describeFault(first, senders, receivers), remedy: "repair the network before you stop any node",
			effect:  "clients of " + someNodes(suspects) + " may have to use another node",
			outlook: "the nodes reconnect by themselves once the network works", nodes: suspects, impairs: true, explainedBy: suspects,
			action: "check the firewall and network of " + someNodes(suspects) + ", and stop no node meanwhile. " +
				"'understudy status --links' shows each link",
		})
		faulty = slices.DeleteFunc(faulty, func(l Link) bool {
			return l.State == first.State && ((from[l.From] && to[l.To]) || (!l.Directed() && from[l.To] && to[l.From]))
		})
	}
	return list
}

// linksLike returns the links that have the same fault as like, and the node id in the same role. If the fault has no
// direction, they are turned so that From is id.
func linksLike(links []Link, like Link, id ring.NodeID) (group []Link) {
	directed := like.Directed()
	for _, l := range links {
		if !directed && l.To == id {
			l.From, l.To = l.To, l.From
		}
		end := l.From
		if directed && id == like.To {
			end = l.To
		}
		if l.State == like.State && end == id {
			group = append(group, l)
		}
	}
	return group
}

// addLinks adds the links to a summary, and marks the nodes that are far from most others.
func (s *Cluster) addLinks(links []Link) {
	slow := map[uint64]int{}
	for _, l := range links {
		if l.State == LinkSlow {
			slow[l.From]++
			slow[l.To]++
		}
	}
	for i, n := range s.Nodes {
		n.Distant = 2*slow[n.ID] > len(s.Nodes)-1
		n.Condition, n.Reason = n.condition()
		s.Nodes[i] = n
	}
	s.Links = append([]Link{}, links...)
	if len(s.Nodes) > maxLinkedNodes {
		s.Links = slices.DeleteFunc(s.Links, func(l Link) bool { return !l.Faulty() && l.State != LinkSlow })
	}
}

// maxSlowNotes is how many distant nodes and slow links get a note of their own.
const maxSlowNotes = 5

// LinkNotes names the distant nodes and the other slow links. They are not warnings, because a cluster may span regions
// on purpose, and tolerates a failure anyway.
func (s Cluster) LinkNotes() (notes []string) {
	distant, nearest := map[uint64]bool{}, map[uint64]Seconds{}
	for _, n := range s.Nodes {
		distant[n.ID] = n.Distant
	}
	var slow []string
	for _, l := range s.Links {
		if l.State != LinkSlow {
			continue
		}
		for _, id := range []uint64{l.From, l.To} {
			nearest[id] = min(cmp.Or(nearest[id], l.RoundTrip), l.RoundTrip)
		}
		if !distant[l.From] && !distant[l.To] {
			slow = append(slow, l.Describe())
		}
	}
	for _, n := range s.Nodes {
		if n.Distant {
			notes = append(notes, fmt.Sprintf("node %d is distant: its round trip to most other nodes is %s or more, which slows down "+
				"the partitions that it leads", n.ID, nearest[n.ID].Milliseconds()))
		}
	}
	if notes = append(notes, slow...); len(notes) > maxSlowNotes {
		notes = append(notes[:maxSlowNotes], "further links are slow: see 'understudy status --links'")
	}
	return notes
}
