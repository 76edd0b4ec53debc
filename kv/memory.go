package kv

// MemoryBytes estimates the memory used by keys, values and loaded scripts. It is equal in all replicas. Other cached
// scripts do not count, or they could keep a node full after all its keys have been deleted.
func (s *Store) MemoryBytes() int {
	_, bytes := s.totals()
	return bytes + s.scripts.loaded.Bytes() + s.staged.bytes
}
