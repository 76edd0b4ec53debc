package cluster

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/sim/check"
)

var expiryScripts = []step{
	{"reads at the moment of expiry", (*script).readWhenDue},
	{"writes at the moment of expiry", (*script).writeWhenDue},
	{"an idle partition", (*script).expireIdly},
	{"the leader's clock is a little ahead", (*script).leadAhead},
	{"the leader's clock is wrong", (*script).leadWrongly},
	{"a node with a wrong clock becomes leader", (*script).electWrongClock},
	{"the followers' clocks are wrong", (*script).followWrongly},
	{"all clocks jump and come back", (*script).jumpAndReturn},
}

const (
	// expiryLag is how long an idle leader keeps an expired key.
	expiryLag = time.Second
	// A wrong clock is off by wrongBy. That is longer than longTTL, which outlasts a script.
	wrongBy, longTTL = 3 * time.Minute, 2 * time.Minute
	shortTTL         = 100 * time.Millisecond
	// manyKeys is more than one entry removes, and veryManyKeys is more than an empty entry removes.
	manyKeys, veryManyKeys = 200, 4400
)

// checkExpiryScripts plays the scripts of expiry, if all clocks have been exact.
func (r *run) checkExpiryScripts() {
	if r.plan.Work.Expiring > 0 && r.runsScripts() && r.clockError() == time.Millisecond {
		r.play(expiryScripts)
	}
}

// putExpiring stores keys with the value 5, in as few commands as possible. They are named by numbers from 0.
func (s *script) putExpiring(keys int, ttl time.Duration) {
	const perCommand = 1000
	var ops []kv.Op
	for i := range keys {
		ops = append(ops, kv.Op{Kind: kv.PutExpiring, Key: s.key(strconv.Itoa(i)), Value: []byte("5"), TTL: ttl.Milliseconds()})
	}
	for some := range slices.Chunk(ops, perCommand) {
		s.do(some...)
	}
	s.cleanup = append(s.cleanup, func() { s.do(kv.Op{Kind: kv.Delete, Key: s.key("0")}) })
}

// exists reads whether the first key is present.
func (s *script) exists() bool { return s.do(kv.Op{Kind: kv.Exists, Key: s.key("0")})[0].Number == 1 }

// stored returns how many keys take memory, expired or not.
func (s *script) stored() int64 { return int64(s.monitor.newest[s.group()].Summary().Items) }

// shiftClocks moves the wall clocks of nodes until the function that it returns is called, or the script ends.
func (s *script) shiftClocks(by time.Duration, nodes ...actors.NodeID) (undo func()) {
	for _, n := range nodes {
		s.world.Clock(n).ShiftWall(by)
	}
	undo = func() {
		for _, n := range nodes {
			s.world.Clock(n).ShiftWall(-by)
		}
		nodes = nil
	}
	s.cleanup = append(s.cleanup, undo)
	return undo
}

// readWhenDue demands that each kind of read misses a key that has expired, though no entry says so yet.
func (s *script) readWhenDue() {
	key, before := s.key("0"), s.peek(s.partition, kv.Op{Kind: kv.Size}).Number // in database 0
	for _, c := range []struct {
		read   kv.Op
		misses func(kv.Result) bool
	}{
		{kv.Op{Kind: kv.Size}, func(r kv.Result) bool { return r.Number == before }},
		{kv.Op{Kind: kv.Scan, Key: key, End: s.key("~")}, func(r kv.Result) bool { return len(r.Keys) == 0 }},
		{kv.Op{Kind: kv.Length, Key: key}, func(r kv.Result) bool { return r.Number == 0 }},
		{s.op("PTTL $0"), func(r kv.Result) bool { return string(r.Value) == ":-2\r\n" }},
	} {
		s.putExpiring(1, shortTTL)
		s.sleep(shortTTL + 2*time.Millisecond)
		s.expect(c.misses(s.do(c.read)[0]), check.ExpiryOnTime, "%v found an expired key", c.read)
	}
}

// writeWhenDue demands that writes miss keys that have expired, though their entry has not removed them.
func (s *script) writeWhenDue() {
	s.putExpiring(manyKeys, shortTTL)
	s.sleep(shortTTL + 2*time.Millisecond)
	key := func(fromEnd int) []byte { return s.key(strconv.Itoa(manyKeys/2 - fromEnd)) } // no entry removes this many
	results := s.do(
		kv.Op{Kind: kv.Add, Key: key(1), Delta: 1},
		kv.Op{Kind: kv.Put, Key: key(2), Value: []byte("new"), If: kv.IfAbsent, KeepTTL: true},
		kv.Op{Kind: kv.Delete, Key: key(2)}, kv.Op{Kind: kv.Delete, Key: key(3)},
	)
	var told []int64
	for _, r := range results {
		told = append(told, r.Number)
	}
	s.expect(slices.Equal(told, []int64{1, 0, 1, 0}), check.ExpiredStayAbsent, "writes found expired keys: %v", results)
	s.sleep(expiryLag + promptly)
}

