// Package scope confines a cluster-wide setting, such as eviction, to the keys of some databases and prefixes.
package scope

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/raft/field"
)

// The limits of a scope.
const (
	MaxDatabases   = 16
	MaxPrefixes    = 64
	MaxPrefixBytes = 256
	// MaxEncodedBytes is the length of the longest encoded setting, which consists of one short number and a scope.
	MaxEncodedBytes = 8 + MaxPrefixes*(3+MaxPrefixBytes)
)

// A Scope holds the keys that are in one of its databases and have one of its prefixes. The zero value holds all keys.
type Scope struct {
	// Databases has a bit for each database. Zero stands for all databases.
	Databases uint16
	// Prefixes is empty if keys of any name are in the scope. It is shared and never modified.
	Prefixes []string
}

// IsAll reports whether the scope names neither databases nor prefixes.
func (s Scope) IsAll() bool { return s.Databases == 0 && len(s.Prefixes) == 0 }

// HoldsDatabase reports whether any key of a database may be in the scope.
func (s Scope) HoldsDatabase(db uint8) bool { return s.Databases == 0 || s.Databases&(1<<db) != 0 }

// Holds reports whether a key is in the scope.
func (s Scope) Holds(db uint8, key string) bool {
	if !s.HoldsDatabase(db) {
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
func (s Scope) DatabaseList() (list []int) {
	for db := range MaxDatabases {
		if s.Databases&(1<<db) != 0 {
			list = append(list, db)
		}
	}
	return list
}

// String describes the keys, as in `keys with the prefix "cache:" in database 1`. It escapes the prefixes.
func (s Scope) String() string {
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

// Parts select what a change replaces in a setting that has a scope. Their bits are part of the format of logs.
type Parts uint8

// The parts. ValuePart is the setting without its scope.
const (
	ValuePart Parts = 1 << iota
	DatabasesPart
	PrefixesPart

	AllParts = PrefixesPart<<1 - 1
)

// With returns s with some parts of another scope.
func (s Scope) With(other Scope, parts Parts) Scope {
	if parts&DatabasesPart != 0 {
		s.Databases = other.Databases
	}
	if parts&PrefixesPart != 0 {
		s.Prefixes = other.Prefixes
	}
	return s
}

// Validate returns an error if the scope exceeds a limit.
func (s Scope) Validate() error {
	switch {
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

// AppendSetting appends the encoding of a setting, as docs/internals/wire.md specifies it, to b. Zero values take no bytes.
func AppendSetting(b []byte, value uint8, s Scope) []byte {
	b = field.AppendNumber(b, 1, uint64(value))
	b = field.AppendNumber(b, 2, uint64(s.Databases))
	for _, prefix := range s.Prefixes {
		b = field.AppendElement(b, 3, []byte(prefix))
	}
	return b
}

// DecodeSetting is the inverse of [AppendSetting]. Unless the scope is valid and the value is at most highest, it returns zero
// values and an error with the given name.
func DecodeSetting(b []byte, name string, highest uint8) (value uint8, s Scope, err error) {
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			value = r.Byte()
		case 2:
			s.Databases = uint16(r.Int(1<<MaxDatabases - 1))
		case 3:
			r.Check(len(s.Prefixes) < MaxPrefixes)
			s.Prefixes = append(s.Prefixes, r.Text(MaxPrefixBytes))
		}
	}
	r.Check(value <= highest && s.Validate() == nil)
	if err := r.Err(name); err != nil {
		return 0, Scope{}, err
	}
	return value, s, nil
}
