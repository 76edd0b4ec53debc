// Package category defines the categories of Redis commands, such as @read and @dangerous, which access rules can name.
package category

import (
	"slices"
	"strings"
)

// A Mask is a set of categories.
type Mask uint32

// The categories, in Redis's order.
const (
	Keyspace Mask = 1 << iota
	Read
	Write
	Set
	SortedSet
	List
	Hash
	String
	Bitmap
	HyperLogLog
	Geo
	Stream
	PubSub
	Admin
	Fast
	Slow
	Blocking
	Dangerous
	Connection
	Transaction
	Scripting

	// All contains every category.
	All Mask = 1<<iota - 1
)

// names has the name of each bit.
var names = strings.Fields("keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub " +
	"admin fast slow blocking dangerous connection transaction scripting")

// Named returns the category with a lowercase name, or the empty set if there is none.
func Named(name string) Mask {
	if i := slices.Index(names, name); i >= 0 {
		return 1 << i
	}
	return 0
}

// Names returns the names of the categories, without "@".
func (m Mask) Names() (list []string) {
	for i, name := range names {
		if m&(1<<i) != 0 {
			list = append(list, name)
		}
	}
	return list
}
