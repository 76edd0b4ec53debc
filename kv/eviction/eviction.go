// Package eviction defines the cluster's setting of eviction: one of Redis's policies, and the keys that it may remove.
package eviction

import (
	"fmt"
	"strings"

	"github.com/understudy-kv/understudy/kv/scope"
)

// A Policy says which keys are evicted first. Its numbers are part of the formats of logs and snapshots.
type Policy uint8

// The policies. The volatile ones evict only keys that have a TTL.
const (
	None Policy = iota
	VolatileLRU
	VolatileLFU
	VolatileRandom
	VolatileTTL
	VolatileLRM
	AllKeysLRU
	AllKeysLFU
	AllKeysRandom
	AllKeysLRM
)

// An Order is the criterion by which a policy ranks keys.
type Order uint8

// The orders. Each names the keys that are evicted first.
const (
	Random Order = iota
	LeastRecentlyUsed
	LeastFrequentlyUsed
	LeastRecentlyModified
	EarliestExpiry
)

var policies = [...]struct {
	name  string
	order Order
}{
	None:           {name: "noeviction"},
	VolatileLRU:    {"volatile-lru", LeastRecentlyUsed},
	VolatileLFU:    {"volatile-lfu", LeastFrequentlyUsed},
	VolatileRandom: {"volatile-random", Random},
	VolatileTTL:    {"volatile-ttl", EarliestExpiry},
	VolatileLRM:    {"volatile-lrm", LeastRecentlyModified},
	AllKeysLRU:     {"allkeys-lru", LeastRecentlyUsed},
	AllKeysLFU:     {"allkeys-lfu", LeastFrequentlyUsed},
	AllKeysRandom:  {"allkeys-random", Random},
	AllKeysLRM:     {"allkeys-lrm", LeastRecentlyModified},
}

// ParsePolicy returns the policy that has a name, in any case.
func ParsePolicy(name string) (p Policy, ok bool) {
	for p := range policies {
		if strings.ToLower(name) == policies[p].name {
			return Policy(p), true
		}
	}
	return None, false
}

// PolicyNames lists the names of all policies with commas, in Redis's order.
func PolicyNames() string {
	var names []string
	for _, p := range policies[None+1:] {
		names = append(names, p.name)
	}
	return strings.Join(append(names, None.String()), ", ")
}

// String returns Redis's name of the policy.
func (p Policy) String() string { return policies[p].name }

// Order returns how the policy ranks keys.
func (p Policy) Order() Order { return policies[p].order }

// IsVolatile reports whether the policy evicts only keys that have a TTL.
func (p Policy) IsVolatile() bool { return p != None && p < AllKeysLRU }

// The limits of a scope.
const (
	MaxDatabases   = scope.MaxDatabases
	MaxPrefixes    = scope.MaxPrefixes
	MaxPrefixBytes = scope.MaxPrefixBytes
	// MaxEncodedBytes is the length of the longest encoded setting.
	MaxEncodedBytes = scope.MaxEncodedBytes
)

// A Setting is a policy with the fields of a [scope.Scope]. The zero value evicts nothing.
type Setting struct {
	Policy Policy
	// Databases has a bit for each database. Zero stands for all databases.
	Databases uint16
	// Prefixes is empty if any key is in the scope. It is shared and never modified.
	Prefixes []string
}

// NewSetting returns the setting with a policy and a scope.
func NewSetting(p Policy, keys scope.Scope) Setting { return Setting{p, keys.Databases, keys.Prefixes} }

// Keys returns the scope of the setting.
func (s *Setting) Keys() scope.Scope {
	return scope.Scope{Databases: s.Databases, Prefixes: s.Prefixes}
}

// HasScope reports whether the setting confines eviction to some databases or prefixes.
func (s *Setting) HasScope() bool { return !s.Keys().IsAll() }

// CoversDatabase reports whether any key of a database may be evicted.
func (s *Setting) CoversDatabase(db uint8) bool {
	return s.Policy != None && s.Keys().HoldsDatabase(db)
}

// Covers reports whether a key may be evicted.
func (s *Setting) Covers(db uint8, key string, hasTTL bool) bool {
	return s.Policy != None && (hasTTL || !s.Policy.IsVolatile()) && s.Keys().Holds(db, key)
}

// DatabaseList returns the numbers of the databases in the scope, or nil if all are.
func (s *Setting) DatabaseList() []int { return s.Keys().DatabaseList() }

// Scope describes the keys in the scope, as in `keys with the prefix "cache:" in database 1`. It escapes the prefixes.
func (s *Setting) Scope() string { return s.Keys().String() }

// Parts select fields of a [Setting].
type Parts = scope.Parts

// The parts.
const (
	PolicyPart    = scope.ValuePart
	DatabasesPart = scope.DatabasesPart
	PrefixesPart  = scope.PrefixesPart
	AllParts      = scope.AllParts
)

// With returns s with some parts of another setting.
func (s Setting) With(other Setting, parts Parts) Setting {
	if parts&PolicyPart != 0 {
		s.Policy = other.Policy
	}
	return NewSetting(s.Policy, s.Keys().With(other.Keys(), parts))
}

// Validate returns an error if the setting exceeds a limit.
func (s *Setting) Validate() error {
	if int(s.Policy) >= len(policies) {
		return fmt.Errorf("unknown eviction policy %d", uint8(s.Policy))
	}
	return s.Keys().Validate()
}

// AppendTo appends the encoding of s, as docs/internals/wire.md specifies it, to b. The zero value takes no bytes.
func (s *Setting) AppendTo(b []byte) []byte { return scope.AppendSetting(b, uint8(s.Policy), s.Keys()) }

// Decode is the inverse of [Setting.AppendTo]. It returns the zero value and an error unless the setting is valid.
func Decode(b []byte) (Setting, error) {
	policy, keys, err := scope.DecodeSetting(b, "eviction setting", uint8(len(policies)-1))
	return NewSetting(Policy(policy), keys), err
}
