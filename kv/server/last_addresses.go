package server

import (
	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// A node takes the addresses and the zone that it is not given from the cluster map. The map learns of a change only
// through the directory group, and the node may stop before that. So a node that differs from its map also records its
// addresses in a note in its data directory. The note is valid only for the next start, because an earlier release may
// have run in between.
const addressesNote = "addresses"

// announcedFields returns the fields of a member that a node chooses itself, by their names in the note.
func announcedFields(m *ring.Member) map[string]*string {
	fields := map[string]*string{"peer": &m.Address, "redis": &m.Redis, "zone": &m.Zone}
	for _, p := range optionalPorts {
		fields[p.key()] = p.address(m)
	}
	return fields
}

// lastAddresses returns this node's addresses and zone during its previous start. It falls back to known, the node's
// entry in the map.
func (c nodeConfig) lastAddresses(known ring.Member) ring.Member {
	note, err := disk.ReadNote(c.dir, addressesNote)
	if err != nil {
		c.log.Warn("cannot read the addresses of the previous start: using the addresses in the cluster map", "error", err)
	}
	if note.Latest && !c.local {
		for name, field := range announcedFields(&known) {
			*field = note.Values[name]
		}
	}
	return known
}

// recordAddresses writes the note unless the map has the same addresses.
func (c nodeConfig) recordAddresses(store *disk.Store) {
	known, _ := c.stored.Member(c.self.ID)
	inMap, values, differs := announcedFields(&known), map[string]string{}, false
	for name, field := range announcedFields(&c.self) {
		values[name] = *field
		differs = differs || *field != *inMap[name]
	}
	if !differs || c.local || setup.IsUnspecified(c.self.Address) {
		return
	}
	if err := store.WriteNote(addressesNote, values); err != nil {
		c.log.Warn("cannot record this node's addresses: specify them again at the next start", "error", err)
	}
}
