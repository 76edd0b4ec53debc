package follow

import (
	"time"

	"github.com/understudy-kv/understudy/raft/field"
)

// A cursor says what a mirror has received. It names only stamps and keys, so it means the same at every replica. Its keys are
// encoded without the prefix, so that a forged cursor cannot lead to other keys.
type cursor struct {
	// stamp is the stamp up to which the mirror has all changes.
	stamp uint64
	// isBehind says that a page has ended among the changes of that stamp. The mirror has them only up to the key lastChanged.
	isBehind    bool
	lastChanged string
	// isLoading says that the mirror has only the keys before nextScanned.
	isLoading   bool
	nextScanned string
	// turn is when the mirror should read again, since the Unix epoch. Only [List.Pace] encodes it.
	turn time.Duration
}

const turnField = 4

func (c *cursor) encode(prefix string) []byte {
	b := field.AppendFixed64(nil, 1, c.stamp)
	if c.isBehind {
		b = field.AppendElement(b, 2, []byte(c.lastChanged[len(prefix):]))
	}
	if c.isLoading {
		b = field.AppendElement(b, 3, []byte(c.nextScanned[len(prefix):]))
	}
	return b
}

// decodeCursor reports false if b is empty or malformed.
func decodeCursor(b []byte, prefix string) (c cursor, ok bool) {
	r := field.NewReader(b)
	var lastChanged, nextScanned []byte
	for r.Next() {
		switch r.Number {
		case 1:
			c.stamp = r.Fixed64()
		case 2:
			c.isBehind, lastChanged = true, r.Bytes()
		case 3:
			c.isLoading, nextScanned = true, r.Bytes()
		case turnField:
			c.turn = time.Duration(r.Fixed64())
		}
	}
	if c.isBehind {
		c.lastChanged = prefix + string(lastChanged)
	}
	if c.isLoading {
		c.nextScanned = prefix + string(nextScanned)
	}
	return c, !r.Failed() && c.stamp != 0
}
