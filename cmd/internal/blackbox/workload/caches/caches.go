// Package caches is the workload for client-side caching. Writers change keys (caches.go) that trackers have cached
// (trackers.go). Package coherence checks the history.
package caches

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/caches/coherence"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// caches is the state of the workload. Writers change fresh keys a few times each. Before a change they offer the keys
// to the trackers to read, so that reads and writes race.
type caches struct {
	trackers []*tracker
	keys     int // how many were created
	history  coherence.History
	// eagerness is the probability that a pair is offered before a change. An invalidation makes the replicas on its
	// node catch up, which hides stale reads, so some runs have few invalidations.
	eagerness float64
	// reading counts the trackers that still read, and finished is closed when the final replies are known.
	reading  int
	finished chan struct{}
	// flushes holds the periods in which the database was flushed or swapped.
	flushes []driver.Period
	// expiries holds the keys that were given a TTL.
	expiries []pendingExpiry
}

// A pendingExpiry is a change that happens unless its key is flushed first.
type pendingExpiry struct {
	coherence.Change
	setAt time.Duration // when the TTL was sent
}

// The workload has databases of its own, so that it can flush them.
const cacheDatabase, otherCacheDatabase = 11, 12

func selectCacheDatabase() []driver.Command {
	return []driver.Command{driver.Read("SELECT", cacheDatabase)}
}

// A cacheType has the commands for the keys of one type. The commands omit the key, which is inserted as their first
// argument.
type cacheType struct {
	add     []string   // adds the element that is appended to it
	pop     string     // a blocking command that takes an element, if there is one
	queries [][]string // reads with the same reply in RESP2, in RESP3 and in a script
}

var (
	cacheStrings = &cacheType{add: []string{"APPEND"}, queries: [][]string{{"GET"}, {"GET"}, {"STRLEN"}}}
	cacheLists   = &cacheType{add: []string{"RPUSH"}, pop: "BLPOP", queries: [][]string{{"LRANGE", "0", "-1"}, {"LLEN"}}}
	cacheHashes  = &cacheType{add: []string{"HSET", "field"}, queries: [][]string{{"HGET", "field"}}}
	cacheZSets   = &cacheType{add: []string{"ZADD", "1"}, pop: "BZPOPMIN", queries: [][]string{{"ZRANGE", "0", "-1"}, {"ZCARD"}}}
	cacheSets    = &cacheType{add: []string{"SADD"}, queries: [][]string{{"SCARD"}}}
	cacheTypes   = []*cacheType{cacheStrings, cacheStrings, cacheLists, cacheLists, cacheHashes, cacheZSets, cacheSets}
)

// cacheGroups are the prefixes of the keys.
var cacheGroups = []string{"caches:a", "caches:b"}

// A cachePair is two keys of one type.
type cachePair struct {
	*cacheType
	keys [2]string
}

func (t *cacheType) addTo(c *driver.Client, key string) driver.Command {
	return driver.Write(t.add[0], key, t.add[1:], int64(c.Now()))
}

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	s := &caches{history: coherence.History{Final: map[string]string{}, Tally: w.Tally}, finished: make(chan struct{})}
	s.eagerness = driver.Pick(w.Rand, []float64{1, 1, 1, 0.15})
	for range 3 + w.Rand.IntN(2) {
		s.spawnTracker(w, false)
	}
	if !w.Conditions.Calm && w.Rand.IntN(2) == 0 { // passive trackers make their nodes follow all partitions, which hides races with the first read
		for range 3 {
			s.spawnTracker(w, true)
		}
	}
	if w.Rand.IntN(4) == 0 { // a flush hides earlier lost invalidations, so most runs have none
		w.Spawn(driver.Options{Setup: selectCacheDatabase}, s.flush)
	}
	w.Spawn(driver.Options{Setup: selectCacheDatabase, ReplicaPort: w.Rand.IntN(4) == 0}, func(c *driver.Client) {
		for c.TakePause() {
			for range 1 + c.Rand.IntN(3) {
				s.changeFreshKeys(c)
			}
		}
		s.recordExpiries(c.ClockFaults()) // before the trackers wait for their last invalidations
		s.readFinalReplies(c)
	})
	w.Join()
	s.history.Calm = w.CalmPeriods()
	w.Fail(coherence.Check(&s.history)...)
	invalidated := func(c *coherence.Cache) bool { return len(c.Invalidations) > 0 }
	w.Require(slices.ContainsFunc(s.history.Caches, invalidated), "no invalidation was received")
}

