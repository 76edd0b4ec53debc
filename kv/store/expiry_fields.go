package store

import (
	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
)

// The fields of a hash expire by the rules of expiry.go. Commands see a view of the hash that hides the fields whose
// deadlines the clock has passed. Entries remove them in the background, which counts as a write to the key. A key
// whose fields have all expired has expired itself.

// keysPerField is how many removals of keys take as long as the removal of a field.
const keysPerField = 4

// hidesFields reports whether r, which may be nil, holds fields that have expired. Their removal will raise its
// version, but its content has changed already.
func (k *keyspace) hidesFields(r *table.Record) bool {
	return r != nil && r.Value.FirstFieldDeadline() != 0 && r.Value.FirstFieldDeadline() < k.clock
}

// meetFields applies the rules for reads to a key that is present.
func (k *keyspace) meetFields(r *table.Record) {
	if first := r.Value.FirstFieldDeadline(); !k.reading.active || first == 0 || first >= max(k.clock, k.reading.now) {
		return
	}
	hash := r.Value.ExpiringHash()
	if hash.AsOf(k.reading.now).Expired() > hash.AsOf(k.clock).Expired() {
		k.reading.early = true
	}
	k.observeState() // the clock has changed the hash
}

// visibleCollection returns the collection of r as commands see it, or nil for a string.
func (k *keyspace) visibleCollection(r *table.Record) collection.Collection {
	if k.hidesFields(r) {
		return r.Value.ExpiringHash().AsOf(k.clock)
	}
	return r.Value.Collection()
}

// removeDue removes the key of r if that has expired, and otherwise some of its expired fields. It sweeps a record of
// unconfirmed elements. It is given and returns an amount of work, counted in removals of keys.
func (k *keyspace) removeDue(r *table.Record, allowed int) (done int) {
	if isUnconfirmedTable(k.db) {
		return k.sweep(r, allowed)
	}
	if k.expired(r) {
		done = 1
		if len(r.Key) > shortKeyBytes { // a long key takes longer to hash, and its notifications take more memory
			done += len(r.Key) / shortKeyBytes
		}
		k.removeExpired(r)
		return done
	}
	view := r.Value.ExpiringHash().AsOf(k.clock)
	n := min(max(allowed/keysPerField, 1), view.Expired())
	rest := table.CollectionValue(view.WithoutExpired(n))
	k.set([]byte(r.Key), r, rest, r.Expires)
	k.notify("hexpired", []byte(r.Key))
	k.noteTrimmed(r)
	return n * keysPerField
}
