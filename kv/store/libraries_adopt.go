package store

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/raft/field"
)

// AdoptLibraries is for a store whose state starts a new Raft group, as in a recovery. It replaces the function libraries, which
// needs [FidelityLevel] unless there has never been one. A pending step keeps its other writes, but no longer changes the
// libraries. A spare group gets no libraries, so call [Store.AdoptLayout] first.
func (s *Store) AdoptLibraries(libraries functions.Set) {
	if s.place.partition >= s.place.span() {
		libraries = functions.Set{}
	}
	s.libraries = libraries
	if s.participant.pending != nil {
		s.participant.pending = withoutLibraries(s.participant.pending)
	}
}

// withoutLibraries returns a pending step in which marks replace the changes of libraries. The marks preserve the random numbers of
// the later writes.
func withoutLibraries(pending []byte) []byte {
	var e entry
	if err := e.decodePaced(pending, nil); err != nil {
		panic("kv: a pending step cannot be decoded: " + err.Error())
	}
	setsLibraries := func(o Op) bool { return o.Kind == SetLibraries || o.Kind == ImportLibraries }
	if !slices.ContainsFunc(e.Ops, setsLibraries) {
		return pending
	}
	encoded := field.AppendBool(nil, largeField, true)
	for _, o := range e.Ops {
		if setsLibraries(o) {
			o = Op{Kind: withheld}
		}
		encoded = o.appendField(encoded)
	}
	return field.AppendNumber(encoded, dryRunLevelField, e.dryRunLevel)
}
