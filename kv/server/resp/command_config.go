package resp

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

// A setting is a parameter of Redis that tools read or set.
type setting struct {
	name, value string
	// fixed is the reason why the value cannot be changed. If it is empty, the parameter is either a tunable, or it
	// tunes a part of Redis that does not exist here. In the second case its value is stored and has no effect.
	fixed string
}

// settings holds one server's settings, which last until it exits. It is safe for concurrent use.
type settings struct {
	mu       sync.Mutex
	list     []setting          // replaced, never changed
	tunables map[string]tunable // never changed

	notifications  atomic.Uint64 // see notifySetting
	policy         atomic.Uint64 // see evictionSetting
	evictedAtReset atomic.Uint64 // the count of evicted keys at the last CONFIG RESETSTAT
}

// A tunable is a numeric setting that takes effect.
type tunable struct {
	initial, least, most int64
	apply                func(int64) // is called when the value changes
}

func (s *settings) init(c Config, tunables map[string]tunable) {
	s.list, s.tunables = defaultSettings(c), tunables
	for _, name := range slices.Sorted(maps.Keys(tunables)) {
		s.list = append(s.list, setting{name: name, value: strconv.FormatInt(tunables[name].initial, 10)})
	}
}

// checkRange returns why a tunable cannot have a value, or nothing if it can.
func (s *settings) checkRange(name, value string) (reason string) {
	t, ok := s.tunables[name]
	if n, _ := redis.ParseInt([]byte(value)); ok && (n < t.least || n > t.most) {
		return fmt.Sprintf("argument must be between %d and %d inclusive", t.least, t.most)
	}
	return ""
}

func defaultSettings(c Config) []setting {
	const (
		durable   = "every write is synced on a majority of its replicas"
		immutable = "can't set immutable config"
		untracked = "latencies are reported in the node's metrics"
	)
	return []setting{
		{"acl-pubsub-default", "resetchannels", "give each user its channels with ACL SETUSER"},
		{"aclfile", "", noACLFile},
		{"appendonly", "yes", durable},
		{"appendfsync", "always", durable},
		{"cluster-enabled", "yes", immutable},
		{"databases", strconv.Itoa(store.Databases), immutable},
		{"latency-monitor-threshold", "0", untracked},
		{"hll-sparse-max-bytes", "3000", "all replicas must choose the same encoding"},
		{"latency-tracking", "no", untracked},
		{"maxmemory", strconv.FormatInt(c.MaxMemory, 10), "start the node with --max-memory"},
		{name: evictionSetting},
		{name: notifySetting},
		{"proto-max-bulk-len", strconv.Itoa(MaxBulkBytes), immutable},
		{"save", "", noFiles},

		{name: "acllog-max-len", value: "128"}, // the only one that has an effect
		{name: "activedefrag", value: "no"},
		{name: "activerehashing", value: "yes"},
		{name: "hash-max-listpack-entries", value: "512"},
		{name: "hash-max-listpack-value", value: "64"},
		{name: "hz", value: "10"},
		{name: "lazyfree-lazy-eviction", value: "no"},
		{name: "lazyfree-lazy-expire", value: "no"},
		{name: "lazyfree-lazy-server-del", value: "no"},
		{name: "lazyfree-lazy-user-del", value: "no"},
		{name: "lazyfree-lazy-user-flush", value: "no"},
		{name: "lfu-decay-time", value: "1"},
		{name: "lfu-log-factor", value: "10"},
		{name: "list-compress-depth", value: "0"},
		{name: "list-max-listpack-size", value: "-2"},
		{name: "lua-time-limit", value: "5000"}, // it only decides when Redis begins to reply BUSY
		{name: "maxmemory-eviction-tenacity", value: "10"},
		{name: "maxmemory-samples", value: "5"},
		{name: "set-max-intset-entries", value: "512"},
		{name: "set-max-listpack-entries", value: "128"},
		{name: "set-max-listpack-value", value: "64"},
		{name: "stream-node-max-bytes", value: "4096"},
		{name: "stream-node-max-entries", value: "100"},
		{name: "zset-max-listpack-entries", value: "128"},
		{name: "zset-max-listpack-value", value: "64"},
	}
}

// names returns the name of s, and its name before Redis 7 if that differs.
func (s setting) names() []string {
	return slices.Compact([]string{s.name, strings.Replace(s.name, "listpack", "ziplist", 1)})
}