func (s *caches) flush(c *driver.Client) {
	for range 2 {
		c.SleepUnless(time.Duration(c.Rand.Int64N(int64(c.Duration/2+1))), c.Stopped)
		flush := driver.Pick(c.Rand, []driver.Command{driver.Write("FLUSHDB"), driver.Write("SWAPDB", cacheDatabase, otherCacheDatabase)})
		s.flushes = append(s.flushes, driver.Period{From: c.Now(), To: driver.Endless})
		if r := c.Send(driver.Pick(c.Rand, []driver.Way{driver.Plain, driver.Transaction}), flush)[0]; r.Outcome != driver.Unknown {
			s.flushes[len(s.flushes)-1].To = r.Ended
		}
	}
}

// offer lets the trackers read a pair, and waits for up to a few round trips.
func (s *caches) offer(c *driver.Client, pair cachePair) {
	for _, t := range s.trackers {
		select {
		case t.offers <- pair:
		default:
		}
	}
	c.Sleep(c.DrawRaceDelay())
}

func (s *caches) changeFreshKeys(c *driver.Client) {
	s.keys++
	pair, format := cachePair{cacheType: driver.Pick(c.Rand, cacheTypes)}, driver.Pick(c.Rand, []string{"%s:%d.%d", "%s:{%d}.%d"})
	for i := range pair.keys {
		pair.keys[i] = fmt.Sprintf(format, driver.Pick(c.Rand, cacheGroups), s.keys, i)
		pair.keys[i] += c.Padding(pair.keys[i])
	}
	if c.Rand.Float64() < s.eagerness/3 {
		s.offer(c, pair)
	}
	s.change(c, pair, c.DrawWay(), pair.addTo(c, pair.keys[0]), pair.addTo(c, pair.keys[1]))
	if c.Rand.Float64() < s.eagerness/4 {
		s.expire(c, pair)
		return
	}
	for range c.Rand.IntN(3) {
		if c.Rand.Float64() < s.eagerness {
			s.offer(c, pair)
		}
		s.changeAgain(c, pair)
	}
	if c.Rand.Float64() > s.eagerness/2 {
		s.offer(c, pair)
	}
}

func (s *caches) changeAgain(c *driver.Client, pair cachePair) {
	first, second := pair.keys[0], pair.keys[1]
	changes := []driver.Command{
		pair.addTo(c, first), driver.Write("DEL", first), driver.Write("UNLINK", first, second), driver.Write("COPY", second, first, "REPLACE"),
		driver.Write("RENAME", first, second).MayFail(), driver.Write("MOVE", first, otherCacheDatabase), driver.Write("PEXPIREAT", first, 1),
	}
	switch pair.cacheType {
	case cacheStrings:
		changes = append(changes, driver.Write("MSET", first, s.keys, second, s.keys), driver.Write("GETDEL", first), driver.Write("SETRANGE", second, 0, "x"))
	case cacheLists:
		changes = append(changes, driver.Write("LMOVE", first, second, "LEFT", "RIGHT"), driver.Write("LTRIM", first, 1, 0))
		if c.Rand.IntN(3) == 0 {
			s.serveWaiter(c, pair)
			return
		}
	case cacheSets:
		changes = append(changes, driver.Write("SUNIONSTORE", first, first, second), driver.Write("SPOP", first))
	}
	if pair.pop != "" && c.Rand.IntN(3) == 0 {
		s.change(c, pair, driver.Pipelined, driver.Write(pair.pop, first, second, "0.01").Blocking(10*time.Millisecond))
		return
	}
	s.change(c, pair, c.DrawWay(), driver.Pick(c.Rand, changes))
}

