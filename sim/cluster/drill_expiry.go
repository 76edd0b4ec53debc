package cluster

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

var expiryDrills = []step{
	{"reads at the moment of expiry", (*drill).readWhenDue},
	{"writes at the moment of expiry", (*drill).writeWhenDue},
	{"an idle partition", (*drill).expireIdly},
	{"backlogs", (*drill).meetBacklogs},
	{"unconfirmed jobs", (*drill).returnBacklog},
	{"the leader's clock is a little ahead", (*drill).leadAhead},
	{"the leader's clock is wrong", (*drill).leadWrongly},
	{"the leader's clock steps", (*drill).stepLeaderClock},
	{"a node with a wrong clock becomes leader", (*drill).electWrongClock},
	{"the followers' clocks are wrong", (*drill).followWrongly},
	{"all clocks jump and come back", (*drill).jumpAndReturn},
}

const (
	// expiryLag is how long an idle leader keeps an expired key.
	expiryLag = time.Second
	// A wrong clock is off by wrongBy. That is longer than longTTL, which in turn is longer than a drill.
	wrongBy, longTTL = 3 * time.Minute, 2 * time.Minute
	shortTTL         = 100 * time.Millisecond
	// manyKeys is more expired keys than an ordinary entry removes, and veryManyKeys is more than an empty entry
	// removes.
	manyKeys, veryManyKeys = 200, 4400
)

// checkExpiryDrills runs the expiry drills, if all clocks have been exact.
func (r *run) checkExpiryDrills() {
	if r.plan.Work.Expiring > 0 && r.runsClockDrills() {
		r.play(expiryDrills)
	}
}

// putExpiring stores keys with the value 5, in as few commands as possible. The keys are numbered from 0.
func (d *drill) putExpiring(keys int, ttl time.Duration) {
	const perCommand = 1000
	var ops []store.Op
	for i := range keys {
		ops = append(ops, store.Op{Kind: store.PutExpiring, Key: d.key(strconv.Itoa(i)), Value: []byte("5"), TTL: ttl.Milliseconds()})
	}
	for some := range slices.Chunk(ops, perCommand) {
		for _, r := range d.do(some...) {
			d.require(r.Code == store.OK, check.Progress, "storing %d keys was refused: %v", keys, r.Code)
		}
	}
	d.cleanup = append(d.cleanup, func() { d.do(store.Op{Kind: store.Delete, Key: d.key("0")}) })
}

// exists reads whether the first key is present.
func (d *drill) exists() bool {
	return d.do(store.Op{Kind: store.Exists, Key: d.key("0")})[0].Number == 1
}

// stored returns how many keys take memory, expired or not.
func (d *drill) stored() int64 { return int64(d.run.monitor.newest[d.group()].Summary().Items) }

// shiftClocks moves the wall clocks of nodes until the function that it returns is called, or the drill ends.
func (d *drill) shiftClocks(by time.Duration, nodes ...actors.NodeID) (undo func()) {
	for _, n := range nodes {
		d.run.shiftWall(n, by)
	}
	undo = func() {
		for _, n := range nodes {
			d.run.shiftWall(n, -by)
		}
		nodes = nil
	}
	d.cleanup = append(d.cleanup, undo)
	return undo
}

// readWhenDue checks that every kind of read misses an expired key, although no log entry has expired it yet.
func (d *drill) readWhenDue() {
	key, before := d.key("0"), d.run.peek(d.partition, store.Op{Kind: store.Size}).Number // in database 0
	for _, c := range []struct {
		read   store.Op
		misses func(store.Result) bool
	}{
		{store.Op{Kind: store.Size}, func(r store.Result) bool { return r.Number == before }},
		{store.Op{Kind: store.Scan, Key: key, End: d.key("~")}, func(r store.Result) bool { return len(r.Keys) == 0 }},
		{store.Op{Kind: store.Length, Key: key}, func(r store.Result) bool { return r.Number == 0 }},
		{d.op("PTTL $0"), func(r store.Result) bool { return string(r.Value) == ":-2\r\n" }},
	} {
		d.putExpiring(1, shortTTL)
		d.sleep(shortTTL + 2*time.Millisecond)
		d.require(c.misses(d.do(c.read)[0]), check.ExpiryOnTime, "%v found an expired key", c.read)
	}
}

