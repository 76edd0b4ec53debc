package router

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

// A router remembers where its calls have published, and names those positions in each later call that may publish.
// Subscribers then receive the messages in the order of the calls, whichever partitions they pass through.

const (
	// maxPublished limits the partitions that one command names.
	maxPublished = 64
	// publishedLifetime is as long as feeds keep a message. A subscriber that lacks an older message is closed anyway.
	publishedLifetime = time.Minute
)

// A publication is the newest entry of a partition in which a call has published.
type publication struct {
	store.MessagePosition
	noted time.Duration
}

// notePublished records the [store.Reply.Published] of a reply.
func (a *Actor) notePublished(positions []store.MessagePosition) {
	for _, at := range positions {
		if i := slices.IndexFunc(a.published, func(p publication) bool { return p.Partition == at.Partition }); i >= 0 {
			at.Stamp = max(at.Stamp, a.published[i].Stamp)
			a.published = slices.Delete(a.published, i, i+1)
		} else if len(a.published) == maxPublished {
			a.published = slices.Delete(a.published, 0, 1)
		}
		a.published = append(a.published, publication{at, a.now})
	}
}

// publishedBefore returns the [store.Command.After] of a call that is sent now.
func (a *Actor) publishedBefore(c *Call) (after []store.MessagePosition) {
	if len(a.published) == 0 || !c.write || !(c.publishes() || store.HasScript(c.Ops)) {
		return nil
	}
	a.published = slices.DeleteFunc(a.published, func(p publication) bool { return a.now-p.noted > publishedLifetime })
	for _, p := range a.published {
		if p.Partition != c.partition.number {
			after = append(after, p.MessagePosition)
		}
	}
	return after
}

// KeepsMessageOrder reports whether the cluster has the feature level at which rounds order their messages and TIME.
func (a *Actor) KeepsMessageOrder() bool { return a.maps.current.Level >= store.CorrectionLevel }
