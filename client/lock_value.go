package client

import (
	"crypto/rand"
	"fmt"
	"strings"
)

// A lock's key holds lockPrefix and a random owner ID. If the lock carries a value, a colon and that value follow.
const (
	lockPrefix        = "lock:"
	ownerIDAlphabet   = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567" // of [rand.Text]
	minOwnerIDLength  = 26
	maxLockValueBytes = 4 << 10 // each renewal reads the value
)

// LockValue stores a value of at most 4 KiB with a lock, such as the holder's address. Others can read the lock's key,
// and get the value from [ParseLock]. The value does not identify the owner, so several contenders may use the same value.
func LockValue(value string) Option {
	o := Option{name: "LockValue", value: value}
	if len(value) > maxLockValueBytes {
		o.err = fmt.Errorf("the lock's value has %d bytes; the limit is %d", len(value), maxLockValueBytes)
	}
	return o
}

// ParseLock takes the string that is stored at a lock's key, and returns the holder's [LockValue]. The value is empty
// if the holder has given none. If the string is not a lock, isLock is false.
func ParseLock(stored string) (value string, isLock bool) {
	rest, hasPrefix := strings.CutPrefix(stored, lockPrefix)
	id, value, _ := strings.Cut(rest, ":")
	if !hasPrefix || len(id) < minOwnerIDLength || strings.Trim(id, ownerIDAlphabet) != "" {
		return "", false
	}
	return value, true
}

// newLockOwner returns the string that one acquisition stores at a lock's key.
func newLockOwner(value string) []byte {
	owner := lockPrefix + rand.Text()
	if value != "" {
		owner += ":" + value
	}
	return []byte(owner)
}
