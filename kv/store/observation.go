package store

import "github.com/understudy-kv/understudy/kv/internal/data/table"

// This file records how old the results of a read are. A session then need not move beyond that stamp, and a read across
// partitions can skip its second pass.

// An observation is what the current read depends on.
type observation struct {
	stamp     uint64 // see [Store.Observed]
	changedAt uint64 // see [Reply.ChangedAt]
}

// A keyHistory holds the stamps of changes that leave no version behind. It is not replicated, so a replica that has loaded a
// snapshot assumes that anything has changed just before.
type keyHistory struct {
	removedAt  uint64 // a key was last removed
	replacedAt uint64 // keys last arrived with their old versions, by a move or in a snapshot
}

// observeState records that the read depends on the whole state, or on its clock.
func (k *keyspace) observeState() { k.observed = observation{k.stamp, k.stamp} }

// observeAbsent records that the read has found no key. The record is nil unless the key has expired.
func (k *keyspace) observeAbsent(expired *table.Record) {
	if expired != nil {
		k.observeState()
		return
	}
	k.observed.stamp = k.stamp // sessions need a stamp that holds at every replica
	k.observed.changedAt = max(k.observed.changedAt, k.history.removedAt, k.swapped[k.db])
}

// Observed returns the stamp of the newest command that the result of the last read may depend on: the highest
// version of its keys, or the stamp of the last command if a key was absent or the read was about all keys.
func (s *Store) Observed() uint64 { return s.observed.stamp }

// changedAt returns the [Reply.ChangedAt] of the last read.
func (s *Store) changedAt(v Verdict) uint64 {
	if v != Applied || s.place.span() == 1 {
		return 0
	}
	return max(s.observed.changedAt, s.history.replacedAt, 1)
}
