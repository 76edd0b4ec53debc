package resp

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
)

// A client may cache the reply to a tracked read until it receives an invalidation. Three rules make that safe:
//
//  1. The keys are registered with the hub before the read is submitted, so no later change goes unreported.
//  2. The read is linearizable, so it reflects every change before the registration. It is never a direct read, and
//     at a replica port it goes to the leader.
//  3. The request has its number before the registration, so no invalidation overtakes the reply (see pushQueue).
//
// Scripts replace the first rule: see push_tracking_scripts.go.

func trackingCommands() []*command {
	const flags = loading | stale | redis.NoScript
	var noKeys redis.KeySpec
	return inGroup("connection",
		define("client|caching YES | NO", 3, flags|nomulti, noKeys, clientCaching,
			"Decides whether the keys of the next command or transaction are tracked."),
		define("client|getredir", 2, flags, noKeys, func(r *request) { r.out.Integer(r.conn.tracking.mode.Load().redirectID()) },
			"Returns the ID of the connection that receives this connection's invalidations."),
		define("client|tracking ON | OFF [REDIRECT id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
			-3, flags|nomulti|barrier, noKeys, clientTracking,
			"Turns invalidations for client-side caching on or off."),
		define("client|trackinginfo", 2, flags, noKeys, clientTrackingInfo,
			"Describes the connection's tracking mode."),
	)
}

// tracking is a connection's state for client-side caching. Only mode may be used by other goroutines.
type tracking struct {
	mode         atomic.Pointer[trackingMode] // nil while tracking is off
	caching      bool                         // CLIENT CACHING applies to the next command or transaction
	unregistered []string                     // keys of the tracked reads in the pipeline
	unmarked     []*scriptMark                // the marks of the tracked scripts in the pipeline
}

// A trackingMode holds the options of CLIENT TRACKING ON. They never change.
type trackingMode struct {
	broadcast, optIn, optOut bool
	noLoop                   bool
	prefixes                 []string
	redirect                 int64       // the ID of target, or zero without REDIRECT
	target                   *conn       // receives the invalidations
	broken                   atomic.Bool // target was found closed
}

// maxPrefixes limits the prefixes of one connection, all of which are compared with each other.
const maxPrefixes = 1024

// redirectID returns -1 if tracking is off.
func (m *trackingMode) redirectID() int64 {
	if m == nil {
		return -1
	}
	return m.redirect
}

// keptBytes returns the memory of the prefixes, which is zero if tracking is off.
func (m *trackingMode) keptBytes() int {
	if m == nil {
		return 0
	}
	return namesBytes(m.prefixes)
}

func (c *conn) setTrackingMode(mode *trackingMode) {
	if old := c.tracking.mode.Swap(mode); old == nil && mode != nil {
		c.server.trackers.Add(1)
	} else if old != nil && mode == nil {
		c.server.trackers.Add(-1)
	}
}

// writerID identifies the connection among all connections of all nodes and their restarts.
func (c *conn) writerID() uint64 {
	return xxhash.Sum64(fmt.Appendf(nil, "%d %d %d", c.server.config.Self, c.created.UnixNano(), c.id)) | 1
}

// markOwnWrites lets the hub recognize the changes that a connection with NOLOOP makes.
func (c *conn) markOwnWrites(ops []store.Op) {
	if mode := c.tracking.mode.Load(); mode != nil && mode.noLoop {
		writer := c.writerID()
		for i := range ops {
			ops[i].Writer = writer
		}
	}
}

// tracksReads reports whether the client may cache the reply to the current command.
func (c *conn) tracksReads() bool {
	mode := c.tracking.mode.Load()
	return mode != nil && c.tracking.caching == mode.optIn
}

// trackCommand records the keys of a tracked read, and ends the effect of CLIENT CACHING.
func (c *conn) trackCommand(r *request, mode *trackingMode) {
	inTransaction := c.tx != nil
	switch {
	case mode.broadcast || !c.tracksReads():
	case inTransaction && c.tx.failure != "":
	case r.spec.Is(script) && inTransaction:
		c.trackScript(c.tx.commands[len(c.tx.commands)-1].request)
	case r.spec.Is(script):
		c.trackScript(r)
	case !r.spec.Is(redis.ReadOnly) || !r.keyed:
	case r.blocked != nil:
		c.invalidateAfterReply(r)
	case inTransaction:
		c.tx.tracked = appendKeys(c.tx.tracked, r)
	case len(r.calls) > 0:
		c.tracking.unregistered = appendKeys(c.tracking.unregistered, r)
	}
	if c.tx == nil && !strings.HasPrefix(r.spec.Name, "client|") {
		c.tracking.caching = false
	}
}

// invalidateAfterReply keeps a client from caching the reply to a blocking read. Its keys cannot be tracked, because pushes
// overtake a blocked command.
func (c *conn) invalidateAfterReply(r *request) {
	keys, render := keyBytes(appendKeys(nil, r)), r.render
	r.render = func(w *reply.Writer, r *request) {
		render(w, r)
		c.invalidate(keys)
	}
}