// writeWhenDue checks that writes miss expired keys, although the write's own entry has not removed them.
func (d *drill) writeWhenDue() {
	d.putExpiring(manyKeys, shortTTL)
	d.sleep(shortTTL + 2*time.Millisecond)
	key := func(fromEnd int) []byte { return d.key(strconv.Itoa(manyKeys/2 - fromEnd)) } // no single entry removes this many keys
	results := d.do(
		store.Op{Kind: store.Add, Key: key(1), Delta: 1},
		store.Op{Kind: store.Put, Key: key(2), Value: []byte("new"), If: store.IfAbsent, KeepTTL: true},
		store.Op{Kind: store.Delete, Key: key(2)}, store.Op{Kind: store.Delete, Key: key(3)},
	)
	var told []int64
	for _, r := range results {
		told = append(told, r.Number)
	}
	d.require(slices.Equal(told, []int64{1, 0, 1, 0}), check.ExpiredStayAbsent, "writes found expired keys: %v", results)
	d.sleep(expiryLag + promptly)
}

// expireIdly checks that keys are removed from the memory of a quiesced group, neither early nor late.
func (d *drill) expireIdly() {
	const ttl = 3 * time.Second
	keys := manyKeys
	// With a tiny message size, sending this many keys would take longer than their TTL.
	tinyPieces := d.run.plan.Limits.Message > 0 && d.run.plan.Limits.Message < 4<<10
	if d.run.plan.Seed.Stream("many keys").Chance(0.5) && !d.run.excuses(exempt.DrillExceedsLimits, tinyPieces) {
		keys = veryManyKeys
	}
	d.run.makeSpace(loggedCopies, keys, len(d.key("1000")))
	before, began := d.stored(), d.run.world.Now()
	d.putExpiring(keys, ttl)
	due, entries := d.run.world.Now()+ttl, d.run.monitor.consensus.Committed(d.group())
	if followers := d.followers(); len(followers) > 0 && d.run.plan.Seed.Stream("idle leader").Chance(0.5) {
		d.changeLeader(followers[0])
		if d.group() == groupAt(0) && (d.run.partitions() > 1 || d.run.allPartitionsHave(store.AvailabilityLevel)) {
			entries += 2 // the new coordinator opens an epoch and releases the partition
		}
	}
	d.sleep(began + ttl - time.Millisecond - d.run.world.Now())
	first := d.run.peek(d.partition, store.Op{Kind: store.Exists, Key: d.key("0")})
	isLost := first.Code == store.OK && first.Number == 0 && d.run.world.Now() < began+ttl
	d.require(!isLost, check.ExpiryOnTime, "a key with a TTL of %v is gone after %v", ttl, d.run.world.Now()-began)
	d.require(d.stored() == before+int64(keys), check.ExpiryOnTime, "keys were removed before they expired: %d of %d remain after %v",
		d.stored()-before, keys, d.run.world.Now()-began)
	d.sleep(due + expiryLag + promptly - d.run.world.Now())
	d.require(d.stored() == before, check.ExpiredRemoved, "the store still holds %d of the keys %v after they expired", d.stored()-before, expiryLag+promptly)
	entries = d.run.monitor.consensus.Committed(d.group()) - entries
	allowed := 4
	if d.run.allPartitionsHave(store.PacingLevel) {
		const keysPerEntry, otherEntries = 256, 3
		allowed = max(allowed, keys/keysPerEntry+otherEntries)
	}
	d.require(int(entries) <= allowed, check.ExpiredRemoved, "it took %d log entries to remove %d expired keys", entries, keys)
}

// leadAhead checks that a leader uses its own clock while that is nearly right.
func (d *drill) leadAhead() {
	d.putExpiring(1, 300*time.Millisecond)
	undo := d.shiftClocks(400*time.Millisecond, d.leader())
	d.require(!d.exists(), check.ExpiryOnTime, "a key still exists after it expired by the leader's clock")
	undo()
	d.require(!d.exists(), check.ExpiredStayAbsent, "an expired key reappeared")
}

func (d *drill) leadWrongly() {
	if d.lacks(len(d.followers()) < 2) {
		return
	}
	for _, by := range []time.Duration{wrongBy, -wrongBy} {
		d.putExpiring(1, longTTL)
		undo := d.shiftClocks(by, d.leader())
		d.expectTrueTime()
		undo()
	}
}

