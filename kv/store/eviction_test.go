package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/notify"
)

func newCache(t *testing.T, s eviction.Setting) *client {
	c := newClient(t)
	c.raise(Level)
	c.logAt(roundTime, SetEvictionOp(s, eviction.AllParts))
	return c
}

// choose returns the entry with which a leader would free some memory.
func (c *client) choose(bytes int) []byte {
	for c.store.SurveyEvictable().Incomplete {
	}
	return c.store.ChooseVictims(bytes)
}

// evict applies the result of choose at a millisecond.
func (c *client) evict(now uint64, command []byte) {
	c.stamp++
	c.store.Apply(c.stamp, WithTime(command, c.stamp, now*millisecond))
}

func TestAVictimIsCheckedWhenItsEntryIsApplied(t *testing.T) {
	set := func(s eviction.Setting, parts eviction.Parts) []Op { return []Op{SetEvictionOp(s, parts)} }
	for name, test := range map[string]struct {
		meanwhile []Op
		evicted   uint64
	}{
		"unchanged":      {[]Op{lineOp("get k")}, 1},
		"another policy": {set(eviction.Setting{Policy: eviction.AllKeysLFU}, eviction.PolicyPart), 1},
		"written":        {[]Op{lineOp("set k 2 ex 100")}, 0},
		"persisted":      {[]Op{lineOp("persist k")}, 0},
		"locked":         {stepOps(stepID(1, 1), StepID{}, "get k"), 0},
		"no policy":      {set(eviction.Setting{}, eviction.PolicyPart), 0},
		"other prefix":   {set(eviction.Setting{Prefixes: []string{"k\x00"}}, eviction.PrefixesPart), 0},
		"other database": {set(eviction.Setting{Databases: 2}, eviction.DatabasesPart), 0},
	} {
		c := newCache(t, eviction.Setting{Policy: eviction.VolatileLRU})
		c.logAt(roundTime, lineOp("set k 1 ex 100"), lineOp("set lasting 1"))
		command := c.choose(1 << 20)
		c.logAt(roundTime, test.meanwhile...)
		c.evict(roundTime, command)
		if got := c.store.EvictedKeys(); got != test.evicted || c.store.Len() != 2-int(got) {
			t.Errorf("%s: %d keys were evicted, and %d are left", name, got, c.store.Len())
		}
	}
}

func TestAnEvictionIsAnnouncedAndAbortsTransactions(t *testing.T) {
	c := newCache(t, eviction.Setting{Policy: eviction.AllKeysRandom})
	flags, _ := notify.Parse("Ee")
	c.logAt(roundTime, SetNotificationsOp(flags))
	watchedWhileAbsent := Op{Kind: Require, Key: []byte("k"), Since: c.stamp}
	c.logAt(roundTime, lineOp("set k 1"))
	watched := Op{Kind: Require, Key: []byte("k"), Version: c.stamp}
	c.store.RecordChanges(true)
	command := c.choose(1)
	if !Deletes(command) || MayGrow(command) {
		t.Error("a full disk would refuse the eviction")
	}
	c.evict(roundTime, command)
	e := c.store.TakeEvents()
	if e == nil || len(e.Messages) != 1 || e.Messages[0].Name != "__keyevent@0__:evicted" || len(e.Changes) != 1 || e.Changes[0].Name != "k" {
		t.Errorf("the events are %+v", e)
	}
	c.logs("mismatch mismatch", watched, watchedWhileAbsent)
}

