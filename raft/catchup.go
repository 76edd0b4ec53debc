package raft

// A follower that needs a snapshot also needs all entries after that snapshot, although the leader keeps compacting its log
// during the transfer. These entries are the follower's backlog. The leader keeps the backlog for as long as the follower
// makes progress, unless it exceeds [Config.CatchUpBytes] or the caller needs the memory.

// A FetchReport is what a follower tells its leader about its catch-up. Earlier releases send the zero value.
type FetchReport struct {
	// Index is the snapshot that the follower is fetching or loading, or zero.
	Index Index
	// Paused says that the follower needs no backlog now, because it waits for its turn or for its disk.
	Paused bool
}

// A recovery is a leader's view of a follower's catch-up from a snapshot.
type recovery struct {
	stage recoveryStage
	// snapshot is the index of the snapshot that the stage is about.
	snapshot Index
	paused   bool // see [FetchReport.Paused]
	outrun   bool // a backlog was dropped while the follower needed it
}

type recoveryStage uint8

const (
	followsLog      recoveryStage = iota // also a follower that does not respond
	awaitsCapture                        // the snapshot is stale, and the leader is replacing it
	fetchesSnapshot                      // the follower has reported the snapshot, or is presumed to fetch it
	replaysBacklog                       // the follower has installed the snapshot, and receives the entries after it
)

// These limits are in election timeouts.
const (
	// silencePatience is how long a recovering follower may be silent before it loses its backlog.
	silencePatience = 5
	// entryPatience is how long a follower may acknowledge no entries. It is enough for the longest entry on a slow link.
	entryPatience = 30
)

// mayOffer begins the recovery of a follower that needs a snapshot, and reports whether to offer the newest snapshot now.
// A recovery waits for at most one capture, because the next snapshot may be stale too.
func (r *Replica) mayOffer(p *progress) bool {
	c := &p.recovery
	mayWait := c.stage == followsLog || (c.stage == awaitsCapture && c.snapshot == r.snapshot.Index)
	waits := mayWait && r.isSnapshotStale != nil && r.isSnapshotStale()
	switch {
	case c.stage == fetchesSnapshot || !r.recentlyActive(p):
	case waits:
		c.stage, c.snapshot = awaitsCapture, r.snapshot.Index
		r.out.Capture = true
	default:
		c.stage, c.snapshot = fetchesSnapshot, r.snapshot.Index
	}
	return !waits
}

// receiveFetchReport records which backlog a follower needs. Its snapshot may come from an earlier leader.
func (r *Replica) receiveFetchReport(p *progress, report FetchReport) {
	c := &p.recovery
	c.paused = report.Paused
	if report.Index >= r.log.base.Index && r.needsSnapshot(p) {
		c.stage, c.snapshot = fetchesSnapshot, report.Index
	}
}

// advanceRecoveries moves the recoveries to their next stages.
func (r *Replica) advanceRecoveries(l *leader) {
	for i := range l.followers {
		p := &l.followers[i]
		switch c := &p.recovery; {
		case c.stage == followsLog:
		case r.quiesced() || r.now-p.lastContact >= silencePatience*r.config.ElectionTimeout:
			*c = recovery{}
		case r.needsSnapshot(p):
			if c.stage == fetchesSnapshot && c.snapshot < r.log.base.Index {
				c.snapshot = r.snapshot.Index
			}
		case p.replicating && p.next > r.log.last() && p.match >= r.snapshot.Index:
			*c = recovery{}
		default:
			c.stage = replaysBacklog
		}
	}
}

// backlogAfter returns the index after which a follower needs entries, and whether a long transfer to it is in progress.
func (r *Replica) backlogAfter(p *progress) (after Index, inTransfer bool) {
	isAdvancing := r.now-p.matchedAt < entryPatience*r.config.ElectionTimeout
	switch {
	case r.needsSnapshot(p):
		return p.recovery.snapshot, p.recovery.stage == fetchesSnapshot
	case p.recovery.stage != followsLog:
		return p.match, isAdvancing
	case r.lean || !r.recentlyActive(p):
		return 0, false
	case !p.replicating: // the probe carries the first batch
		return p.next - 1, p.bulk
	}
	return p.match, p.bulk && isAdvancing
}

