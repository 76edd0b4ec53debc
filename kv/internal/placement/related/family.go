package related

import (
	"bytes"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
)

// A Family is a kind of key within a prefix. The next part of the name determines it, so that app:cache:1 and app:session:1
// are in different families of the prefix app:. Names are hashed, and two names may share a family.
type Family uint8

const (
	// Leaves are the keys that have no further parts, such as q:wait and q:17 within q:.
	Leaves Family = iota
	// identified are the keys whose next part looks like an ID, such as q:17:lock.
	identified
	firstNamed
	familyCount = 64

	// maxNameBytes is the length beyond which a part counts as an ID.
	maxNameBytes = 19
)

// FamilyOf returns the family of a key within its first n bytes. Only the separator at the end of that prefix ends the next
// part, because IDs often contain the other separators.
func FamilyOf(key []byte, n int) Family {
	if n > 0 && n < len(key) && !isSeparator(key[n-1]) {
		n++ // the prefix is a whole name, which its separator follows
	}
	if n == 0 || n >= len(key) {
		return Leaves
	}
	length := bytes.IndexByte(key[n:], key[n-1])
	switch {
	case length < 0:
		return Leaves
	case length > maxNameBytes || (key[n] >= '0' && key[n] <= '9'):
		return identified
	}
	return firstNamed + Family(mix.Bytes(0, key[n:n+length])%uint64(familyCount-firstNamed))
}

// IsWholeFamily reports whether a prefix consists of its first n bytes and one name, as bull:mail: does within bull:.
func IsWholeFamily(prefix []byte, n int) bool {
	return FamilyOf(prefix, n) >= firstNamed && FamilyOf(prefix[:len(prefix)-1], n) == Leaves
}

// IsStray reports whether the first n bytes of a key end within one of its parts, as user:1 does in user:12.
func IsStray(key string, n int) bool {
	return n < len(key) && !isSeparator(key[n-1]) && !isSeparator(key[n])
}

func isSeparator(c byte) bool { return strings.IndexByte(separators, c) >= 0 }

// Families is a set with one bit for each [Family].
type Families uint64

// Set returns the set that has only f.
func (f Family) Set() Families { return 1 << f }

// Has reports whether f is in the set.
func (s Families) Has(f Family) bool { return s&f.Set() != 0 }
