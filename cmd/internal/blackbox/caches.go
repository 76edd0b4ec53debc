package blackbox

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/coherence"
)

// caches is the state of the workload for client-side caching. Writers change fresh keys a few times each, and offer them
// to the trackers before every change, so that reads and writes race. Package coherence checks the history.
type caches struct {
	trackers []*tracker
	keys     int // how many were created
	history  coherence.History
	// eagerness is the chance that a pair is offered before a change. An invalidation makes its node's replicas catch up,
	// which hides stale reads, so some runs have few.
	eagerness float64
	// reading counts the trackers that still read, and finished is closed when the final replies are known.
	reading  int
	finished chan struct{}
}

// The workload has databases of its own, so that it can flush them.
const cacheDatabase, spareCacheDatabase = 11, 12

func selectCacheDatabase() []command { return []command{read("SELECT", cacheDatabase)} }

// A cacheType has the commands for the keys of one type. They lack the key, which is their first argument.
type cacheType struct {
	add     []string   // changes the key when it is followed by a new element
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

func (t *cacheType) addTo(c *client, key string) command {
	return write(t.add[0], key, t.add[1:], int64(c.now()))
}

func runCaches(w *workload) {
	s := &caches{history: coherence.History{Final: map[string]string{}, Calm: w.Conditions.Calm}, finished: make(chan struct{})}
	s.eagerness = pick(w.rand, []float64{1, 1, 1, 0.15})
	for range 3 + w.rand.IntN(2) {
		s.spawnTracker(w, false)
	}
	if !w.Conditions.Calm && w.rand.IntN(2) == 0 { // their nodes follow all partitions, which hides races with the first read
		for range 3 {
			s.spawnTracker(w, true)
		}
	}
	if w.rand.IntN(4) == 0 { // a flush hides earlier lost invalidations, so most runs have none
		w.spawn(options{setup: selectCacheDatabase}, s.flush)
	}
	w.spawn(options{setup: selectCacheDatabase, replicaPort: w.rand.IntN(4) == 0}, func(c *client) {
		for c.pause() {
			for range 1 + c.rand.IntN(3) {
				s.changeFreshKeys(c)
			}
		}
		s.readFinalReplies(c)
	})
	w.join()
	w.fail(coherence.Check(&s.history)...)
	invalidated := func(c *coherence.Cache) bool { return len(c.Invalidations) > 0 }
	w.require(slices.ContainsFunc(s.history.Caches, invalidated), "no invalidation was received")
}

func (s *caches) flush(c *client) {
	for range 2 {
		c.sleepUnless(time.Duration(c.rand.Int64N(int64(c.Duration/2+1))), c.stopped)
		flush := pick(c.rand, []command{write("FLUSHDB"), write("SWAPDB", cacheDatabase, spareCacheDatabase)})
		c.send(pick(c.rand, []way{plain, transaction}), flush)
	}
}

// offer lets the trackers read a pair, and waits for up to a few round trips.
func (s *caches) offer(c *client, pair cachePair) {
	for _, t := range s.trackers {
		select {
		case t.offers <- pair:
		default:
		}
	}
	c.sleep(drawRaceDelay(c))
}

// drawRaceDelay returns a delay that is as likely to be far below a round trip as far above it.
func drawRaceDelay(c *client) time.Duration {
	return time.Duration(c.rand.Int64N(int64(250*time.Microsecond) << c.rand.IntN(8)))
}

func (s *caches) changeFreshKeys(c *client) {
	s.keys++
	pair, format := cachePair{cacheType: pick(c.rand, cacheTypes)}, pick(c.rand, []string{"%s:%d.%d", "%s:{%d}.%d"})
	for i := range pair.keys {
		pair.keys[i] = fmt.Sprintf(format, pick(c.rand, cacheGroups), s.keys, i)
	}
	if c.rand.Float64() < s.eagerness/3 {
		s.offer(c, pair)
	}
	s.change(c, pair, c.drawWay(), pair.addTo(c, pair.keys[0]), pair.addTo(c, pair.keys[1]))
	if c.rand.Float64() < s.eagerness/4 {
		s.expire(c, pair)
		return
	}
	for range c.rand.IntN(3) {
		if c.rand.Float64() < s.eagerness {
			s.offer(c, pair)
		}
		s.changeAgain(c, pair)
	}
	if c.rand.Float64() > s.eagerness/2 {
		s.offer(c, pair)
	}
}

func (s *caches) changeAgain(c *client, pair cachePair) {
	first, second := pair.keys[0], pair.keys[1]
	changes := []command{
		pair.addTo(c, first), write("DEL", first), write("UNLINK", first, second), write("COPY", second, first, "REPLACE"),
		write("RENAME", first, second).mayFail(), write("MOVE", first, spareCacheDatabase), write("PEXPIREAT", first, 1),
	}
	switch pair.cacheType {
	case cacheStrings:
		changes = append(changes, write("MSET", first, s.keys, second, s.keys), write("GETDEL", first), write("SETRANGE", second, 0, "x"))
	case cacheLists:
		changes = append(changes, write("LMOVE", first, second, "LEFT", "RIGHT"), write("LTRIM", first, 1, 0))
		if c.rand.IntN(3) == 0 {
			s.serveWaiter(c, pair)
			return
		}
	case cacheSets:
		changes = append(changes, write("SUNIONSTORE", first, first, second), write("SPOP", first))
	}
	if pair.pop != "" && c.rand.IntN(3) == 0 {
		s.change(c, pair, pipelined, write(pair.pop, first, second, "0.01").blocking(10*time.Millisecond))
		return
	}
	s.change(c, pair, c.drawWay(), pick(c.rand, changes))
}

// change sends writes. It records those that have certainly modified their first key.
func (s *caches) change(c *client, pair cachePair, w way, commands ...command) {
	for i, r := range c.send(w, commands...) {
		one := commands[i]
		deleted := one.name() == "DEL" && number(r.Value) == 1
		if r.ok() && (one.name() == pair.add[0] || deleted) {
			s.history.Changes = append(s.history.Changes, changeBy(w, one, r))
		}
	}
}

func changeBy(w way, one command, r result) coherence.Change {
	return coherence.Change{Key: firstKey(one), Cause: fmt.Sprint(w, " ", one), Began: r.began, Ended: r.ended}
}

// serveWaiter changes a list through a blocked client, which a push to another list wakes.
func (s *caches) serveWaiter(c *client, pair cachePair) {
	source := pair.keys[0] + ":source"
	c.spawn(options{setup: selectCacheDatabase}, func(waiter *client) {
		waiter.send(plain, write("BLMOVE", source, pick(waiter.rand, pair.keys[:]), "LEFT", "RIGHT", 1).blocking(time.Second))
	})
	c.sleep(20 * time.Millisecond)
	c.send(c.drawWay(), pair.addTo(c, source))
}

// expire gives a key or its field a TTL. Trackers read it while it lasts, and nobody touches it afterwards.
func (s *caches) expire(c *client, pair cachePair) {
	const removalTime = time.Second // how long a leader may take to remove an expired key that nobody reads
	key, ttl := pair.keys[0], time.Duration(1+c.rand.IntN(300))*time.Millisecond
	one := write("PEXPIRE", key, ttl.Milliseconds())
	if pair.cacheType == cacheHashes {
		one = write("HPEXPIRE", key, ttl.Milliseconds(), "FIELDS", 1, "field")
	}
	r := c.send(c.drawWay(), one)[0]
	s.offer(c, pair)
	if r.ok() && number(r.Value) == 1 && !c.Conditions.WrongClocks {
		earliest, latest := r.began+ttl-time.Millisecond, r.ended+ttl+removalTime
		change := coherence.Change{Key: key, Cause: "expiry", Began: earliest, Ended: latest, Expiry: true}
		s.history.Changes = append(s.history.Changes, change)
	}
}

// readFinalReplies repeats the reads of all remaining entries on the healed cluster.
func (s *caches) readFinalReplies(c *client) {
	const queriesPerPipeline = 64
	defer close(s.finished)
	for s.reading > 0 && !c.canceled() {
		c.sleep(100 * time.Millisecond)
	}
	var queries []command
	asked := map[string]bool{}
	for _, t := range s.trackers {
		for _, entry := range t.entries() {
			if !asked[entry.Query] {
				queries, asked[entry.Query] = append(queries, t.queries[entry.Query]), true
			}
		}
	}
	for some := range slices.Chunk(queries, queriesPerPipeline) {
		results, ok := c.insist(some...)
		if !ok {
			return
		}
		for i, r := range results {
			s.history.Final[some[i].String()] = show(r.Value)
		}
	}
}
