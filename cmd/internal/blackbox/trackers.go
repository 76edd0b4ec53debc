package blackbox

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/coherence"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A tracker is a client of the caches workload that keeps a cache.
type tracker struct {
	*client
	history *coherence.History
	offers  chan cachePair
	queries map[string]command // by their text
	// target, unless nil, is the RESP2 connection to which the invalidations are redirected.
	target *client
	// writer changes the tracker's own keys, at any node.
	writer *client
	// passive makes the client only listen in BCAST mode, so that its cache lasts as long as its connection.
	passive bool

	cache *coherence.Cache // nil while tracking is off
	mode  string           // the option of CLIENT TRACKING, or empty
}

func (s *caches) spawnTracker(w *workload, passive bool) {
	t := &tracker{history: &s.history, offers: make(chan cachePair, 1), queries: map[string]command{}, passive: passive}
	t.writer = w.newClient(options{setup: selectCacheDatabase})
	s.trackers = append(s.trackers, t)
	s.reading++
	o := options{replicaPort: w.rand.IntN(2) == 0, protocol: 3, steady: true, setup: selectCacheDatabase, onClose: t.forget}
	o.onPush = func(v reply.Value) { t.handle(v) }
	if w.rand.IntN(3) == 0 {
		o.protocol = 0
		t.target = w.newClient(options{protocol: 2, steady: true, onClose: t.forget, address: func() string { return t.connectedTo }})
	}
	w.spawn(o, func(c *client) {
		t.client = c
		defer t.closeAll()
		defer t.writer.disconnect()
		for pair, ok := t.awaitOffer(); ok; pair, ok = t.awaitOffer() {
			t.consider(pair)
		}
		s.reading--
		c.wait(func() { <-s.finished })
		t.settle()
	})
}

func (t *tracker) awaitOffer() (pair cachePair, ok bool) {
	t.wait(func() {
		select {
		case pair, ok = <-t.offers:
		case <-t.stopped:
		}
	})
	return pair, ok
}

// forget empties the cache, as a library does when one of its connections ends.
func (t *tracker) forget() { t.cache = nil }

// receiver returns the client at which the invalidations arrive.
func (t *tracker) receiver() *client { return cmp.Or(t.target, t.client) }

