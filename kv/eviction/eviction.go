// Package eviction defines the cluster's setting of eviction: one of Redis's policies, and the keys that it may remove.
package eviction

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/raft/field"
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
	MaxDatabases   = 16
	MaxPrefixes    = 64
	MaxPrefixBytes = 256
	// MaxEncodedBytes is the length of the longest encoded setting.
	MaxEncodedBytes = 8 + MaxPrefixes*(3+MaxPrefixBytes)
)

// A Setting is a policy with its scope. A key is in the scope if it is in one of the databases and has one of the
// prefixes. The zero value evicts nothing.
type Setting struct {
	Policy Policy
	// Databases has a bit for each database. Zero stands for all databases.
	Databases uint16
	// Prefixes is empty if any key is in the scope. It is shared and never modified.
	Prefixes []string
}

// HasScope reports whether the setting confines eviction to some databases or prefixes.
func (s *Setting) HasScope() bool { return s.Databases != 0 || len(s.Prefixes) > 0 }

// CoversDatabase reports whether any key of a database may be evicted.
func (s *Setting) CoversDatabase(db uint8) bool {
	return s.Policy != None && (s.Databases == 0 || s.Databases&(1<<db) != 0)
}

// Covers reports whether a key may be evicted.
func (s *Setting) Covers(db uint8, key string, hasTTL bool) bool {
	if !s.CoversDatabase(db) || (s.Policy.IsVolatile() && !hasTTL) {
		return false
	}
	for _, prefix := range s.Prefixes {
		if strings.HasPrefix(key, prefix) {
			return true
		}
	}
	return len(s.Prefixes) == 0
}

// DatabaseList returns the numbers of the databases in the scope, or nil if all are.
func (s *Setting) DatabaseList() (list []int) {
	for db := range MaxDatabases {
		if s.Databases&(1<<db) != 0 {
			list = append(list, db)
		}
	}
	return list
}

// Scope describes the keys in the scope, as in `keys with the prefix "cache:" in database 1`. It escapes the prefixes.
func (s *Setting) Scope() string {
	var prefixes, databases []string
	for _, prefix := range s.Prefixes {
		prefixes = append(prefixes, strconv.Quote(prefix))
	}
	for _, db := range s.DatabaseList() {
		databases = append(databases, strconv.Itoa(db))
	}
	keys, where := "all keys", "all databases"
	if len(prefixes) > 0 {
		keys = "keys with the prefix " + strings.Join(prefixes, " or ")
	}
	if len(databases) > 0 {
		where = "database " + strings.Join(databases, " or ")
	}
	return keys + " in " + where
}

// Parts select fields of a [Setting]. Their bits are part of the format of logs.
type Parts uint8

// The parts.
const (
	PolicyPart Parts = 1 << iota
	DatabasesPart
	PrefixesPart

	AllParts = PrefixesPart<<1 - 1
)

// With returns s with some parts of another setting.
func (s Setting) With(other Setting, parts Parts) Setting {
	if parts&PolicyPart != 0 {
		s.Policy = other.Policy
	}
	if parts&DatabasesPart != 0 {
		s.Databases = other.Databases
	}
	if parts&PrefixesPart != 0 {
		s.Prefixes = other.Prefixes
	}
	return s
}

// Validate returns an error if the setting exceeds a limit.
func (s *Setting) Validate() error {
	switch {
	case int(s.Policy) >= len(policies):
		return fmt.Errorf("unknown eviction policy %d", uint8(s.Policy))
	case len(s.Prefixes) > MaxPrefixes:
		return fmt.Errorf("%d prefixes exceed the limit of %d", len(s.Prefixes), MaxPrefixes)
	case slices.Contains(s.Prefixes, ""):
		return errors.New("an empty prefix would match every key")
	}
	for _, prefix := range s.Prefixes {
		if len(prefix) > MaxPrefixBytes {
			return fmt.Errorf("a prefix of %d bytes exceeds the limit of %d", len(prefix), MaxPrefixBytes)
		}
	}
	return nil
}

// AppendTo appends the encoding of s, as docs/internals/wire.md specifies it, to b. The zero value takes no bytes.
func (s *Setting) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(s.Policy))
	b = field.AppendNumber(b, 2, uint64(s.Databases))
	for _, prefix := range s.Prefixes {
		b = field.AppendElement(b, 3, []byte(prefix))
	}
	return b
}

// Decode is the inverse of [Setting.AppendTo]. It returns the zero value and an error unless the setting is valid.
func Decode(b []byte) (Setting, error) {
	var s Setting
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			s.Policy = Policy(r.Byte())
		case 2:
			s.Databases = uint16(r.Int(1<<MaxDatabases - 1))
		case 3:
			r.Check(len(s.Prefixes) < MaxPrefixes)
			s.Prefixes = append(s.Prefixes, r.Text(MaxPrefixBytes))
		}
	}
	r.Check(s.Validate() == nil)
	if err := r.Err("eviction setting"); err != nil {
		return Setting{}, err
	}
	return s, nil
}
