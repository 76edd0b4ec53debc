package status

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// maxNamed is how many nodes or zones a note names. Beyond that, it gives their number.
const maxNamed = 12

// lossNotes returns, for each of some values of [Loss.Healing], one note about the nodes and one about the zones with that outcome.
func (v View) lossNotes(s Survival, absent []ring.NodeID, outcomes ...string) (notes []string) {
	premise := ""
	if len(absent) > 0 {
		premise = "with " + someNodes(absent) + " already failed, "
	}
	for _, healing := range outcomes {
		differs := func(l Loss) bool { return l.Healing != healing }
		nodes, zones := slices.DeleteFunc(slices.Clone(s.Nodes), differs), slices.DeleteFunc(slices.Clone(s.Zones), differs)
		if len(nodes) > 0 {
			notes = append(notes, premise+v.describeLosses(nameLostNodes(nodes, len(s.Nodes)), nodes))
		}
		if len(zones) > 0 {
			notes = append(notes, premise+v.describeLosses(nameLostZones(zones, len(s.Zones)), zones))
		}
	}
	return notes
}

func someNodes(ids []ring.NodeID) string {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	if len(ids) > maxNamed {
		return fmt.Sprint(len(ids), " nodes")
	}
	return Numbered("node", ids)
}

func nameLostNodes(losses []Loss, total int) string {
	var ids []ring.NodeID
	for _, loss := range losses {
		ids = append(ids, loss.Nodes...)
	}
	switch len(ids) {
	case 1:
		return someNodes(ids)
	case total:
		return "any one node"
	}
	return "any one of " + someNodes(ids)
}

func nameLostZones(losses []Loss, total int) string {
	switch {
	case len(losses) == total && total > 1:
		return "any one zone"
	case len(losses) > maxNamed:
		return fmt.Sprintf("any one of %d zones", len(losses))
	}
	var names []string
	for _, loss := range losses {
		names = append(names, zoneName(loss.Zone))
	}
	return strings.Join(names, " or ")
}

func zoneName(zone string) string {
	if zone == "" {
		return "the unnamed zone"
	}
	return "zone " + strconv.Quote(zone)
}

// describeLosses describes losses that have the same Healing.
func (v View) describeLosses(name string, losses []Loss) string {
	survives := "the cluster would survive the loss of " + name
	switch losses[0].Healing {
	case noMajority:
		return "the loss of " + name + " would stop " + v.describeStopped(losses)
	case noDirectory:
		return survives + ", but cannot heal without a directory group"
	case tooFewNodes:
		return survives + ", but would have too few nodes to heal"
	case tooManyDead:
		return survives + ", but would not heal by itself with more than a third of its nodes dead"
	case noCapacity:
		return survives + ", but could not heal fully, because " + v.describeShortage(losses)
	case unchecked:
		return survives + "; the capacity to heal was not checked, because the cluster is large or partly unreachable"
	}
	if slices.ContainsFunc(losses, func(l Loss) bool { return l.CrowdsZones }) {
		return survives + ", and could then heal, but a lack of room could put most copies of some partitions in one zone"
	}
	return survives + ", and could then heal"
}

func (v View) describeStopped(losses []Loss) string {
	least, most, directories := v.Span(), 0, 0
	for _, loss := range losses {
		least, most = min(least, len(loss.StopsPartitions)), max(most, len(loss.StopsPartitions))
		if loss.StopsDirectory {
			directories++
		}
	}
	text := fmt.Sprintf("%d of %s", most, directory.CountName(v.Span()))
	switch {
	case most == 0:
		return "the directory group, and with it Sentinel failover and healing"
	case v.Span() == 1:
		text = "the only partition"
	case least < most:
		text = "up to " + text
	}
	switch {
	case directories == 0:
		return text
	case least == 0:
		return text + " or the directory group"
	case directories < len(losses):
		return text + ", and in some cases the directory group"
	}
	return text + " and the directory group"
}

func (v View) describeShortage(losses []Loss) string {
	const mebibyte = 1 << 20
	var short []ring.NodeID
	var limit uint64
	hasOtherCause := false
	for _, loss := range losses {
		for _, w := range loss.Withheld {
			short, limit = append(short, w.Node), max(limit, w.NeededLimit)
			hasOtherCause = hasOtherCause || w.NeededLimit == 0
		}
	}
	var remedies []string
	if limit > 0 {
		remedies = append(remedies, fmt.Sprintf("raise the memory limit to %d MiB", (limit+mebibyte-1)/mebibyte))
	}
	switch setting, _ := v.EvictionSetting(); {
	case hasOtherCause && setting.Policy != eviction.None: // NeededLimit leaves out evictable keys
		remedies = append(remedies, "add memory or disk space")
	case hasOtherCause:
		remedies = append(remedies, "add disk space")
	}
	return fmt.Sprintf("%s would be more than %.0f%% full: add nodes, or %s",
		someNodes(short), 100*controller.HealingShare, strings.Join(remedies, " and "))
}

// activeZones returns the active members of each zone that are not dead, and their total number.
func (v View) activeZones() (zones map[string][]ring.NodeID, nodes int) {
	zones = map[string][]ring.NodeID{}
	for _, m := range v.Members {
		if m.State == ring.Active && !v.Dead(m) {
			zones[m.Zone] = append(zones[m.Zone], m.ID)
			nodes++
		}
	}
	return zones, nodes
}

// loneNodeNotes names the nodes that limit the cluster's capacity, because their zones need a replica of every partition.
func (v View) loneNodeNotes() (notes []string) {
	zones, nodes := v.activeZones()
	if len(zones) > v.Replicas || nodes <= v.Replicas || v.Span() == 1 {
		return nil
	}
	for _, m := range v.Members {
		if slices.Equal(zones[m.Zone], []ring.NodeID{m.ID}) {
			notes = append(notes, fmt.Sprintf("node %d is alone in %s, so it must hold all the data: give each zone the same number of nodes",
				m.ID, zoneName(m.Zone)))
		}
	}
	return notes
}

// directoryNotes suggests [ring.MatchedDirectory] if that would move the directory group.
func (v View) directoryNotes() []string {
	if !v.Bootstrapped() || v.Settings.Directory == ring.MatchedDirectory {
		return nil
	}
	m := v.Map
	m.Settings.Directory = ring.MatchedDirectory
	if goal, err := directory.Goal(m); err != nil || ring.SameNodes(goal.DirectoryOwners, v.Goal.DirectoryOwners) {
		return nil
	}
	remedy := "run 'understudy settings --directory-placement matched'"
	if v.Level < store.FidelityLevel {
		remedy = "complete the upgrade, and then " + remedy
	}
	return []string{"the directory group tolerates fewer failures than the partitions: " + remedy}
}
