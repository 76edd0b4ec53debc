package store

// MemoryBytes estimates the memory used by keys, values, drafts, unconfirmed elements, loaded scripts and libraries. It is equal in
// all replicas. Other cached scripts do not count, or they could keep a node full after all its keys have been deleted.
func (s *Store) MemoryBytes() int {
	bytes := s.scripts.loaded.Bytes() + s.libraries.MemoryBytes() + s.staged.bytes + s.drafts.bytes
	for _, t := range s.tables[:s.highest+1] {
		if t != nil {
			bytes += t.MemoryBytes()
		}
	}
	return bytes
}