// expireIdly demands that keys leave the memory of a group that has quiesced, neither early nor late.
func (s *script) expireIdly() {
	const ttl = 3 * time.Second
	keys, before, began := manyKeys, s.stored(), s.world.Now()
	// In tiny pieces, this many keys would take longer to send than they live.
	tinyPieces := s.plan.Limits.Message > 0 && s.plan.Limits.Message < 4<<10
	if s.plan.Seed.Stream("many keys").Chance(0.5) && !tinyPieces {
		keys = veryManyKeys
	}
	s.putExpiring(keys, ttl)
	due, entries := s.world.Now()+ttl, s.monitor.consensus.Committed(s.group())
	if followers := s.followers(); len(followers) > 0 && s.plan.Seed.Stream("idle leader").Chance(0.5) {
		s.changeLeader(followers[0])
		if s.group() == groupAt(0) && s.places.Partitions() > 1 {
			entries += 2 // the new coordinator opens an epoch and releases the partition
		}
	}
	s.sleep(began + ttl - time.Millisecond - s.world.Now())
	s.expect(s.stored() == before+int64(keys), check.ExpiryOnTime, "keys were removed before they expired: %d of %d remain after %v",
		s.stored()-before, keys, s.world.Now()-began)
	s.sleep(due + expiryLag + promptly - s.world.Now())
	s.expect(s.stored() == before, check.ExpiredRemoved, "%d keys are still stored %v after they expired", s.stored()-before, expiryLag+promptly)
	entries = s.monitor.consensus.Committed(s.group()) - entries
	s.expect(entries <= 4, check.ExpiredRemoved, "it took %d log entries to remove %d expired keys", entries, keys)
}

func (s *script) leadAhead() {
	s.putExpiring(1, 30*time.Second)
	undo := s.shiftClocks(40*time.Second, s.leader())
	s.expect(!s.exists(), check.ExpiryOnTime, "a key still exists after it expired by the leader's clock")
	undo()
	s.expect(!s.exists(), check.ExpiredStayAbsent, "an expired key reappeared")
}

func (s *script) leadWrongly() {
	if len(s.followers()) < 2 {
		return
	}
	for _, by := range []time.Duration{wrongBy, -wrongBy} {
		s.putExpiring(1, longTTL)
		undo := s.shiftClocks(by, s.leader())
		s.expectTrueTime()
		undo()
	}
}

func (s *script) electWrongClock() {
	if followers := s.followers(); len(followers) >= 2 {
		s.putExpiring(1, longTTL)
		s.shiftClocks([]time.Duration{wrongBy, -wrongBy}[s.plan.Seed.Stream("wrong leader").IntN(2)], followers[0])
		s.changeLeader(followers[0])
		s.expectTrueTime()
	}
}

// expectTrueTime demands that the first key has most of longTTL left, and that a new key expires on time.
func (s *script) expectTrueTime() {
	s.write()
	ms, _ := strconv.Atoi(strings.Trim(string(s.do(s.op("PTTL $0"))[0].Value), ":\r\n"))
	left := time.Duration(ms) * time.Millisecond
	s.expect(left > longTTL-healLimit && left <= longTTL+promptly, check.MajorityTime, "a key with a TTL of %v has %v left", longTTL, left)
	s.putExpiring(1, shortTTL)
	s.sleep(shortTTL + promptly)
	s.expect(!s.exists(), check.MajorityTime, "a key still exists after it expired")
}

// followWrongly sets the leader's clock back and the others ahead.
func (s *script) followWrongly() {
	if len(s.followers()) < 2 {
		return
	}
	s.putExpiring(1, longTTL)
	undo, undoLeader := s.shiftClocks(wrongBy, s.followers()...), s.shiftClocks(-wrongBy, s.leader())
	s.letLeaderHearClocks()
	s.expect(!s.exists(), check.MajorityTime, "a key still exists after it expired by the majority's clocks")
	undo()
	undoLeader()
	s.letLeaderHearClocks()
}

// letLeaderHearClocks wakes the group for a few heartbeats.
func (s *script) letLeaderHearClocks() {
	s.write()
	s.sleep(promptly)
	s.write()
}

// jumpAndReturn lets more keys expire than one entry removes, and sets the clocks back before the next entry.
func (s *script) jumpAndReturn() {
	if s.plan.Seed.Stream("many keys").Chance(0.5) {
		return // it costs as much as a short run; expireIdly has these keys instead
	}
	key := func(fromEnd int) []byte { return s.key(strconv.Itoa(veryManyKeys - fromEnd)) }
	present := func() bool {
		return len(s.peek(s.partition, kv.Op{Kind: kv.Scan, Key: key(10), End: key(0)}).Keys) > 0 || s.holds(strconv.Itoa(veryManyKeys-10))
	}
	s.putExpiring(veryManyKeys, longTTL)
	undo, entries := s.shiftClocks(wrongBy, s.servers...), s.monitor.consensus.Committed(s.group())
	s.submit(s.clients[0], s.newRequest(kv.Op{Kind: kv.Delete, Key: s.key("other")}))
	s.waitFor(func() bool { return s.monitor.consensus.Committed(s.group()) > entries }, healLimit)
	s.expect(!present(), check.MajorityTime, "keys still exist after they expired by every clock")
	undo()
	s.sleep(expiryLag + promptly)
	s.expect(!present(), check.ExpiredStayAbsent, "expired keys reappeared")
	s.putExpiring(1, longTTL)
	s.expectTrueTime()
}
