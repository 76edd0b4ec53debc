package caches

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/caches/coherence"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A tracker is a client of the caches workload that keeps a cache.
type tracker struct {
	*driver.Client
	history *coherence.History
	offers  chan cachePair
	queries map[string]driver.Command // by their text
	// target, unless nil, is the RESP2 connection to which the invalidations are redirected.
	target *driver.Client
	// writer changes the tracker's own keys, at any node.
	writer *driver.Client
	// passive makes the client use BCAST mode and never read, so that its cache lasts as long as its connection.
	passive bool

	cache *coherence.Cache // nil while tracking is off
	mode  string           // the option of CLIENT TRACKING, or empty
}

func (s *caches) spawnTracker(w *driver.Workload, passive bool) {
	t := &tracker{history: &s.history, offers: make(chan cachePair, 1), queries: map[string]driver.Command{}, passive: passive}
	t.writer = w.NewClient(driver.Options{Setup: selectCacheDatabase})
	s.trackers = append(s.trackers, t)
	s.reading++
	o := driver.Options{ReplicaPort: w.Rand.IntN(2) == 0, Protocol: 3, Steady: true, Setup: selectCacheDatabase, OnClose: t.forget}
	o.OnPush = func(v reply.Value) { t.handle(v) }
	if w.Rand.IntN(3) == 0 {
		o.Protocol = 0
		t.target = w.NewClient(driver.Options{Protocol: 2, Steady: true, OnClose: t.forget, Address: func() string { return t.ConnectedTo }})
	}
	w.Spawn(o, func(c *driver.Client) {
		t.Client = c
		defer t.closeAll()
		defer t.writer.Disconnect()
		for pair, ok := t.awaitOffer(); ok; pair, ok = t.awaitOffer() {
			t.consider(pair)
		}
		s.reading--
		c.Wait(func() { <-s.finished })
		t.settle()
	})
}

func (t *tracker) awaitOffer() (pair cachePair, ok bool) {
	t.Wait(func() {
		select {
		case pair, ok = <-t.offers:
		case <-t.Stopped:
		}
	})
	return pair, ok
}

// forget empties the cache, as a library does when one of its connections ends.
func (t *tracker) forget() { t.cache = nil }

// receiver returns the client at which the invalidations arrive.
func (t *tracker) receiver() *driver.Client { return cmp.Or(t.target, t.Client) }

func (t *tracker) closeAll() {
	t.Disconnect()
	if t.target != nil {
		t.target.Disconnect()
	}
}

func (t *tracker) entries() []coherence.Read {
	if t.cache == nil {
		return nil
	}
	return t.cache.Entries()
}

// handle takes what arrives on the connection that receives invalidations. It reports whether that was a reply.
func (t *tracker) handle(v reply.Value) (isReply bool) {
	var keys reply.Value
	switch words := driver.Texts(v); {
	case len(words) == 2 && words[0] == "invalidate" && t.target == nil:
		keys = v.Items[1]
	case len(words) == 3 && words[0] == "message" && words[1] == "__redis__:invalidate":
		keys = v.Items[2]
	case len(words) == 2 && words[0] == "tracking-redir-broken" && t.target != nil:
		t.forget()
		return false
	case v.Kind == '>':
		t.Failf(driver.RepliesWellFormed, "%s received the push message %s", t.Name, driver.Show(v))
		return false
	default:
		return true
	}
	if t.cache == nil {
		if t.target == nil {
			t.Failf(coherence.Requested, "%s received %s while tracking was off", t.Name, driver.Show(v))
		}
		return false
	}
	invalidation := coherence.Invalidation{At: t.Now()}
	if !keys.Null {
		invalidation.Keys = driver.Texts(keys)
	}
	t.cache.Invalidations = append(t.cache.Invalidations, invalidation)
	return false
}

