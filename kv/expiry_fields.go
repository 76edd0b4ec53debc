package kv

import "github.com/understudy-kv/understudy/kv/collection"

// The fields of a hash expire by the rules of expiry.go. Commands see a view of the hash that hides the fields whose
// deadlines the clock has passed. Entries remove them in the background, which counts as a write to the key. A key
// whose fields have all expired has expired itself.

// fieldDeadlines summarizes a hash. Unlike the hash, it stays valid while a command overwrites the hash.
type fieldDeadlines struct {
	first int64 // zero: no field expires
	final int64 // zero: some field never expires
}

// keysPerField is how many removals of keys take as long as the removal of a field.
const keysPerField = 4

// hashValue returns the value of a hash that is not packed. The hash may be a view.
func hashValue(h *collection.Hash) value {
	return value{body: &body{large: &large{collection: h.AsOf(0), fields: fieldDeadlines{h.FirstDeadline(), h.FinalDeadline()}}}}
}

func (v *value) fieldDeadlines() fieldDeadlines {
	if v.body == nil || v.body.large == nil {
		return fieldDeadlines{}
	}
	return v.body.fields
}

// expiringHash requires a hash with deadlines.
func (v *value) expiringHash() *collection.Hash { return v.body.collection.(*collection.Hash) }

// due returns the deadline after which r or one of its fields has to be removed, or zero.
func (r *record) due() int64 { return earlier(r.expires, r.value.fieldDeadlines().first) }

// lastPresent returns the last millisecond in which the key of r is present, or zero.
func (r *record) lastPresent() int64 { return earlier(r.expires, r.value.fieldDeadlines().final) }

// earlier returns the earlier of two deadlines. Zero means never.
func earlier(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a | b
	}
	return min(a, b)
}

// hidesFields reports whether r, which may be nil, holds fields that have expired. Their removal will raise its
// version, but its content has changed already.
func (k *keyspace) hidesFields(r *record) bool {
	return r != nil && r.value.fieldDeadlines().first != 0 && r.value.fieldDeadlines().first < k.clock
}

// meetFields applies the rules for reads to a key that is present.
func (k *keyspace) meetFields(r *record) {
	if first := r.value.fieldDeadlines().first; !k.reading.active || first == 0 || first >= max(k.clock, k.reading.now) {
		return
	}
	hash := r.value.expiringHash()
	if hash.AsOf(k.reading.now).Expired() > hash.AsOf(k.clock).Expired() {
		k.reading.early = true
	}
	k.observed = k.stamp // the clock has changed the hash
}

// visibleCollection returns the collection of r as commands see it, or nil for a string.
func (k *keyspace) visibleCollection(r *record) collection.Collection {
	if k.hidesFields(r) {
		return r.value.expiringHash().AsOf(k.clock)
	}
	return r.value.collection()
}

// removeDue removes the key of r if that has expired, and otherwise some of its expired fields. It is given and
// returns an amount of work, counted in removals of keys.
func (k *keyspace) removeDue(r *record, allowed int) (done int) {
	if k.expired(r) {
		k.removeExpired(r)
		return 1
	}
	view := r.value.expiringHash().AsOf(k.clock)
	n := min(max(allowed/keysPerField, 1), view.Expired())
	rest := collectionValue(view.WithoutExpired(n))
	k.set([]byte(r.key), r, rest, r.expires)
	k.notify("hexpired", []byte(r.key))
	if k.trimmed == nil {
		k.trimmed = map[*body]bool{}
	}
	k.trimmed[rest.body] = true
	return n * keysPerField
}
