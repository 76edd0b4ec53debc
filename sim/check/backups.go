package check

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A Backup is compared with the model's state at the backup's cut, the timestamp at which it was taken. In the model, a
// round takes effect at its Decide, and [Sequential] checks that timestamps preserve the order of each session. A
// backup that equals the model therefore contains no partial transaction, and no write without the writes that its
// client had seen.
type Backup struct {
	check     *Sequential
	isRestore bool // it was restored from an archive
	began     time.Duration
	committed []raft.Stamp // the newest entry of each partition when the backup began
	cut       raft.Stamp
	expired   time.Duration // when the backup ended, some log had passed every deadline before this time
	keys      map[string]cell
}

// BeginBackup records that a backup begins.
func (q *Sequential) BeginBackup() *Backup {
	b := &Backup{check: q, began: q.now(), keys: map[string]cell{}}
	for _, g := range q.allGroups() {
		b.committed = append(b.committed, q.partition(g).newest())
	}
	return b
}

// BeginRestore records that a backup is restored from an archive. It may be of any earlier moment.
func (q *Sequential) BeginRestore() *Backup {
	return &Backup{check: q, isRestore: true, began: q.now(), keys: map[string]cell{}}
}

// Add records one key of the backup.
func (b *Backup) Add(item *store.Item) {
	name, domain := cellName(item.DB, item.Key), Domain([]byte(item.Key))
	if _, twice := b.keys[name]; twice {
		b.violate(BackupsConsistent, b.check.groupOfCell(name), domain, "has %q in two partitions", name)
	}
	if b.check.domains[domain] != nil {
		b.keys[name] = cellOf(item)
	}
}

// Taken records that the backup is complete. Its keys are compared at the end of the run, because a wrong cut may only
// show in a later entry.
func (b *Backup) Taken(cut raft.Stamp) {
	q := b.check
	b.cut, b.expired, q.backups = cut, q.latestClock, append(q.backups, b)
	b.CheckComplete(cut)
}

// CheckComplete checks that a cut includes everything that was committed before the backup began.
func (b *Backup) CheckComplete(cut raft.Stamp) {
	b.cut = cut
	for p, committed := range b.committed {
		if committed > cut {
			b.violate(BackupsComplete, groupOfPartition(p), "", "lacks the entry with timestamp %d, which was committed before it began", committed)
		}
	}
}

// leastGeohash separates ordinary scores from geohashes. It is above every score that the workload uses, and below the
// geohash of every point that it adds.
const leastGeohash = 1 << 30

// compare checks that the backup has each key of the workload in the state that the model had at the cut.
func (b *Backup) compare() {
	q := b.check
	names := slices.Concat(slices.Collect(maps.Keys(q.keys)), slices.Collect(maps.Keys(b.keys))) // any order: the result is sorted
	slices.Sort(names)
	names = slices.Compact(names)
	state, _ := q.keys.stateAt(names, b.cut)
	for i, name := range names {
		_, known := slices.BinarySearch(q.domains[Domain([]byte(keyOfCell(name)))], name)
		want, got := b.comparable(state[i]), b.comparable(b.keys[name])
		for j := range min(len(want.elements), len(got.elements)) {
			if got.kind == sortedSetKey && got.elements[j].number == leastGeohash { // the model stores the longitude instead of the geohash
				got.elements[j].number = want.elements[j].number
			}
		}
		if known && !want.equal(got) {
			b.violate(BackupsConsistent, q.groupOfCell(name), Domain([]byte(keyOfCell(name))), "has %q as %v, but at its cut that key was %v", name, got, want)
			return
		}
	}
}

// comparable reduces a cell to the data that a backup must preserve. A backup may or may not contain expired data,
// because a lock keeps an expired key in the model, and Redis drops expired keys when it loads a file.
func (b *Backup) comparable(c cell) cell {
	c = c.withoutFieldsBefore(span{b.expired, b.expired})
	if !c.present() || b.check.Exemptions.Excuses(exempt.BackupContents, c.expires() && c.expiry.to < b.expired) {
		return cell{}
	}
	elements := slices.Clone(c.elements)
	if b.check.Exemptions.Excuses(exempt.BackupContents, c.kind == sketchKey) { // the members of a HyperLogLog cannot be read back
		elements = nil
	}
	if c.kind != listKey && c.kind != streamKey {
		slices.SortFunc(elements, func(x, y element) int { return strings.Compare(x.name, y.name) })
	}
	stream := streamState{clockID: c.stream.clockID, hasGroup: c.stream.hasGroup}
	return cell{kind: c.kind, value: c.value, elements: elements, expiry: c.expiry, stream: stream, pending: c.pending}
}

// cellOf converts a stored key to the model's representation.
func cellOf(item *store.Item) cell {
	deadline := func(ms int64) span { return span{}.after(ms) }
	c := cell{kind: stringKey, value: string(slices.Concat(item.Chunks...)), expiry: deadline(item.ExpiresAt)}
	if strings.HasPrefix(c.value, "HYLL") {
		c.kind, c.value = sketchKey, ""
	}
	if item.Collection == nil {
		return c
	}
	c.kind = keyType(item.Collection.Type().String())
	if stream, is := item.Collection.(*collection.Stream); is {
		c.addStream(stream)
		return c
	}
	for name, value := range item.Collection.Elements(0) {
		one := element{name: name}
		switch content := item.Collection.(type) {
		case *collection.Hash:
			one.number, _ = strconv.Atoi(value)
			one.expiry = deadline(content.Deadline([]byte(name)))
		case *collection.SortedSet:
			one.number = int(min(collection.Score(value), leastGeohash))
		}
		c.elements = append(c.elements, one)
	}
	return c
}

// addStream converts a stream to the model's representation. If the IDs were generated from the clock, the model keeps
// only the last ID.
func (c *cell) addStream(s *collection.Stream) {
	for entry := range s.Entries(collection.StreamID{}) {
		for _, value := range entry.Fields() {
			if entry.ID.Time == 1 {
				c.elements = append(c.elements, element{name: value, number: int(entry.ID.Sequence)})
			} else {
				c.stream.clockID = [2]uint64{entry.ID.Time, entry.ID.Sequence}
			}
		}
	}
	for group := range s.Groups() {
		c.stream.hasGroup = true
		for p := range s.PendingEntries(group, collection.StreamID{}) {
			c.pending = append(c.pending, element{name: s.Owner(group, p), number: int(p.ID.Sequence)})
		}
	}
}

func (b *Backup) violate(check string, g Group, key, format string, args ...any) {
	what := "backup"
	if b.isRestore {
		what, check = "restore", ArchivesRestore
	}
	b.check.report(Violation{
		Check: check, At: b.check.now(), About: About{Group: g, Key: key},
		Text: fmt.Sprintf("%v: the %s that began at %.3f s, with its cut at timestamp %d, %s", g, what, b.began.Seconds(), b.cut, fmt.Sprintf(format, args...)),
	})
}