func appendKeys(keys []string, r *request) []string {
	for key := range r.spec.Keys.In(r.args) {
		keys = append(keys, string(key))
	}
	return keys
}

// trackTransaction records the keys of the tracked reads that EXEC is about to submit.
func (c *conn) trackTransaction(r *request, t *transaction) {
	c.queue.pushes.numberRequest(r)
	c.tracking.unregistered = append(c.tracking.unregistered, t.tracked...)
	c.tracking.unmarked = append(c.tracking.unmarked, t.marks...)
}

// registerTrackedKeys is called before calls are submitted. If the keys cannot be registered, the reads run anyway, and
// an invalidation follows their replies.
func (c *conn) registerTrackedKeys() {
	c.takeMark()
	keys := c.tracking.unregistered
	if len(keys) == 0 {
		return
	}
	c.tracking.unregistered = nil
	if c.awaitHub(func(done func(error)) { c.hub.Track(keys, done) }) != nil {
		c.invalidate(keyBytes(keys))
	}
}

func keyBytes(keys []string) [][]byte {
	names := make([][]byte, len(keys))
	for i, key := range keys {
		names[i] = []byte(key)
	}
	return names
}

// invalidate reports changed keys, or all keys if there is no list. Any goroutine may call it.
func (c *conn) invalidate(keys [][]byte) {
	mode := c.tracking.mode.Load()
	if mode == nil {
		return
	}
	if mode.broadcast && keys != nil {
		if keys = c.visibleKeys(keys); len(keys) == 0 {
			return
		}
	}
	if mode.target.push(push{kind: invalidationPush, keys: keys}) || mode.target == c {
		return
	}
	mode.broken.Store(true)
	w := reply.Writer{RESP3: true}
	beginPush(&w, "tracking-redir-broken", 1)
	w.Integer(mode.redirect)
	c.push(push{kind: brokenRedirectPush, encoded: w.Buf})
}

// visibleKeys returns the keys whose names the connection's user may learn.
func (c *conn) visibleKeys(keys [][]byte) [][]byte {
	u := c.server.users.current.Load().successor(c.access.shared.Load())
	if u != nil && u.unrestricted {
		return keys
	}
	return slices.DeleteFunc(slices.Clone(keys), func(key []byte) bool { return u == nil || !u.Rules.AllowsKey(key) })
}

// encodeInvalidation writes a push in RESP3, and a published message in RESP2.
func encodeInvalidation(w *reply.Writer, keys [][]byte) {
	if w.RESP3 {
		beginPush(w, "invalidate", 1)
	} else {
		beginPush(w, "message", 2)
		w.Text("__redis__:invalidate")
	}
	if keys == nil {
		w.Null()
	} else {
		renderList(w, keys)
	}
}

// CLIENT TRACKING ON|OFF [REDIRECT id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]
func clientTracking(r *request) {
	c := r.conn
	mode := &trackingMode{target: c}
	switch problem := mode.parse(c.server, r.args[3:]); {
	case problem != "":
		r.fail(problem)
	case redis.EqualFold(r.args[2], "on"):
		if problem = c.startTracking(r, mode); problem != "" {
			r.refuse(problem)
		} else {
			r.out.OK()
		}
	case redis.EqualFold(r.args[2], "off"):
		c.stopTracking()
		r.out.OK()
	default:
		r.fail(redis.SyntaxError)
	}
}

func (m *trackingMode) parse(s *Server, options [][]byte) (problem string) {
	for ; len(options) > 0; options = options[1:] {
		switch option := options[0]; {
		case redis.EqualFold(option, "bcast"):
			m.broadcast = true
		case redis.EqualFold(option, "optin"):
			m.optIn = true
		case redis.EqualFold(option, "optout"):
			m.optOut = true
		case redis.EqualFold(option, "noloop"):
			m.noLoop = true
		case redis.EqualFold(option, "prefix") && len(options) > 1:
			options = options[1:]
			if problem = checkLengths("prefix", options[:1], redis.MaxChannelBytes); problem != "" {
				return problem
			}
			m.prefixes = append(m.prefixes, string(options[0]))
		case redis.EqualFold(option, "redirect") && len(options) > 1:
			options = options[1:]
			if problem = m.redirectTo(s, options[0]); problem != "" {
				return problem
			}
		default:
			return redis.SyntaxError
		}
	}
	return ""
}

func (m *trackingMode) redirectTo(s *Server, arg []byte) (problem string) {
	id, isNumber := redis.ParseInt(arg)
	switch {
	case m.redirect != 0:
		return "ERR A client can only redirect to a single other client"
	case !isNumber:
		return redis.NotAnInteger
	}
	found := s.findClients(func(c *conn) bool { return c.id == uint64(id) && c.port != sentinelPort })
	if len(found) == 0 {
		return "ERR The client ID you want redirect to does not exist"
	}
	m.redirect, m.target = id, found[0]
	return ""
}