// start turns tracking on in a random mode. It reports whether that succeeded.
func (t *tracker) start() bool {
	if t.target != nil {
		t.closeAll()
	}
	// The target connects second. Even if the node restarts in between, the target's ID then cannot belong to an
	// unrelated client.
	if !t.Connect() {
		return false
	}
	t.mode = driver.Pick(t.Rand, []string{"", "", "OPTIN", "OPTOUT", "BCAST"})
	if t.passive {
		t.mode = "BCAST"
	}
	cache := &coherence.Cache{Name: fmt.Sprintf("%s at %s in mode %q", t.Name, t.ConnectedTo, t.mode), Redirected: t.target != nil}
	on, redirect := driver.Read("CLIENT", "TRACKING", "ON"), int64(0)
	if t.target != nil {
		results := t.target.Pipeline(driver.Read("CLIENT", "ID"), driver.Read("SUBSCRIBE", "__redis__:invalidate"))
		if !results[1].OK() {
			return false
		}
		redirect = driver.Number(results[0].Value)
		on = driver.Read(on.Words, "REDIRECT", redirect)
	}
	commands := []driver.Command{on}
	if t.mode != "" {
		commands[0] = driver.Read(on.Words, t.mode)
	}
	if t.mode == "BCAST" {
		cache.Prefixes = driver.Pick(t.Rand, [][]string{cacheGroups[:1], cacheGroups, cacheGroups, {"caches:"}, {""}})
		commands = nil
		for _, prefix := range cache.Prefixes { // a further command adds its prefix
			commands = append(commands, driver.Read(on.Words, "BCAST", "PREFIX", prefix))
		}
	}
	tracking := len(commands)
	for i := 0; i < tracking && t.target != nil; i++ {
		commands[i] = commands[i].MayFail()
	}
	if t.Rand.IntN(12) == 0 {
		commands = append(commands, driver.Read("CONFIG", "SET", "tracking-table-max-keys", driver.Pick(t.Rand, []int{0, 1, 20})))
	}
	t.cache, t.history.Caches = cache, append(t.history.Caches, cache)
	results := t.Exchange(append(commands, driver.Read("CLIENT", "GETREDIR"))...)
	for i, r := range results[:tracking] {
		if t.target != nil && r.Outcome == driver.Rejected && !t.Excuses(exempt.LostRedirectTarget, t.hasLostTarget(r)) {
			t.Failf(driver.ErrorsDocumented, "%s returned %s, but the command is valid", commands[i], driver.Show(r.Value))
		}
	}
	if slices.ContainsFunc(results, func(r driver.Result) bool { return !r.OK() }) {
		t.closeAll()
	} else if got := driver.Number(results[len(commands)].Value); got != redirect {
		t.Failf(driver.RepliesAsDocumented, "CLIENT GETREDIR returned %d instead of %d", got, redirect)
	}
	cache.Started = t.Now()
	return t.cache != nil
}

// hasLostTarget reports whether a redirect was rejected because the node has closed the target's connection. A node
// disconnects subscribers while it cannot reach a leader (docs/use/pubsub.md).
func (t *tracker) hasLostTarget(rejected driver.Result) bool {
	if !strings.Contains(string(rejected.Text), "redirect to does not exist") {
		return false
	}
	t.target.Listen(t.Patience(0), func(reply.Value) bool { return false })
	return t.target.Conn == nil
}

// consider handles an offered pair of keys. It usually reads them, and sometimes does something else instead.
func (t *tracker) consider(pair cachePair) {
	if t.cache == nil && t.start() && !t.passive {
		// The first read in each partition makes the node follow that partition's changes.
		for range 3 {
			t.changeOwnKey()
		}
	}
	if t.cache == nil || t.Rand.IntN(4) == 0 {
		return
	}
	t.Sleep(t.DrawRaceDelay())
	if t.target != nil || t.passive {
		t.receiver().Listen(10*time.Microsecond, t.handle)
	}
	switch n := t.Rand.IntN(150); {
	case t.cache == nil || t.passive:
	case n == 0:
		t.closeAll()
	case n == 1:
		t.Exchange(driver.Read("CLIENT", "TRACKING", "OFF"))
		t.forget()
	case n < 6:
		t.misconfigure()
	case n < 16:
		t.changeOwnKey()
	default:
		t.readPair(pair)
	}
}