// CONFIG GET pattern [pattern ...]
func configGet(r *request) {
	var found []string
	for _, s := range r.conn.server.settings.all() {
		for _, name := range s.names() {
			if matchesAny(r.args[2:], name) {
				found = append(found, name, r.conn.valueOf(s))
			}
		}
	}
	r.out.Map(len(found) / 2)
	for _, text := range found {
		r.out.Text(text)
	}
}

// valueOf returns the value that a setting has for this connection.
func (c *conn) valueOf(s setting) string {
	switch {
	case s.name == "cluster-enabled" && c.hidesCluster():
		return "no"
	case s.name == notifySetting:
		return c.readNotifications()
	case s.name == evictionSetting:
		return c.readPolicy().String()
	}
	return s.value
}

func (s *settings) all() []setting {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.list
}

func matchesAny(patterns [][]byte, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern []byte) bool {
		return len(pattern) <= maxShownBytes && redis.Match(bytes.ToLower(pattern), name) // longer ones are costly
	})
}

// CONFIG SET parameter value [parameter value ...]
//
// It sets no parameter unless all are valid.
func configSet(r *request) {
	s := &r.conn.server.settings
	values, problem := s.parse(r.args[2:])
	if value, given := values[notifySetting]; given {
		problem = r.setNotifications(value)
	}
	if value, given := values[evictionSetting]; given && problem == "" {
		problem = r.setPolicy(value)
	}
	if problem == "" {
		s.change(values)
	}
	r.okUnless(problem)
}

// parse returns the new values by the names of their settings, or the error.
func (s *settings) parse(pairs [][]byte) (values map[string]string, problem string) {
	if len(pairs)%2 != 0 {
		return nil, redis.SyntaxError
	}
	list, values := s.all(), map[string]string{}
	for pair := range slices.Chunk(pairs, 2) {
		name, value := strings.ToLower(truncate(pair[0])), strings.ToLower(truncate(pair[1]))
		i := slices.IndexFunc(list, func(s setting) bool { return slices.Contains(s.names(), name) })
		if i < 0 {
			return nil, "ERR Unknown option or number of arguments for CONFIG SET - '" + truncate(pair[0]) + "'"
		}
		reason := cmp.Or(list[i].check(value), s.checkRange(name, value))
		if name == notifySetting {
			value = string(pair[1])
			_, reason = notify.Parse(value)
		} else if name == evictionSetting {
			reason = checkPolicy(value)
		}
		if reason != "" {
			return nil, "ERR CONFIG SET failed (possibly related to argument '" + name + "') - " + reason
		}
		values[list[i].name] = value
	}
	return values, ""
}

// change applies the result of parse to this node.
func (s *settings) change(values map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.Clone(s.list)
	for i, old := range s.list {
		value, given := values[old.name]
		if !given || value == old.value || old.name == notifySetting || old.name == evictionSetting {
			continue
		}
		s.list[i].value = value
		if t, ok := s.tunables[old.name]; ok {
			n, _ := redis.ParseInt([]byte(value))
			t.apply(n)
		}
	}
}

// check returns why s cannot have a value, or nothing if it can.
func (s setting) check(value string) (reason string) {
	_, numeric := redis.ParseInt([]byte(s.value))
	_, isNumber := redis.ParseInt([]byte(value))
	switch {
	case value == s.value:
	case s.fixed != "":
		return s.fixed
	case numeric && !isNumber:
		return "argument couldn't be parsed into an integer"
	case !numeric && value != "yes" && value != "no":
		return "argument must be 'yes' or 'no'"
	}
	return ""
}

// A counter counts since the server started, for metrics, and since CONFIG RESETSTAT, for INFO.
type counter struct {
	atomic.Uint64
	atReset atomic.Uint64
}

func (c *counter) sinceReset() uint64 {
	before := c.atReset.Load() // read first, or a concurrent reset could make it larger than the count
	return c.Load() - before
}

// CONFIG RESETSTAT
func configResetStat(r *request) {
	s := r.conn.server
	for _, c := range []*counter{&s.accepted, &s.rejected, &s.commands, &s.received, &s.sent, &s.hits, &s.misses, &s.directReads} {
		c.atReset.Store(c.Load())
	}
	for reason := range closeReasonCount {
		s.closes[reason].atReset.Store(s.closes[reason].Load())
	}
	s.stats.reset(s.expiredKeys())
	s.settings.evictedAtReset.Store(s.evictedKeys())
	r.out.OK()
}