// The keys that each policy should keep lie among many keys outside the scope. They are read only at another replica.
func TestPoliciesEvictTheLeastValuableKeys(t *testing.T) {
	const keys, later = 3000, roundTime + 10_000
	for _, policy := range []eviction.Policy{eviction.AllKeysLRU, eviction.VolatileLFU, eviction.AllKeysLRM, eviction.VolatileTTL} {
		setting := eviction.Setting{Policy: policy, Prefixes: []string{"cache:"}}
		leader, follower := newCache(t, setting), newCache(t, setting)
		var fill, rewrites, reads []Op
		for i := range keys {
			key := fmt.Sprint("cache:", i)
			fill = append(fill, expiring(key, 100_000), expiring(fmt.Sprint("lock:", i), 50_000))
			if i%2 == 0 {
				rewrites, reads = append(rewrites, expiring(key, 200_000)), append(reads, op(Get, key, ""))
			}
		}
		for _, c := range []*client{leader, follower} {
			c.logAt(roundTime, fill...)
			c.choose(0)
			c.logAt(later, lineOp("del other"))
		}
		if policy == eviction.AllKeysLRM || policy == eviction.VolatileTTL {
			leader.logAt(later, rewrites...)
		} else {
			follower.store.Read(Command{Ops: reads, Large: true}.AppendTo(nil))
			leader.store.AddReads(follower.store.TakeReads())
		}
		for range 10 {
			leader.evict(later, leader.choose(leader.store.SurveyEvictable().Bytes/25))
		}
		lost := slices.IndexFunc(reads, func(o Op) bool { return leader.store.records.Get(o.Key) == nil })
		if evicted := leader.store.EvictedKeys(); evicted < keys/4 || lost >= 0 {
			t.Errorf("%v evicted %d keys; the first valuable key among them has the index %d", policy, evicted, lost)
		}
	}
}

func TestEvictableMemoryFollowsEveryChange(t *testing.T) {
	setting := eviction.Setting{Policy: eviction.VolatileLRU, Databases: 1, Prefixes: []string{"a"}}
	c, chance := newCache(t, setting), rand.New(rand.NewPCG(1, 2))
	lines := []string{
		"set %s value ex 5", "set %s v", "append %s more", "setrange %s 70000 x", "persist %s", "expire %s 5", "del %s",
		"rpush %s element", "lpop %s", "hset %s f v", "rename %s a0", "move %s 1", "copy %s a1 replace",
	}
	var snapshot *Snapshot
	for i := range uint64(3000) {
		key := fmt.Sprint([]string{"a", "b"}[chance.IntN(2)], chance.IntN(10))
		ops := []Op{lineOp(fmt.Sprintf(lines[chance.IntN(len(lines))], key))}
		switch n := chance.IntN(100); {
		case n < 20:
			ops = []Op{{Kind: Begin}, ops[0], {Kind: Swap, OtherDB: 1}, {Kind: Require, Key: []byte(key), Version: 1}}
		case n < 24:
			ops = []Op{{Kind: Swap, OtherDB: 1}}
		case n < 28 && snapshot == nil:
			snapshot = c.store.Snapshot()
		case n < 28:
			snapshot.Close()
			snapshot = nil
		case n < 32:
			c.evict(roundTime+10*i, c.choose(1))
		}
		c.logAt(roundTime+10*i, ops...)
		want := 0
		c.store.tables[0].Ascend("", func(r *table.Record) bool {
			if r.Key[0] == 'a' && r.Expires != 0 {
				want += r.MemoryBytes()
			}
			return true
		})
		if got := c.store.SurveyEvictable(); got.Bytes != want {
			t.Fatalf("after %v, the store reports %+v instead of %d bytes", ops, got, want)
		}
	}
}

func TestASnapshotKeepsTheSettingOfEviction(t *testing.T) {
	c := newCache(t, eviction.Setting{Policy: eviction.AllKeysLFU, Databases: 3, Prefixes: []string{"\xff", "k"}})
	c.logAt(roundTime, lineOp("set k 1"), lineOp("set lock 1"))
	state, _ := c.store.Snapshot().Next(1 << 20)
	got := loaded(t, c.store, state).SurveyEvictable()
	if want := c.store.SurveyEvictable(); got != want || want.Bytes == 0 {
		t.Errorf("the loaded store reports %+v instead of %+v", got, want)
	}
}

func FuzzVictims(f *testing.F) {
	f.Add([]byte("\x7a\x0b\x00\x01k\xeb\x03\x00\x00\x00\x00\x00\x00"), []byte("\x00\x01\x02\x03\x04"))
	f.Fuzz(func(t *testing.T, command, reads []byte) {
		c := newCache(t, eviction.Setting{Policy: eviction.AllKeysLRU, Prefixes: []string{"k"}})
		c.logAt(roundTime, lineOp("set k 1"), lineOp("set lock 1"))
		c.store.SurveyEvictable()
		c.store.AddReads(reads)
		if decoded, err := DecodeCommand(command); err == nil && len(decoded.Ops) == 0 {
			c.evict(roundTime, command)
			c.reads("1", "get lock")
		}
	})
}