// hasBacklog reports whether the log holds entries before the newest snapshot that a follower is going to need, and returns
// the index after which they begin.
func (r *Replica) hasBacklog(p *progress) (after Index, has bool) {
	after, inTransfer := r.backlogAfter(p)
	return after, inTransfer && !p.recovery.paused && after >= r.log.base.Index && after < r.snapshot.Index
}

// oldestBacklog returns the index after which the longest backlog begins, among those that begin at from or later. Without
// such a backlog, it returns the index of the newest snapshot.
func (r *Replica) oldestBacklog(from Index) Index {
	oldest := r.snapshot.Index
	if l, leading := r.role.(*leader); leading {
		for i := range l.followers {
			if after, has := r.hasBacklog(&l.followers[i]); has && after >= from {
				oldest = min(oldest, after)
			}
		}
	}
	return oldest
}

// catchUpBytes returns how much of the log before a new snapshot of the given size to keep for backlogs. A follower that has
// not needed a snapshot yet gets one if that is much shorter than its backlog.
func (r *Replica) catchUpBytes(l *leader, snapshotBytes int) (keep int) {
	for i := range l.followers {
		p := &l.followers[i]
		after, has := r.hasBacklog(p)
		if !has || r.config.CatchUpBytes == 0 {
			continue
		}
		lacks := r.log.sizeBetween(after, r.snapshot.Index)
		prefersSnapshot := p.recovery.stage == followsLog && lacks-p.inflightBytes > snapshotBytes+snapshotBytes/4
		if lacks <= max(r.config.CatchUpBytes, snapshotBytes) && !prefersSnapshot {
			keep = max(keep, lacks)
		}
	}
	return keep
}

// compact is [log.compact], and records which recovering followers lose their backlog.
func (r *Replica) compact(to Index, trailingBytes int) {
	base := r.log.baseAfterCompaction(to, trailingBytes)
	if l, leading := r.role.(*leader); leading {
		for i := range l.followers {
			p := &l.followers[i]
			if after, has := r.hasBacklog(p); has && after < base && p.recovery.stage != followsLog {
				p.recovery.outrun = true
			}
		}
	}
	r.log.compact(base, 0)
}

// releaseBacklog drops the entries that were kept for followers, as these advance or stop. A compaction copies the log, so
// it waits until it frees a quarter.
func (r *Replica) releaseBacklog() {
	switch oldest := r.oldestBacklog(0); {
	case oldest == r.snapshot.Index:
		r.keepsBacklog = false
		r.log.compact(r.snapshot.Index, r.trailingBytes(r.snapshot.Index))
	case int(oldest-r.log.base.Index) > len(r.log.entries)/4:
		r.log.compact(oldest, 0)
	}
}

// KeepsBacklog reports whether the log holds entries before the newest snapshot for a follower that is catching up.
func (r *Replica) KeepsBacklog() bool { return r.keepsBacklog }

// ExpectsBacklog reports whether a follower is catching up from a snapshot, so that the next compaction may leave a backlog.
func (r *Replica) ExpectsBacklog() bool {
	if l, leading := r.role.(*leader); leading {
		for i := range l.followers {
			if c := &l.followers[i].recovery; c.stage >= fetchesSnapshot && !c.paused {
				return true
			}
		}
	}
	return false
}

// DropBacklog frees memory. It drops the entries before all backlogs, or if there are none, the longest backlog. The follower
// then starts again with the newest snapshot.
func (r *Replica) DropBacklog() {
	r.compact(r.oldestBacklog(r.log.first()), 0)
}

// Outrun returns the followers that have lost a backlog which they needed, and have not caught up since.
func (r *Replica) Outrun() (followers []ID) {
	if l, leading := r.role.(*leader); leading {
		for i := range l.followers {
			if p := &l.followers[i]; p.recovery.outrun {
				followers = append(followers, p.id)
			}
		}
	}
	return followers
}
