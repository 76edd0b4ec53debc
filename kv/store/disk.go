package store

// SnapshotBytes estimates the length of a snapshot of the store, to within a few bytes for each key and element. It is
// equal in all replicas.
func (s *Store) SnapshotBytes() int {
	const sessionBytes, expiryBytes = 32, 5
	bytes := s.storedBytes() + s.scripts.attached.Bytes() + s.removals.EncodedBytes()
	for i, t := range s.tables[:s.highest+1] {
		if t == nil {
			continue
		}
		bytes += expiryBytes * t.Expiring()
		if isUnconfirmedTable(uint8(i)) {
			bytes += t.StoredBytes()
		}
	}
	sessions := s.sessions.bytes + sessionBytes*len(s.sessions.byKey)
	round := len(s.participant.pending) + len(s.locks.list)
	return bytes + sessions + round
}

// RememberedBytes is the part of [Store.SnapshotBytes] that holds the replies that sessions remember.
func (s *Store) RememberedBytes() int { return s.sessions.bytes }

// storedBytes is the part of [Store.SnapshotBytes] that clients have stored: keys, values, drafts, loaded scripts and libraries. It
// leaves out the deadlines of keys and the unconfirmed elements, so that EXPIRE and pops work on a full disk.
func (s *Store) storedBytes() int {
	bytes := s.scripts.loaded.Bytes() + s.libraries.Bytes() + s.staged.bytes + s.drafts.bytes
	for _, t := range s.visibleTables() {
		if t != nil {
			bytes += t.StoredBytes()
		}
	}
	return bytes
}
