package feed

import (
	"cmp"
	"slices"
	"time"
)

// overdraft is the factor by which the feeds may exceed their limit while followers have yet to receive the events. The
// largest entry does not count toward this, because the replica had to hold all its events at once anyway.
const overdraft = 3

// limitMemory keeps the feeds within their memory limit. It first drops events that no follower needs, and drops needed
// events only beyond the overdraft. It always shrinks the largest eligible feed, so a busy partition cannot displace
// the events of a quiet one.
func (a *Actor) limitMemory() {
	for a.bytes > a.limit {
		f, bytes := a.largest(func(f *feed) bool { return !f.isAwaited(anyFollower) })
		if bytes <= a.limit {
			break
		}
		a.bytes -= f.shrink()
	}
	for a.bytes > overdraft*a.limit {
		f, _ := a.largest(func(*feed) bool { return true })
		if a.bytes-f.burstBytes <= overdraft*a.limit {
			break
		}
		// A user who lags on purpose must not displace the newer events of another feed.
		hoarded, _ := a.largest(func(other *feed) bool {
			return other.nextToShrink().added < f.nextToShrink().added && other.isAwaited(anyFollower) && !other.isAwaited(isTrusted)
		})
		a.bytes -= cmp.Or(hoarded, f).shrink()
	}
}

func anyFollower(*follower) bool { return true }
func isTrusted(r *follower) bool { return r.account == nil }

// largest returns the largest of the feeds that among accepts, and the total size of those feeds.
func (a *Actor) largest(among func(*feed) bool) (largest *feed, bytes int) {
	for _, p := range a.partitions {
		for _, f := range p.feeds() {
			if f.bytes == 0 || !among(f) {
				continue
			}
			bytes += f.bytes
			if largest == nil || f.bytes > largest.bytes {
				largest = f
			}
		}
	}
	return largest, bytes
}

// thinsFirst reports whether the feed gives up notifications rather than its oldest entry.
func (f *feed) thinsFirst() bool { return f.notificationBytes > f.bytes-f.notificationBytes }

// nextToShrink returns the entry from which [feed.shrink] would remove events.
func (f *feed) nextToShrink() *entry {
	if f.thinsFirst() {
		return &f.complete[0]
	}
	return f.oldest()
}

// shrink removes some of the oldest events, and returns their size.
func (f *feed) shrink() (bytes int) {
	if f.thinsFirst() {
		return f.thinOldest()
	}
	f.noteDropped(f.oldest())
	return f.dropOldest()
}

// isAwaited reports whether a follower may need what [feed.shrink] would remove. Changed keys are not worth more memory,
// because a gap among them only invalidates more keys.
func (f *feed) isAwaited(by func(*follower) bool) bool {
	switch {
	case f.id.Changes:
		return false
	case f.thinsFirst():
		return slices.ContainsFunc(f.followers, func(r *follower) bool {
			wantsNotifications := r.selection.Version == 0 || len(r.selection.Patterns) > 0
			return by(r) && wantsNotifications && r.needs(f.complete[0].stamp)
		})
	}
	oldest := f.oldest().stamp
	return slices.ContainsFunc(f.followers, func(r *follower) bool { return by(r) && r.needs(oldest) })
}

// maxBatchTime is how long a follower may take for one batch and still slow publishers down. It allows for a link of 8 Mbit/s
// that also carries the log.
const maxBatchTime = 8 * time.Second

// publishingCredit returns the [peer.FeedDemand.Room] of a partition. The backlogs of all partitions may take half of the
// overdraft, because delivered events and short commands need memory too.
func (a *Actor) publishingCredit(p *partition, now time.Duration) int {
	step := max(a.limit/8, 1) // so that the demand rarely changes
	backlog := p.messages.backlog(now) / step * step
	a.backlog += backlog - p.backlog
	p.backlog = backlog
	credit := overdraft*a.limit/2 - a.backlog
	if backlog == 0 { // other partitions must not stop this one
		return max(credit, 1)
	}
	return max(credit, 0)
}

// backlog returns the size of the published messages that the slowest follower has yet to acknowledge. A follower that makes
// no progress does not count.
func (f *feed) backlog(now time.Duration) (bytes int) {
	for _, r := range f.followers {
		if r.exact != nil {
			bytes = max(bytes, f.exactBacklog(r, now))
			continue
		}
		next := f.firstFrom(r.cursor.Stamp)
		if next != nil && !r.cursor.Before(f.floor) && now-max(r.advancedAt, next.added) < maxBatchTime {
			bytes = max(bytes, int(f.published-next.offset))
		}
	}
	return bytes
}

// maxRenewalTime is how long a follower that is running may be silent, even behind a slow link.
const maxRenewalTime = time.Second

// exactBacklog returns the backlog of a follower with an exact selection, which includes only the selected messages. A user
// has none, because a backlog slows down the publishers of all channels.
func (f *feed) exactBacklog(r *follower, now time.Duration) (bytes int) {
	if !isTrusted(r) || r.exact.dueBytes == 0 || now-r.heardAt > maxRenewalTime {
		return 0
	}
	stamp := r.exact.due[0].stamp
	if next := f.firstFrom(stamp); next == nil || stamp < f.floor.Stamp || now-max(r.advancedAt, next.added) >= maxBatchTime {
		return 0
	}
	return r.exact.dueBytes
}
