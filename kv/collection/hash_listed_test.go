package collection

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// A recordVersion is a hash with an order of insertion, which often crosses the limits of a listed hash.
type recordVersion struct {
	h *Hash
	m model
}

func (v *recordVersion) successor(u *Undo) modeled {
	return &recordVersion{Edit(v.h, u), slices.Clone(v.m)}
}

func (v *recordVersion) freeze() { v.h.Freeze() }

func (v *recordVersion) indexOf(field string) int {
	return slices.IndexFunc(v.m, func(p pair) bool { return p.name == field })
}

func (v *recordVersion) runCommand(t *testing.T, r *rand.Rand, padding int) {
	drawField := func() string {
		n := r.IntN(90)
		return strings.Repeat(fmt.Sprint(n), n%(1+padding/10))
	}
	switch choice := r.IntN(40); {
	case choice == 0:
		for _, p := range v.m {
			v.h.Delete([]byte(p.name))
		}
		v.m = nil
	case choice == 1:
		v.h = reload(t, v.h).(*Hash)
	case choice < 10:
		field := drawField()
		i := v.indexOf(field)
		expect(t, "Delete", v.h.Delete([]byte(field)), i >= 0)
		if i >= 0 {
			v.m = slices.Delete(v.m, i, i+1)
		}
	default:
		var pairs [][]byte
		before := len(v.m)
		for range 1 + r.IntN(8) {
			p := pair{fmt.Sprint(r.IntN(90)), strings.Repeat(fmt.Sprint(r.IntN(10)), r.IntN(1+r.IntN(padding)))}
			if r.IntN(4) == 0 {
				p.name = drawField()
			}
			pairs = append(pairs, []byte(p.name), []byte(p.value))
			if i := v.indexOf(p.name); i >= 0 {
				v.m[i] = p
			} else {
				v.m = append(v.m, p)
			}
		}
		expect(t, "PutAll", v.h.PutAll(pairs, PutOptions{InOrder: true}), len(v.m)-before)
	}
}

// mustMatch also compares the hash with one that has never been listed.
func (v *recordVersion) mustMatch(t *testing.T) {
	checkShape(t, v.h)
	expect(t, "the content is equal", slices.Equal(collect(v.h.Elements(0), -1), v.m), true)
	plain := new(Hash)
	for _, p := range v.m {
		plain.Set([]byte(p.name), []byte(p.value))
		value, found := v.h.Get([]byte(p.name))
		expect(t, "Get", found && value == p.value, true)
	}
	expect(t, "Has", v.h.Has([]byte("absent")), false)
	expect(t, "Bytes", v.h.Bytes(), plain.Bytes())
	expect(t, "EncodedBytes", EncodedBytes(v.h), EncodedBytes(plain))
	expect(t, "positions are equal", slices.Equal(collect(v.h.Backward(len(v.m)-1), -1), collect(plain.Backward(len(v.m)-1), -1)), true)
	ignore := func(_, _ string) {}
	expect(t, "the next cursor", v.h.Scan(1, 3, ignore), plain.Scan(1, 3, ignore))
	if packed, ok := Pack(v.h); ok {
		encoded, _ := AppendEncoded(nil, v.h, 0, math.MaxInt)
		expect(t, "the encoding when packed", string(packed.AppendEncoded(nil)), string(encoded))
		expect(t, "Bytes when packed", packed.Bytes(), plain.Bytes())
		expect(t, "EncodedBytes when packed", packed.EncodedBytes(), EncodedBytes(plain))
		expect(t, "equal when unpacked", slices.Equal(collect(packed.Unpack().Elements(0), -1), v.m), true)
	}
}

// reload returns c as a replica would load it from a snapshot.
func reload(t *testing.T, c Collection) Collection {
	var l Loader
	l.Begin(c.Type())
	for name, value := range c.Elements(0) {
		expect(t, "Add", l.Add([]byte(name), []byte(value)), true)
	}
	return l.End()
}

func TestASmallHashStoresNoKeys(t *testing.T) {
	h := new(Hash)
	h.PutAll([][]byte{[]byte("b"), []byte("1"), []byte("a"), []byte("2")}, PutOptions{InOrder: true})
	for _, c := range []Collection{h, reload(t, h)} {
		packed, _ := Pack(c)
		_, page := packed.Split()
		expect(t, "the length of the page", len(page), 8)
	}
}