// misconfigure sends an invalid command, which must leave the tracking as it is.
func (t *tracker) misconfigure() {
	on := []string{"CLIENT", "TRACKING", "ON"}
	invalid := []driver.Command{
		driver.Read(on, "PREFIX", "caches:"), driver.Read(on, "OPTIN", "OPTOUT"), driver.Read(on, "BCAST", "OPTIN"),
		driver.Read(on, "REDIRECT", 1<<30), driver.Read(on, "REDIRECT", "me"), driver.Read(on, "BCAST", "PREFIX", "caches:", "PREFIX", "caches:a"),
		driver.Read(on, "LATER"), driver.Read("CLIENT", "TRACKING", "LATER"), driver.Read("CLIENT", "CACHING", "LATER"),
	}
	switch t.mode {
	case "OPTIN":
		invalid = append(invalid, driver.Read(on, "OPTOUT"), driver.Read("CLIENT", "CACHING", "NO"))
	case "BCAST":
		invalid = append(invalid, driver.Read(on), driver.Read(on, "BCAST", "PREFIX", t.cache.Prefixes[0]+"x"))
	default:
		invalid = append(invalid, driver.Read(on, "BCAST"), driver.Read("CLIENT", "CACHING", "YES"))
	}
	one, info := driver.Pick(t.Rand, invalid).MayFail(), driver.Read("CLIENT", "TRACKINGINFO")
	results := t.Exchange(info, one, info)
	before, after := driver.Show(results[0].Value), driver.Show(results[2].Value)
	hadEffect := results[0].OK() && results[2].OK() && (results[1].OK() || before != after)
	if hadEffect && !t.Excuses(exempt.LostRedirectTarget, driver.Mentions(results[2].Value, "broken_redirect")) {
		t.Failf(driver.RepliesAsDocumented, "the invalid command %s returned %s, and changed the tracking from %s to %s",
			one, driver.Show(results[1].Value), before, after)
	}
}

// A cacheStep is a command whose reply has the results of its parts.
type cacheStep struct {
	driver.Command
	parts   []driver.Command
	isArray bool // the reply has one element for each part
	tracked bool
}

func (t *tracker) drawStep(pair cachePair) cacheStep {
	query := func(key string) driver.Command {
		words := driver.Pick(t.Rand, pair.queries)
		if t.Rand.IntN(8) == 0 {
			words = []string{"EXISTS"}
		}
		return driver.Read(words[0], key, words[1:])
	}
	key := driver.Pick(t.Rand, pair.keys[:])
	switch n := t.Rand.IntN(12); {
	case n == 0:
		return cacheStep{Command: pair.addTo(t.Client, key)}
	case n == 1: // a transaction with a command without keys takes another path
		return cacheStep{Command: driver.Read("ECHO", "keyless")}
	case n < 4 && pair.cacheType == cacheStrings:
		parts := []driver.Command{driver.Read("GET", pair.keys[0]), driver.Read("GET", pair.keys[1])}
		return cacheStep{Command: driver.Read("MGET", pair.keys[:]), parts: parts, isArray: true}
	case n < 7:
		parts := []driver.Command{query(pair.keys[0]), query(pair.keys[1])}[:1+t.Rand.IntN(2)]
		if t.Rand.IntN(4) == 0 {
			parts = slices.Insert(parts, t.Rand.IntN(2), pair.addTo(t.Client, key))
		}
		return cacheStep{Command: driver.AsScript(pair.keys[:t.Rand.IntN(3)], parts...), parts: parts, isArray: true}
	}
	one := query(key)
	return cacheStep{Command: one, parts: []driver.Command{one}}
}

// drawCaching decides whether the next command or transaction is tracked, and returns the commands that request that.
func (t *tracker) drawCaching() (tracked bool, commands []driver.Command) {
	tracked = t.Rand.IntN(4) > 0
	switch {
	case t.mode == "OPTIN" && tracked:
		return true, []driver.Command{driver.Read("CLIENT", "CACHING", "YES")}
	case t.mode == "OPTOUT" && !tracked:
		return false, []driver.Command{driver.Read("CLIENT", "CACHING", "NO")}
	}
	return t.mode != "OPTIN", nil
}

