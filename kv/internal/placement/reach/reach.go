// Package reach has the rules by which routers, Sentinels, controllers and stopping nodes judge a node's links.
package reach

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// IsCutOff reports whether a node that cannot reach some members lacks a majority of the replicas in more than half of the
// partitions that are in use.
func IsCutOff(m *ring.Map, partitions int, unreachable []actors.NodeID) bool {
	if len(unreachable) == 0 {
		return false
	}
	partitions, lost := min(partitions, len(m.Owners)), 0
	for p := range partitions {
		move, _ := m.Move(p) // the group may have completed it
		if !reachesMajority(m.Owners[p], unreachable) && !reachesMajority(move.To, unreachable) {
			lost++
		}
	}
	return 2*lost > partitions
}

func reachesMajority(replicas []ring.NodeID, unreachable []actors.NodeID) bool {
	reached := 0
	for _, id := range replicas {
		if !slices.Contains(unreachable, actors.NodeID(id)) {
			reached++
		}
	}
	return 2*reached > len(replicas)
}

// HearingOf returns what a node's hearings say about another node, or the zero value.
func HearingOf(hearings []wire.Hearing, id ring.NodeID) wire.Hearing {
	if i := slices.IndexFunc(hearings, func(h wire.Hearing) bool { return ring.NodeID(h.Node) == id }); i >= 0 {
		return hearings[i]
	}
	return wire.Hearing{}
}

// distanceMargin is more than the round trips within one region differ.
const distanceMargin = 5 * time.Millisecond

// Distant returns the nodes whose round trip is clearly longer than the shortest. A round trip of zero is unknown, and
// makes a node neither distant nor the nearest.
func Distant(nodes []ring.NodeID, roundTrip func(ring.NodeID) time.Duration) (distant []ring.NodeID) {
	var shortest time.Duration
	for _, id := range nodes {
		if d := roundTrip(id); d > 0 && (shortest == 0 || d < shortest) {
			shortest = d
		}
	}
	for _, id := range nodes {
		if roundTrip(id) > shortest+shortest/2+distanceMargin {
			distant = append(distant, id)
		}
	}
	return distant
}

// RemoteDelay is how much longer than another replica a remote replica needs to reach a majority.
const RemoteDelay = 200 * time.Millisecond

// Remote returns the replicas of a group whose round trip to a majority is far longer than that of the best placed replica.
// Half of [RemoteDelay] is enough for a replica that does not lead, so that leadership does not move back and forth.
func Remote(replicas []ring.NodeID, leader ring.NodeID, hearings func(ring.NodeID) []wire.Hearing) (remote []ring.NodeID) {
	var shortest time.Duration
	for _, id := range replicas {
		if d := majorityRoundTrip(id, replicas, hearings); d > 0 && (shortest == 0 || d < shortest) {
			shortest = d
		}
	}
	for _, id := range replicas {
		extra := majorityRoundTrip(id, replicas, hearings) - shortest
		if extra >= RemoteDelay || (id != leader && extra >= RemoteDelay/2) {
			remote = append(remote, id)
		}
	}
	return remote
}

// majorityRoundTrip returns how long a replica needs to reach a majority, or zero if that is unknown. Both ends of a link
// measure it, each with its own clock. The shorter result counts, so that the link is equally long for both.
func majorityRoundTrip(from ring.NodeID, replicas []ring.NodeID, hearings func(ring.NodeID) []wire.Hearing) time.Duration {
	var known []time.Duration
	for _, to := range replicas {
		own, other := HearingOf(hearings(from), to).RoundTrip, HearingOf(hearings(to), from).RoundTrip
		if own > 0 {
			known = append(known, min(own, cmp.Or(other, own)))
		}
	}
	needed := len(replicas) / 2 // besides the replica itself
	if needed == 0 || len(known) < needed {
		return 0
	}
	slices.Sort(known)
	return known[needed-1]
}
