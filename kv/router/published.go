package router

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
)

// publishedBefore returns the [store.Command.After] of a call that is sent now. A call that may publish names the
// positions at which the router's earlier calls have published in other partitions.
func (a *Actor) publishedBefore(c *Call) []store.MessagePosition {
	if a.published.IsEmpty() || !c.write || !(c.publishes() || store.HasScript(c.Ops)) {
		return nil
	}
	return slices.DeleteFunc(a.published.Recent(a.now), func(at store.MessagePosition) bool { return at.Partition == c.partition.number })
}

// KeepsMessageOrder reports whether the cluster has the feature level at which rounds order their messages and TIME.
func (a *Actor) KeepsMessageOrder() bool { return a.maps.current.Level >= store.CorrectionLevel }