// readPair sends a pipeline or a transaction, and caches the results.
func (t *tracker) readPair(pair cachePair) {
	cache, inTransaction := t.cache, t.Rand.IntN(3) == 0
	var steps []cacheStep
	var commands []driver.Command
	for range 1 + t.Rand.IntN(3) {
		step := t.drawStep(pair)
		if !inTransaction {
			var caching []driver.Command
			step.tracked, caching = t.drawCaching()
			for _, one := range caching {
				steps, commands = append(steps, cacheStep{Command: one}), append(commands, one)
			}
		}
		steps, commands = append(steps, step), append(commands, step.Command)
	}
	var results []driver.Result
	if inTransaction {
		tracked, caching := t.drawCaching()
		for i := range steps {
			steps[i].tracked = tracked
		}
		if caching != nil && !t.Exchange(caching...)[0].OK() {
			return
		}
		results = t.Transact(commands...)
	} else {
		results = t.Exchange(commands...)
	}
	for i, step := range steps {
		t.keep(cache, step, results[i])
	}
	noteProbe(cache, results[0])
}

func noteProbe(cache *coherence.Cache, r driver.Result) {
	if r.OK() && !cache.Redirected {
		cache.Probes = append(cache.Probes, coherence.Probe{Began: r.Began, Ended: r.Ended})
	}
}

// changeOwnKey reads a fresh key and changes it once, as early as possible. The change follows in the same pipeline, or
// comes from another connection. The tracker probes for the invalidation as soon as the change is acknowledged.
func (t *tracker) changeOwnKey() {
	cache := t.cache
	if cache == nil {
		return
	}
	key := fmt.Sprintf("%s:own:%d", driver.Pick(t.Rand, cacheGroups), int64(t.Now()))
	query, change, inPipeline := driver.Read("GET", key), cacheStrings.addTo(t.Client, key), t.Rand.IntN(2) == 0
	tracked, caching := t.drawCaching()
	commands := append(caching, query)
	if inPipeline {
		commands = append(commands, change)
	}
	results := t.Exchange(commands...)[len(caching):]
	t.keep(cache, cacheStep{parts: []driver.Command{query}, tracked: tracked}, results[0])
	w, r := driver.Pipelined, results[len(results)-1]
	if !inPipeline {
		w = t.writer.DrawWay()
		r = t.writer.Send(w, change)[0]
	}
	if r.OK() {
		t.history.Changes = append(t.history.Changes, changeBy(w, change, r))
		noteProbe(cache, t.Exchange(driver.Read("PING"))[0])
	}
}

// keep records the tracked reads of a step.
func (t *tracker) keep(cache *coherence.Cache, step cacheStep, r driver.Result) {
	values := []reply.Value{r.Value}
	if step.isArray {
		values = r.Items
	}
	for i, part := range step.parts {
		entry := coherence.Read{Key: driver.FirstKey(part), Began: r.Began, Ended: r.Ended}
		if !step.tracked || !part.ReadOnly || (len(cache.Prefixes) > 0 && !cache.HasPrefixOf(entry.Key)) {
			continue
		}
		if r.OK() && len(values) == len(step.parts) {
			entry.Query, entry.Reply = part.String(), driver.Show(values[i])
			t.queries[entry.Query] = part
		}
		cache.Reads = append(cache.Reads, entry)
	}
}

// settle waits for the outstanding invalidations, and then confirms that the connections are still open.
func (t *tracker) settle() {
	const poll = 200 * time.Millisecond
	receiver := t.receiver()
	for deadline := t.Now() + driver.RecoveryTime; t.cache != nil && t.history.Awaits(t.cache) && t.Now() < deadline; {
		receiver.Listen(poll, t.handle)
	}
	if t.cache != nil && receiver.Converse(t.handle, driver.Read("PING")) && t.Exchange(driver.Read("ECHO", "open"))[0].OK() && t.cache != nil {
		t.cache.Settled = true
	}
}
