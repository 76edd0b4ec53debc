package snapshot

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/actors"
)

// A fileUse says who accounts for the space of a file.
type fileUse uint8

const (
	ownFile     fileUse = iota // accounted for by its replica
	fetchedFile                // accounted for by the manager, until the replica sends Keep for it
	pinnedFile                 // accounted for by the manager, because it is obsolete but was still being sent
)

// reportTransfers sends the owner the space that transfers use, if that has changed.
func (mgr *Manager) reportTransfers(ctx actors.Context) {
	m := Transfers{UseSpace: len(mgr.removals) > 0}
	if !m.UseSpace && len(mgr.fetches) == 0 && mgr.reported == m {
		return
	}
	var fetched []FetchedFile
	for _, f := range mgr.files { // any order: the files are added up or sorted
		switch {
		case f.use == pinnedFile && (f.removing || f.stale):
			m.Obsolete += f.bytes
		case f.use == fetchedFile && f.bytes > 0:
			fetched = append(fetched, FetchedFile{f.group, f.bytes})
		}
		// The space is free only when the file is gone.
		m.UseSpace = m.UseSpace || (f.stale && mgr.reported.UseSpace)
	}
	slices.SortFunc(fetched, func(a, b FetchedFile) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Group, b.Group))
	})
	copy(m.Fetched[:], fetched)
	m.UseSpace = m.UseSpace || slices.ContainsFunc(mgr.running(), func(f *fetch) bool { return f.pieces > 0 })
	if m != mgr.reported && mgr.config.Owner != (actors.Ref{}) && actors.SpaceOf(ctx.Disk()).Capacity > 0 {
		mgr.reported = m
		ctx.Send(mgr.config.Owner, m)
	}
}
