package removals

import (
	"encoding/binary"

	"github.com/understudy-kv/understudy/ring"
)

// A few long keys would displace all other removals. A removal therefore holds only the [ring.Position] and the slot of such a
// key, which identify it and decide its partition. The flag longKey in its database marks that form.
const longKey, slotBytes = 1 << 7, 2

// shorten returns the database and the key as a removal holds them.
func shorten(db uint8, key []byte) (uint8, []byte) {
	if len(key) <= ring.MaxBoundBytes {
		return db, key
	}
	return db | longKey, binary.LittleEndian.AppendUint16(ring.Position(key), ring.Slot(key))
}

// A Key is a removed key, as far as a move has to know it.
type Key struct{ removal removal }

// Position returns the key's [ring.Position].
func (k Key) Position() []byte {
	key := k.removal.key()
	if k.removal.db()&longKey != 0 {
		return key[:len(key)-slotBytes]
	}
	return key
}

// Locate returns the key's partition under a layout.
func (k Key) Locate(l *ring.Layout) int {
	key := k.removal.key()
	if k.removal.db()&longKey != 0 {
		return l.LocateAt(k.Position(), binary.LittleEndian.Uint16(key[len(key)-slotBytes:])%ring.Slots)
	}
	return l.Locate(key)
}