func (t *tracker) closeAll() {
	t.disconnect()
	if t.target != nil {
		t.target.disconnect()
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
	switch words := texts(v); {
	case len(words) == 2 && words[0] == "invalidate" && t.target == nil:
		keys = v.Items[1]
	case len(words) == 3 && words[0] == "message" && words[1] == "__redis__:invalidate":
		keys = v.Items[2]
	case len(words) == 2 && words[0] == "tracking-redir-broken" && t.target != nil:
		t.forget()
		return false
	case v.Kind == '>':
		t.failf(RepliesWellFormed, "%s received the push message %s", t.name, show(v))
		return false
	default:
		return true
	}
	if t.cache == nil {
		if t.target == nil {
			t.failf(coherence.Requested, "%s received %s while tracking was off", t.name, show(v))
		}
		return false
	}
	invalidation := coherence.Invalidation{At: t.now()}
	if !keys.Null {
		invalidation.Keys = texts(keys)
	}
	t.cache.Invalidations = append(t.cache.Invalidations, invalidation)
	return false
}

// start turns tracking on in a random mode. It reports whether that succeeded.
func (t *tracker) start() bool {
	if t.target != nil {
		t.closeAll()
	}
	// The target connects second. If the node restarts in between, its ID therefore cannot name a stranger.
	if !t.connect() {
		return false
	}
	t.mode = pick(t.rand, []string{"", "", "OPTIN", "OPTOUT", "BCAST"})
	if t.passive {
		t.mode = "BCAST"
	}
	cache := &coherence.Cache{Name: fmt.Sprintf("%s at %s in mode %q", t.name, t.connectedTo, t.mode), Redirected: t.target != nil}
	on, redirect := read("CLIENT", "TRACKING", "ON"), int64(0)
	if t.target != nil {
		results := t.target.pipeline(read("CLIENT", "ID"), read("SUBSCRIBE", "__redis__:invalidate"))
		if !results[1].ok() {
			return false
		}
		redirect = number(results[0].Value)
		on = read(on.words, "REDIRECT", redirect)
	}
	commands := []command{on}
	if t.mode != "" {
		commands[0] = read(on.words, t.mode)
	}
	if t.mode == "BCAST" {
		cache.Prefixes = pick(t.rand, [][]string{cacheGroups[:1], cacheGroups, cacheGroups, {"caches:"}, {""}})
		commands = nil
		for _, prefix := range cache.Prefixes { // a further command adds its prefix
			commands = append(commands, read(on.words, "BCAST", "PREFIX", prefix))
		}
	}
	tracking := len(commands)
	for i := 0; i < tracking && t.target != nil; i++ {
		commands[i] = commands[i].mayFail()
	}
	if t.rand.IntN(12) == 0 {
		commands = append(commands, read("CONFIG", "SET", "tracking-table-max-keys", pick(t.rand, []int{0, 1, 20})))
	}
	t.cache, t.history.Caches = cache, append(t.history.Caches, cache)
	results := t.exchange(append(commands, read("CLIENT", "GETREDIR"))...)
	for i, r := range results[:tracking] {
		if t.target != nil && r.outcome == Rejected && !t.hasLostTarget(r) {
			t.failf(ErrorsDocumented, "%s returned %s, but the command is valid", commands[i], show(r.Value))
		}
	}
	if slices.ContainsFunc(results, func(r result) bool { return !r.ok() }) {
		t.closeAll()
	} else if got := number(results[len(commands)].Value); got != redirect {
		t.failf(RepliesAsDocumented, "CLIENT GETREDIR returned %d instead of %d", got, redirect)
	}
	cache.Started = t.now()
	return t.cache != nil
}

// hasLostTarget reports whether a redirect was rejected because the node has closed the target's connection. It does that
// to a subscriber while it cannot reach a leader (docs/pubsub.md).
func (t *tracker) hasLostTarget(rejected result) bool {
	if !strings.Contains(string(rejected.Text), "redirect to does not exist") {
		return false
	}
	t.target.listen(t.patience(0), func(reply.Value) bool { return false })
	return t.target.conn == nil
}

// consider reacts to an offer.
func (t *tracker) consider(pair cachePair) {
	if t.cache == nil && t.start() && !t.passive {
		// The first read in each partition makes the node follow that partition's changes.
		for range 3 {
			t.changeOwnKey()
		}
	}
	if t.cache == nil || t.rand.IntN(4) == 0 {
		return
	}
	t.sleep(drawRaceDelay(t.client))
	if t.target != nil || t.passive {
		t.receiver().listen(10*time.Microsecond, t.handle)
	}
	switch n := t.rand.IntN(150); {
	case t.cache == nil || t.passive:
	case n == 0:
		t.closeAll()
	case n == 1:
		t.exchange(read("CLIENT", "TRACKING", "OFF"))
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
	invalid := []command{
		read(on, "PREFIX", "caches:"), read(on, "OPTIN", "OPTOUT"), read(on, "BCAST", "OPTIN"),
		read(on, "REDIRECT", 1<<30), read(on, "REDIRECT", "me"), read(on, "BCAST", "PREFIX", "caches:", "PREFIX", "caches:a"),
		read(on, "LATER"), read("CLIENT", "TRACKING", "LATER"), read("CLIENT", "CACHING", "LATER"),
	}
	switch t.mode {
	case "OPTIN":
		invalid = append(invalid, read(on, "OPTOUT"), read("CLIENT", "CACHING", "NO"))
	case "BCAST":
		invalid = append(invalid, read(on), read(on, "BCAST", "PREFIX", t.cache.Prefixes[0]+"x"))
	default:
		invalid = append(invalid, read(on, "BCAST"), read("CLIENT", "CACHING", "YES"))
	}
	one, info := pick(t.rand, invalid).mayFail(), read("CLIENT", "TRACKINGINFO")
	results := t.exchange(info, one, info)
	before, after := show(results[0].Value), show(results[2].Value)
	if results[0].ok() && results[2].ok() && (results[1].ok() || before != after) && !mentions(results[2].Value, "broken_redirect") {
		t.failf(RepliesAsDocumented, "the invalid command %s returned %s, and changed the tracking from %s to %s",
			one, show(results[1].Value), before, after)
	}
}

// A cacheStep is a command whose reply has the results of its parts.
type cacheStep struct {
	command
	parts   []command
	isArray bool // the reply has one element for each part
	tracked bool
}

func (t *tracker) drawStep(pair cachePair) cacheStep {
	query := func(key string) command {
		words := pick(t.rand, pair.queries)
		if t.rand.IntN(8) == 0 {
			words = []string{"EXISTS"}
		}
		return read(words[0], key, words[1:])
	}
	key := pick(t.rand, pair.keys[:])
	switch n := t.rand.IntN(12); {
	case n == 0:
		return cacheStep{command: pair.addTo(t.client, key)}
	case n == 1: // a transaction with a command without keys takes another path
		return cacheStep{command: read("ECHO", "keyless")}
	case n < 4 && pair.cacheType == cacheStrings:
		return cacheStep{command: read("MGET", pair.keys[:]), parts: []command{read("GET", pair.keys[0]), read("GET", pair.keys[1])}, isArray: true}
	case n < 7:
		parts := []command{query(pair.keys[0]), query(pair.keys[1])}[:1+t.rand.IntN(2)]
		if t.rand.IntN(4) == 0 {
			parts = slices.Insert(parts, t.rand.IntN(2), pair.addTo(t.client, key))
		}
		return cacheStep{command: asScript(pair.keys[:t.rand.IntN(3)], parts...), parts: parts, isArray: true}
	}
	one := query(key)
	return cacheStep{command: one, parts: []command{one}}
}

// drawCaching decides whether the next command or transaction is tracked, and returns the commands that request that.
func (t *tracker) drawCaching() (tracked bool, commands []command) {
	tracked = t.rand.IntN(4) > 0
	switch {
	case t.mode == "OPTIN" && tracked:
		return true, []command{read("CLIENT", "CACHING", "YES")}
	case t.mode == "OPTOUT" && !tracked:
		return false, []command{read("CLIENT", "CACHING", "NO")}
	}
	return t.mode != "OPTIN", nil
}

// readPair sends a pipeline or a transaction, and caches the results.
func (t *tracker) readPair(pair cachePair) {
	cache, inTransaction := t.cache, t.rand.IntN(3) == 0
	var steps []cacheStep
	var commands []command
	for range 1 + t.rand.IntN(3) {
		step := t.drawStep(pair)
		if !inTransaction {
			var caching []command
			step.tracked, caching = t.drawCaching()
			for _, one := range caching {
				steps, commands = append(steps, cacheStep{command: one}), append(commands, one)
			}
		}
		steps, commands = append(steps, step), append(commands, step.command)
	}
	var results []result
	if inTransaction {
		tracked, caching := t.drawCaching()
		for i := range steps {
			steps[i].tracked = tracked
		}
		if caching != nil && !t.exchange(caching...)[0].ok() {
			return
		}
		results = t.transact(commands...)
	} else {
		results = t.exchange(commands...)
	}
	for i, step := range steps {
		t.keep(cache, step, results[i])
	}
	noteProbe(cache, results[0])
}

func noteProbe(cache *coherence.Cache, r result) {
	if r.ok() && !cache.Redirected {
		cache.Probes = append(cache.Probes, coherence.Probe{Began: r.began, Ended: r.ended})
	}
}

// changeOwnKey reads a fresh key and changes it once, as early as possible. The change follows in the same pipeline, or
// comes from another connection. The tracker looks for the invalidation as soon as it is acknowledged.
func (t *tracker) changeOwnKey() {
	cache := t.cache
	if cache == nil {
		return
	}
	key := fmt.Sprintf("%s:own:%d", pick(t.rand, cacheGroups), int64(t.now()))
	query, change, inPipeline := read("GET", key), cacheStrings.addTo(t.client, key), t.rand.IntN(2) == 0
	tracked, caching := t.drawCaching()
	commands := append(caching, query)
	if inPipeline {
		commands = append(commands, change)
	}
	results := t.exchange(commands...)[len(caching):]
	t.keep(cache, cacheStep{parts: []command{query}, tracked: tracked}, results[0])
	w, r := pipelined, results[len(results)-1]
	if !inPipeline {
		w = t.writer.drawWay()
		r = t.writer.send(w, change)[0]
	}
	if r.ok() {
		t.history.Changes = append(t.history.Changes, changeBy(w, change, r))
		noteProbe(cache, t.exchange(read("PING"))[0])
	}
}

// keep records the tracked reads of a step.
func (t *tracker) keep(cache *coherence.Cache, step cacheStep, r result) {
	values := []reply.Value{r.Value}
	if step.isArray {
		values = r.Items
	}
	for i, part := range step.parts {
		entry := coherence.Read{Key: firstKey(part), Began: r.began, Ended: r.ended}
		if !step.tracked || !part.readOnly || (len(cache.Prefixes) > 0 && !cache.HasPrefixOf(entry.Key)) {
			continue
		}
		if r.ok() && len(values) == len(step.parts) {
			entry.Query, entry.Reply = part.String(), show(values[i])
			t.queries[entry.Query] = part
		}
		cache.Reads = append(cache.Reads, entry)
	}
}

// settle waits for the invalidations that the cache is owed, and then makes sure that the connections are still open.
func (t *tracker) settle() {
	const poll = 200 * time.Millisecond
	receiver := t.receiver()
	for deadline := t.now() + recoveryTime; t.cache != nil && t.history.Awaits(t.cache) && t.now() < deadline; {
		receiver.listen(poll, t.handle)
	}
	if t.cache != nil && receiver.converse(t.handle, read("PING")) && t.exchange(read("ECHO", "open"))[0].ok() && t.cache != nil {
		t.cache.Settled = true
	}
}
