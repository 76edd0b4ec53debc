package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/ring"
)

// zonesOf returns the nodes of each zone among some members, and the zones' names in order.
func (v View) zonesOf(nodes []ring.NodeID) (zones map[string][]ring.NodeID, names []string) {
	zones = map[string][]ring.NodeID{}
	for _, id := range nodes {
		m, _ := v.Member(id)
		zones[m.Zone] = append(zones[m.Zone], id)
	}
	return zones, slices.Sorted(maps.Keys(zones))
}

// zoneNotes names the zones that are probably a mistake. The cluster takes each for a zone of its own, so two copies may share a real
// zone. They are not warnings, so that the check passes while zones are being named.
func (v View) zoneNotes() (notes []string) {
	const risk = "so the loss of one zone may stop the cluster"
	zones, names := v.zonesOf(v.activeExcept(nil))
	if unnamed := zones[""]; len(unnamed) > 0 && len(names) > 1 {
		notes = append(notes, fmt.Sprintf("%s %s no zone, unlike the other nodes, %s: restart %s with --zone",
			someNodes(unnamed), byCount(len(unnamed), "has", "have"), risk, byCount(len(unnamed), "it", "them")))
	}
	spellings := map[string]string{}
	for _, name := range names {
		folded := strings.ToLower(strings.Join(strings.Fields(name), ""))
		if other, known := spellings[folded]; known {
			notes = append(notes, fmt.Sprintf("%s (%s) and %s (%s) count as different zones, %s: restart nodes with the same --zone",
				zoneName(other), someNodes(zones[other]), zoneName(name), someNodes(zones[name]), risk))
		}
		spellings[folded] = name
	}
	return notes
}
