package bench

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
)

// A dataType has the commands that create, read and change a key with about 100 bytes of data.
type dataType struct {
	create, read, write func(key string) []byte
}

var dataTypes = map[string]dataType{
	"string": {
		create: func(key string) []byte { return commandOf("SET", key, randomText(100)) },
		read:   func(key string) []byte { return commandOf("GET", key) },
		write:  func(key string) []byte { return commandOf("SET", key, randomText(100)) },
	},
	"hash": {
		create: func(key string) []byte {
			return commandOf("HSET", key, "name", randomText(20), "email", randomText(20), "city", randomText(20), "token", randomText(20))
		},
		read:  func(key string) []byte { return commandOf("HGET", key, "token") },
		write: func(key string) []byte { return commandOf("HSET", key, "token", randomText(20)) },
	},
	"zset": {
		create: func(key string) []byte {
			return commandOf("ZADD", key, "1", randomText(20), "2", randomText(20), "3", randomText(20), "4", "player")
		},
		read:  func(key string) []byte { return commandOf("ZSCORE", key, "player") },
		write: func(key string) []byte { return commandOf("ZADD", key, strconv.Itoa(rand.IntN(1e6)), "player") },
	},
}

// DataTypes returns the types of keys that [Latency] can use.
func DataTypes() []string { return slices.Sorted(maps.Keys(dataTypes)) }

// scatteredKey returns a key of 18 bytes. The keys of successive numbers are far apart in the order of keys.
func scatteredKey(n int) string {
	const bits, mask, odd = 52, 1<<52 - 1, 0x9e3779b97f4a7c15
	x := uint64(n) * odd & mask
	return fmt.Sprintf("user:%013x", (x^x>>(bits/2))*odd&mask) // each step is a permutation
}

// randomText returns bytes that cannot be compressed.
func randomText(length int) string {
	b := make([]byte, 0, 128)
	for len(b) < length {
		b = binary.LittleEndian.AppendUint64(b, rand.Uint64())
	}
	return string(b[:length])
}
