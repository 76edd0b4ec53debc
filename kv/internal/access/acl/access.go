package acl

import "github.com/understudy-kv/understudy/kv/redis"

// An Access is the permissions that a command needs for a key, or that a key pattern grants. The zero value
// stands for commands that reveal only a key's existence, type or size. Any matching pattern permits those.
type Access uint8

// The kinds of access. A command needs Read only if it returns or copies data from the key.
const (
	Read Access = 1 << iota
	Write
	ReadWrite = Read | Write
)

// Needed returns the permissions for one kind of access. An access that a row does not state needs all of them.
func Needed(a redis.Access) (need Access) {
	if a == 0 {
		return ReadWrite
	}
	if a&redis.Reads != 0 {
		need |= Read
	}
	if a.Change() != 0 {
		need |= Write
	}
	return need
}

// channelsOf returns the channels that a command publishes or subscribes to, and whether they are patterns. Anyone may
// unsubscribe from anything.
func channelsOf(c *redis.Command, args [][]byte) (channels [][]byte, patterns bool) {
	switch c.Name {
	case "publish", "spublish":
		return args[1:2], false
	case "subscribe", "ssubscribe":
		return args[1:], false
	case "psubscribe":
		return args[1:], true
	}
	return nil, false
}
