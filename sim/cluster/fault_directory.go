package cluster

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// changeDirectory asks for the placement that the directory group does not have, and for the matched placement when it is lifted.
// Unlike the subcommand, it also asks below the feature level.
func (r *run) changeDirectory(*plan.Strike, actors.NodeID) func() {
	ask := func(p ring.DirectoryPlacement) {
		r.request(directory.Command{Kind: directory.Configure, Settings: ring.Settings{Directory: p}})
	}
	if r.newestMap().Settings.Directory == ring.MatchedDirectory {
		ask(ring.FixedDirectory)
	} else {
		ask(ring.MatchedDirectory)
	}
	return func() { ask(ring.MatchedDirectory) }
}

// checkDirectorySetting checks that a new cluster gets the matched placement, and any other cluster only on request.
func (r *run) checkDirectorySetting(c MapChange) {
	before, after := c.Before.Settings.Directory, c.After.Settings.Directory
	isNew := c.Before.Level == store.FirstLevel && c.After.Level >= store.FidelityLevel
	requests := func(s *plan.Strike) bool { return s.Kind == plan.ChangeDirectory }
	switch {
	case after != 0 && c.After.Level < store.FidelityLevel:
		r.failf(check.PlacedWell, "the cluster map has the %v directory placement at feature level %d", after, c.After.Level)
	case isNew && after != ring.MatchedDirectory:
		r.failf(check.PlacedWell, "a new cluster has the %v directory placement", after)
	case !isNew && after != before && !slices.ContainsFunc(r.struck, requests):
		r.failf(check.PlacedWell, "the directory placement changed from %v to %v without a request", before, after)
	}
}
