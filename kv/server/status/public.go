package status

import "slices"

// Public returns the summary without the key prefixes and user names that [Summarize] includes, for a port without a login.
func (s Cluster) Public() Cluster {
	s.Nodes = slices.Clone(s.Nodes)
	for i := range s.Nodes {
		s.Nodes[i].SecretUser = ""
	}
	if s.Eviction != nil && len(s.Eviction.Prefixes) > 0 {
		e := *s.Eviction
		e.Prefixes, e.Scope = nil, "the keys that 'understudy settings' describes"
		named := DescribeEmptyScope(e.Policy, s.Eviction.Scope)
		s.Eviction, s.MemoryNotes = &e, slices.Clone(s.MemoryNotes)
		if i := slices.Index(s.MemoryNotes, named); i >= 0 {
			s.MemoryNotes[i] = DescribeEmptyScope(e.Policy, e.Scope)
		}
	}
	return s
}