// stepLeaderClock checks that no step of the leader's clock shortens a TTL, whether the TTL begins before or during the error.
func (d *drill) stepLeaderClock() {
	if d.lacks(len(d.followers()) < 2) {
		return
	}
	for _, by := range []time.Duration{2 * time.Second, 40 * time.Second} {
		ttl := by - time.Second/2
		for _, errorAtStart := range []time.Duration{0, -by} {
			undo := d.shiftClocks(errorAtStart, d.leader())
			due := d.run.world.Now() + ttl
			d.putExpiring(1, ttl)
			undoStep := d.shiftClocks(by, d.leader())
			d.write()
			d.require(d.exists() || d.run.world.Now() >= due, check.MajorityTime,
				"a key with a TTL of %v expired when the leader's clock stepped %v ahead", ttl, by)
			undoStep()
			undo()
		}
	}
}

func (d *drill) electWrongClock() {
	if followers := d.followers(); !d.lacks(len(followers) < 2) {
		d.putExpiring(1, longTTL)
		d.shiftClocks([]time.Duration{wrongBy, -wrongBy}[d.run.plan.Seed.Stream("wrong leader").IntN(2)], followers[0])
		d.changeLeader(followers[0])
		d.expectTrueTime()
	}
}

// expectTrueTime checks that the first key has most of longTTL left, and that a new key expires on time.
func (d *drill) expectTrueTime() {
	d.write()
	ms, _ := strconv.Atoi(strings.Trim(string(d.do(d.op("PTTL $0"))[0].Value), ":\r\n"))
	left := time.Duration(ms) * time.Millisecond
	d.require(left > longTTL-healLimit && left <= longTTL+promptly, check.MajorityTime, "a key with a TTL of %v has %v left", longTTL, left)
	d.putExpiring(1, shortTTL)
	d.sleep(shortTTL + promptly)
	d.require(!d.exists(), check.MajorityTime, "a key still exists after it expired")
}

// followWrongly sets the leader's clock back and the followers' clocks forward.
func (d *drill) followWrongly() {
	if d.lacks(len(d.followers()) < 2) {
		return
	}
	d.putExpiring(1, longTTL)
	undo, undoLeader := d.shiftClocks(wrongBy, d.followers()...), d.shiftClocks(-wrongBy, d.leader())
	d.letLeaderHearClocks()
	d.require(!d.exists(), check.MajorityTime, "a key still exists after it expired by the majority's clocks")
	undo()
	undoLeader()
	d.letLeaderHearClocks()
}

// letLeaderHearClocks wakes the group for a few heartbeats, so that the leader learns the followers' clocks.
func (d *drill) letLeaderHearClocks() {
	d.write()
	d.sleep(promptly)
	d.write()
}

// jumpAndReturn lets more keys expire than one entry removes, and sets the clocks back before the next entry.
func (d *drill) jumpAndReturn() {
	if d.run.excuses(exempt.SampledDrill, d.run.plan.Seed.Stream("many keys").Chance(0.5)) {
		return // the drill would cost as much as a short run; expireIdly covers this many keys instead
	}
	key := func(fromEnd int) []byte { return d.key(strconv.Itoa(veryManyKeys - fromEnd)) }
	present := func() bool {
		return len(d.run.peek(d.partition, store.Op{Kind: store.Scan, Key: key(10), End: key(0)}).Keys) > 0 || d.holds(strconv.Itoa(veryManyKeys-10))
	}
	d.run.makeSpace(loggedCopies, veryManyKeys, len(d.key("1000")))
	d.putExpiring(veryManyKeys, longTTL)
	undo := d.shiftClocks(wrongBy, d.run.servers...)
	write := d.newRequest(store.Op{Kind: store.Delete, Key: d.key("other")})
	d.submit(d.run.clients[0], write)
	// Entries from before the jump, such as a duplicated request, may be committed before the write.
	for waits := true; waits; waits = present() && !write.done && !d.run.over() {
		entries := d.run.monitor.consensus.Committed(d.group())
		d.run.waitFor(func() bool { return write.done || d.run.monitor.consensus.Committed(d.group()) > entries }, healLimit)
	}
	d.require(!present(), check.MajorityTime, "keys still exist after they expired by every clock")
	undo()
	d.sleep(expiryLag + promptly)
	d.require(!present(), check.ExpiredStayAbsent, "expired keys reappeared")
	d.putExpiring(1, longTTL)
	d.expectTrueTime()
}
