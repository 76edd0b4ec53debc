package related

import (
	"bytes"
	"math/bits"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/ring"
)

// reservoirKeys is the number of keys that stand for the plain commands of a window.
const reservoirKeys = 64

// A reservoir is a uniform sample of the keys of plain commands, which are the commands that gain nothing from a rule. Unlike
// counters, it can answer for a prefix that nobody knew when the window began.
type reservoir struct {
	commands uint64
	keys     [][]byte
}

func (r *reservoir) add(key []byte) {
	i := r.commands
	r.commands++
	if i >= reservoirKeys {
		i, _ = bits.Mul64(mix.Word(mix.Word(0, i), i), r.commands)
	}
	if i >= reservoirKeys {
		return
	}
	if r.keys == nil {
		r.keys = make([][]byte, reservoirKeys)
	}
	if ring.HasTag(key) { // no rule applies to it
		key = nil
	}
	r.keys[i] = append(r.keys[i][:0], key[:min(len(key), maxKeyBytes)]...)
}

// AddPlain counts a plain command on a key.
func (s *Sampler) AddPlain(key []byte) { s.plain.add(key) }

// Plain estimates the plain commands per minute on a prefix in the last window, and returns the families of their keys.
func (s *Sampler) Plain(prefix string) (rate uint64, families Families) {
	var hits uint64
	start, keys := []byte(prefix), s.lastPlain.keys[:min(s.lastPlain.commands, reservoirKeys)]
	for _, key := range keys {
		if bytes.HasPrefix(key, start) {
			hits++
			families |= FamilyOf(key, len(prefix)).Set()
		}
	}
	if hits == 0 {
		return 0, 0
	}
	return s.perMinute(s.lastPlain.commands * hits / uint64(len(keys))), families
}
