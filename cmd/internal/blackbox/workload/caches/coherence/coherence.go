// Package coherence checks a history of client-side caches against the guarantees of docs/use/caching.md.
//
// A later invalidation would hide a lost invalidation, so the clients change each key only a few times. An entry that
// missed its last invalidation then stays in the cache until the end, when it differs from the store.
package coherence

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The checks of this package.
const (
	// Invalidated requires that a client whose cached value is outdated receives an invalidation after the reply with that value,
	// unless its connection is closed.
	Invalidated = "caches-invalidated"
	// Prompt requires that, without faults, an invalidation is queued before its write is acknowledged.
	Prompt = "invalidations-prompt"
	// Requested requires that invalidations name only keys that the client tracks, and each key at most once per read.
	Requested = "invalidations-requested"
)

// A Read is the part of a tracked command that reads one key.
type Read struct {
	Key          string
	Began, Ended time.Duration
	// Query is a command that repeats the read, and Reply is its result. Both are empty if the read failed.
	Query, Reply string
}

// An Invalidation is a push as the client received it.
type Invalidation struct {
	At   time.Duration
	Keys []string // nil stands for all keys
}

// A Probe is any answered command on the connection that receives the invalidations.
type Probe struct{ Began, Ended time.Duration }

// A Cache lasts from CLIENT TRACKING ON until tracking or a connection ends. Its lists are in chronological order.
type Cache struct {
	Name    string
	Started time.Duration // when tracking was confirmed
	// Prefixes is not empty in BCAST mode.
	Prefixes []string
	// Redirected is set if invalidations arrive on another connection, where they may overtake replies.
	Redirected    bool
	Reads         []Read
	Invalidations []Invalidation
	Probes        []Probe
	// Settled is set if the connections stayed open after the final reads, for as long as an invalidation may take.
	Settled bool
}

// A Change is a write or an expiry that certainly modified a key between two times.
type Change struct {
	Key          string
	Cause        string
	Began, Ended time.Duration
	// IsUncertain is set for an expiry that may not happen before the run ends.
	IsUncertain bool
}

// A History is what the caches and the writers saw. No two of its times are equal, except that the commands of a
// pipeline begin together.
type History struct {
	Caches  []*Cache
	Changes []Change
	// Final maps the query of each remaining entry to the reply that it got after the last tracked read.
	Final map[string]string
	Calm  driver.Calm
	*exempt.Tally
}

// Check returns the violations in a history.
func Check(h *History) (violations []check.Violation) {
	fail := func(rule string, at time.Duration, format string, args ...any) {
		violations = append(violations, check.Violation{Check: rule, At: at, Text: fmt.Sprintf(format, args...)})
	}
	for _, c := range h.Caches {
		if c.Settled {
			for _, r := range h.stale(c) {
				fail(Invalidated, r.Ended, "%s still caches %s from %s, which it sent at %v, but the store has %s",
					c.Name, r.Reply, r.Query, r.Began, h.Final[r.Query])
			}
			for _, change := range h.unreported(c) {
				fail(Invalidated, change.Ended, "%s received no invalidation of %q, which %s changed between %v and %v",
					c.Name, change.Key, change.Cause, change.Began, change.Ended)
			}
		}
		h.checkPromptness(c, fail)
		c.checkRequested(fail)
	}
	return violations
}

type failFunc func(rule string, at time.Duration, format string, args ...any)

// evictedAt returns when the result of a read was invalidated, or zero if it never was.
func (c *Cache) evictedAt(r Read) time.Duration {
	if c.Redirected {
		return c.invalidatedAt(r.Key, r.Began)
	}
	return c.invalidatedAt(r.Key, r.Ended)
}

// invalidatedAt returns the time of the first invalidation of a key after a given time, or zero.
func (c *Cache) invalidatedAt(key string, since time.Duration) time.Duration {
	for _, i := range c.Invalidations {
		if i.At > since && (i.Keys == nil || slices.Contains(i.Keys, key)) {
			return i.At
		}
	}
	return 0
}

// Entries returns the reads whose results are still in the cache.
func (c *Cache) Entries() []Read {
	return slices.DeleteFunc(slices.Clone(c.Reads), func(r Read) bool { return r.Query == "" || c.evictedAt(r) != 0 })
}

// Awaits reports whether a cache is still missing an invalidation.
func (h *History) Awaits(c *Cache) bool { return len(h.stale(c))+len(h.unreported(c)) > 0 }

// unreported returns the changes that a cache in BCAST mode was not notified of, whether or not it has read their keys.
func (h *History) unreported(c *Cache) []Change {
	return slices.DeleteFunc(slices.Clone(h.Changes), func(change Change) bool {
		isOwed := c.HasPrefixOf(change.Key) && c.Started < change.Began
		return !isOwed || c.invalidatedAt(change.Key, change.Began) != 0 || h.Excuses(exempt.BroadcastExpiry, change.IsUncertain)
	})
}

// stale returns the entries of a cache that differ from the final replies.
func (h *History) stale(c *Cache) []Read {
	return slices.DeleteFunc(c.Entries(), func(r Read) bool {
		final, known := h.Final[r.Query]
		return !known || final == r.Reply
	})
}

func (h *History) checkPromptness(c *Cache, fail failFunc) {
	for _, change := range h.Changes {
		i := slices.IndexFunc(c.Probes, func(p Probe) bool { return p.Began > change.Ended })
		if i < 0 {
			continue
		}
		probe := c.Probes[i]
		for _, r := range c.Reads {
			precedesChange := r.Ended < change.Began || (r.Began == change.Began && r.Ended < change.Ended)
			if r.Key != change.Key || r.Query == "" || !precedesChange {
				continue
			}
			at := c.evictedAt(r)
			isLate := at == 0 || at > probe.Ended
			if isLate && !h.Excuses(exempt.NearFaults, !h.Calm.Covers(r.Began, probe.Ended)) {
				fail(Prompt, probe.Ended, "%s had no invalidation of %q when a command that it sent at %v was answered, "+
					"although it had read the key by %v, and %s changed it between %v and %v",
					c.Name, r.Key, probe.Began, r.Ended, change.Cause, change.Began, change.Ended)
				break
			}
		}
	}
}

func (c *Cache) checkRequested(fail failFunc) {
	tracked, reads := map[string]int{}, c.Reads
	for _, i := range c.Invalidations {
		for len(reads) > 0 && reads[0].Began < i.At {
			tracked[reads[0].Key]++
			reads = reads[1:]
		}
		for _, key := range i.Keys {
			tracked[key]--
			if len(c.Prefixes) > 0 && !c.HasPrefixOf(key) {
				fail(Requested, i.At, "%s received an invalidation of %q, but has the prefixes %q", c.Name, key, c.Prefixes)
			}
			if len(c.Prefixes) == 0 && tracked[key] < 0 {
				fail(Requested, i.At, "%s received more invalidations of %q than it had sent tracked reads", c.Name, key)
			}
		}
	}
}

// HasPrefixOf reports whether a cache in BCAST mode tracks a key.
func (c *Cache) HasPrefixOf(key string) bool {
	return slices.ContainsFunc(c.Prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}