// check returns the error if m contradicts itself or the connection's current mode, which may be nil.
func (m *trackingMode) check(old *trackingMode) (problem string) {
	const turnOff = " before disabling tracking for this client, and then re-enabling it with a different mode."
	var existing []string
	switchesOption := false
	if old != nil {
		existing = old.prefixes
		switchesOption = (m.optIn && old.optOut) || (m.optOut && old.optIn)
	}
	switch {
	case !m.broadcast && len(m.prefixes) > 0:
		return "ERR PREFIX option requires BCAST mode to be enabled"
	case old != nil && old.broadcast != m.broadcast:
		return "ERR You can't switch BCAST mode on/off" + turnOff
	case m.broadcast && (m.optIn || m.optOut):
		return "ERR OPTIN and OPTOUT are not compatible with BCAST"
	case m.optIn && m.optOut:
		return "ERR You can't specify both OPTIN mode and OPTOUT mode"
	case switchesOption:
		return "ERR You can't switch OPTIN/OPTOUT mode" + turnOff
	case len(existing)+len(m.prefixes) > maxPrefixes:
		return "ERR a connection can track at most 1024 prefixes"
	}
	for i, prefix := range m.prefixes {
		for j, other := range slices.Concat(existing, m.prefixes[i+1:]) {
			if strings.HasPrefix(prefix, other) || strings.HasPrefix(other, prefix) {
				which := "another provided"
				if j < len(existing) {
					which = "an existing"
				}
				return "ERR Prefix '" + truncate([]byte(prefix)) + "' overlaps with " + which + " prefix '" + truncate([]byte(other)) +
					"'. Prefixes for a single client must not overlap."
			}
		}
	}
	return ""
}

func (c *conn) startTracking(r *request, mode *trackingMode) (problem string) {
	old := c.tracking.mode.Load()
	if problem = mode.check(old); problem != "" {
		return problem
	}
	if problem = c.openHub("client tracking"); problem != "" {
		return problem
	}
	if mode.noLoop {
		if !c.awaitLevel(store.StandaloneLevel) {
			return fmt.Sprintf("ERR NOLOOP needs feature level %d: %s", store.StandaloneLevel, level.Remedy)
		}
		c.hub.IgnoreWriter(c.writerID())
	}
	added := mode.prefixes
	if mode.broadcast && len(added) == 0 {
		added = []string{""}
	}
	if old != nil {
		mode.prefixes = old.prefixes
	} else {
		mode.prefixes = nil
	}
	mode.prefixes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(mode.prefixes, added))))
	if !c.account.keep(mode.keptBytes() - old.keptBytes()) {
		return noMemory
	}
	c.queue.pushes.numberRequest(r)
	c.setTrackingMode(mode)
	c.tracking.caching = false
	if !mode.broadcast {
		return ""
	}
	if err := c.awaitHub(func(done func(error)) { c.hub.Broadcast(added, done) }); err != nil {
		c.account.forget(mode.keptBytes() - old.keptBytes())
		c.setTrackingMode(old)
		return c.hubProblem(err)
	}
	return ""
}

// stopTracking returns when the hub has delivered the last invalidation.
func (c *conn) stopTracking() {
	if c.tracking.mode.Load() != nil {
		_ = c.awaitHub(c.hub.Untrack) // if the hub fails, it delivers nothing more
		c.account.forget(c.tracking.mode.Load().keptBytes())
		c.setTrackingMode(nil)
		c.tracking.caching, c.tracking.unregistered = false, nil
	}
}

// CLIENT CACHING YES|NO
func clientCaching(r *request) {
	mode, yes := r.conn.tracking.mode.Load(), redis.EqualFold(r.args[2], "yes")
	switch {
	case mode == nil:
		r.fail("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	case !yes && !redis.EqualFold(r.args[2], "no"):
		r.fail(redis.SyntaxError)
	case yes && !mode.optIn:
		r.fail("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case !yes && !mode.optOut:
		r.fail("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	default:
		r.conn.tracking.caching = true
		r.out.OK()
	}
}

// CLIENT TRACKINGINFO
func clientTrackingInfo(r *request) {
	mode, caching, w := r.conn.tracking.mode.Load(), r.conn.tracking.caching, &r.out
	flags, prefixes := []string{"off"}, []string(nil)
	if mode != nil {
		flags, prefixes = []string{"on"}, mode.prefixes
		for _, flag := range []struct {
			name string
			set  bool
		}{
			{"bcast", mode.broadcast}, {"optin", mode.optIn}, {"caching-yes", mode.optIn && caching},
			{"optout", mode.optOut}, {"caching-no", mode.optOut && caching}, {"noloop", mode.noLoop},
			{"broken_redirect", mode.broken.Load()},
		} {
			if flag.set {
				flags = append(flags, flag.name)
			}
		}
	}
	w.Map(3)
	w.Text("flags")
	w.Set(len(flags))
	for _, flag := range flags {
		w.Text(flag)
	}
	w.Text("redirect")
	w.Integer(mode.redirectID())
	w.Text("prefixes")
	writeTexts(w, prefixes...)
}
