package status

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/ring"
)

// The values of [Loss.Healing].
const (
	healsCompletely = "complete"
	noMajority      = "no majority"
	noDirectory     = "no directory group"
	tooFewNodes     = "too few nodes"
	tooManyDead     = "too many dead"
	noCapacity      = "no room"
	unchecked       = "unchecked"
)

// Each prediction of healing places the whole cluster again, so a large cluster gets only as many as fit into predictionWork.
// The unit of work is roughly a microsecond.
const (
	predictionWork = 600_000
	workPerMember  = 150
	workPerReplica = 24
	// A search for other destinations takes searchWorkPerPair for each pair of a member and a partition, up to maxSearchWork.
	searchWorkPerPair = 200
	maxSearchWork     = 400_000
)

// predictHealing sets the Healing of each loss. It always checks the most demanding node and the most demanding zone.
func (v View) predictHealing(s *Survival, absent []ring.NodeID) {
	active := v.activeExcept(absent)
	for _, loss := range s.losses() {
		switch {
		case !loss.Survives:
			loss.Healing = noMajority
		case !v.Bootstrapped():
			loss.Healing = noDirectory
		case v.hasTooFewNodes(ring.Without(active, loss.Nodes)):
			loss.Healing = tooFewNodes
		default:
			loss.Healing = unchecked
		}
	}
	if len(v.unreachable()) > 0 { // their capacity is unknown
		return
	}
	work := workPerMember*len(v.Members) + workPerReplica*len(v.Owners)*v.Replicas
	affordable := max(predictionWork/max(work, 1), 1)
	for _, list := range [][]Loss{s.Nodes, s.Zones} {
		open := v.uncheckedByDemand(list)
		v.checkCapacityToHeal(open[:min(len(open), affordable)], absent)
	}
}

// checkCapacityToHeal sets the Healing of losses. If the ring's destinations lack room, automatic balancing searches for others. That
// is costly to predict, so only the first of these losses are checked in a large cluster.
func (v View) checkCapacityToHeal(losses []*Loss, absent []ring.NodeID) {
	unbalanced := v
	unbalanced.Balance.Mode = ring.BalanceOff
	searchWork, spent := min(searchWorkPerPair*len(v.Members)*v.Span(), maxSearchWork), 0
	for _, loss := range losses {
		dead, plain := slices.Concat(absent, loss.Nodes), *loss
		switch needsSearch := unbalanced.predictLoss(&plain, dead); {
		case !needsSearch || v.Balance.Mode != ring.BalanceOn:
			*loss = plain
		case spent+searchWork <= predictionWork:
			spent += searchWork
			v.predictLoss(loss, dead)
		case plain.Healing == healsCompletely:
			*loss = plain
		}
	}
}

// hasTooFewNodes reports whether so few nodes cannot hold all replicas of a group.
func (v View) hasTooFewNodes(nodes []ring.NodeID) bool {
	return len(nodes) < max(v.Replicas, min(len(v.DirectoryOwners), survey.SafeVoters))
}

func (v View) activeExcept(absent []ring.NodeID) (active []ring.NodeID) {
	for _, m := range v.Members {
		if m.State == ring.Active && !slices.Contains(absent, m.ID) {
			active = append(active, m.ID)
		}
	}
	return active
}

// uncheckedByDemand returns the unchecked losses, beginning with the loss that leaves the most data to each remaining node of its zone.
func (v View) uncheckedByDemand(list []Loss) (open []*Loss) {
	zoneSizes, demand := map[string]int{}, map[*Loss]uint64{}
	for _, loss := range list {
		zoneSizes[loss.Zone]++
	}
	for i := range list {
		loss := &list[i]
		if loss.Healing != unchecked {
			continue
		}
		open = append(open, loss)
		for _, id := range loss.Nodes {
			demand[loss] += v.Answers[id].DataBytes() / uint64(max(zoneSizes[loss.Zone]-1, 1))
		}
	}
	slices.SortStableFunc(open, func(a, b *Loss) int { return cmp.Compare(demand[b], demand[a]) })
	return open
}

// predictLoss sets what the controller would do once some nodes are dead. It reports whether any node would lack room.
func (v View) predictLoss(loss *Loss, dead []ring.NodeID) (lacksRoom bool) {
	after := v.withDead(dead)
	rest := after.Predict()
	loss.Withheld, loss.CrowdsZones = rest.Withheld, rest.CrowdsZones
	switch {
	case after.NoGoal != nil:
		loss.Healing = tooManyDead
	case len(rest.Withheld) > 0:
		loss.Healing = noCapacity
	default:
		loss.Healing = healsCompletely
	}
	return len(rest.Shortages) > 0
}