// change sends writes. It records those that have certainly modified their first key.
func (s *caches) change(c *driver.Client, pair cachePair, w driver.Way, commands ...driver.Command) {
	for i, r := range c.Send(w, commands...) {
		one := commands[i]
		deleted := one.Name() == "DEL" && driver.Number(r.Value) == 1
		if r.OK() && (one.Name() == pair.add[0] || deleted) {
			s.history.Changes = append(s.history.Changes, changeBy(w, one, r))
		}
	}
}

func changeBy(w driver.Way, one driver.Command, r driver.Result) coherence.Change {
	return coherence.Change{Key: driver.FirstKey(one), Cause: fmt.Sprint(w, " ", one), Began: r.Began, Ended: r.Ended}
}

// serveWaiter changes a list through a blocked client, which a push to another list wakes.
func (s *caches) serveWaiter(c *driver.Client, pair cachePair) {
	source := pair.keys[0] + ":source"
	c.Spawn(driver.Options{Setup: selectCacheDatabase}, func(waiter *driver.Client) {
		waiter.Send(driver.Plain, driver.Write("BLMOVE", source, driver.Pick(waiter.Rand, pair.keys[:]), "LEFT", "RIGHT", 1).Blocking(time.Second))
	})
	c.Sleep(20 * time.Millisecond)
	c.Send(c.DrawWay(), pair.addTo(c, source))
}

// expire gives a key or its field a TTL. Trackers read the key before it expires, and nobody touches it afterwards.
func (s *caches) expire(c *driver.Client, pair cachePair) {
	const removalTime = time.Second // how long a leader may take to remove an expired key that nobody reads
	key, ttl := pair.keys[0], time.Duration(1+c.Rand.IntN(300))*time.Millisecond
	one := driver.Write("PEXPIRE", key, ttl.Milliseconds())
	if pair.cacheType == cacheHashes {
		one = driver.Write("HPEXPIRE", key, ttl.Milliseconds(), "FIELDS", 1, "field")
	}
	r := c.Send(c.DrawWay(), one)[0]
	s.offer(c, pair)
	earliest, latest := r.Began+ttl-time.Millisecond, r.Ended+ttl+removalTime
	if r.OK() && driver.Number(r.Value) == 1 {
		change := coherence.Change{Key: key, Cause: "expiry", Began: earliest, Ended: latest, IsUncertain: pair.cacheType == cacheHashes}
		s.expiries = append(s.expiries, pendingExpiry{change, r.Began})
	}
}

// recordExpiries adds the expiries to the history, except for those whose keys may have been flushed before their deadlines.
func (s *caches) recordExpiries(faults driver.Faults) {
	for _, e := range s.expiries {
		if clockError := faults.ClockError(driver.Period{From: e.setAt, To: driver.Endless}); s.history.Excuses(exempt.WrongClocks, clockError > 0) {
			e.Began, e.Ended = max(e.setAt, e.Began-clockError), e.Ended+clockError
			e.IsUncertain = e.IsUncertain || clockError > driver.RecoveryTime/2
		}
		cameFirst := func(flush driver.Period) bool { return flush.To > e.setAt && flush.From < e.Began }
		if !s.history.Excuses(exempt.FlushedBeforeExpiry, slices.ContainsFunc(s.flushes, cameFirst)) {
			s.history.Changes = append(s.history.Changes, e.Change)
		}
	}
}

// readFinalReplies repeats the reads of all remaining entries on the healed cluster.
func (s *caches) readFinalReplies(c *driver.Client) {
	const queriesPerPipeline = 64
	defer close(s.finished)
	for s.reading > 0 && !c.Canceled() {
		c.Sleep(100 * time.Millisecond)
	}
	var queries []driver.Command
	asked := map[string]bool{}
	for _, t := range s.trackers {
		for _, entry := range t.entries() {
			if !asked[entry.Query] {
				queries, asked[entry.Query] = append(queries, t.queries[entry.Query]), true
			}
		}
	}
	for some := range slices.Chunk(queries, queriesPerPipeline) {
		results, ok := c.Insist(some...)
		if !ok {
			return
		}
		for i, r := range results {
			s.history.Final[some[i].String()] = driver.Show(r.Value)
		}
	}
}
