package store

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
)

// The kinds of items in the script section of a snapshot.
const (
	scriptTimeItem     = 0
	loadedScriptItem   = 1
	attachedScriptItem = 2
)

// A scriptItem is one text in a snapshot. Texts never change, so it needs no copy.
type scriptItem struct {
	kind    byte
	text    []byte
	written bool
}

func (item *scriptItem) appendTo(b []byte, _ int) []byte {
	if item.written {
		return b
	}
	item.written = true
	return append(binary.AppendUvarint(append(b, scriptSection, item.kind), uint64(len(item.text))), item.text...)
}

// scriptSections returns the items of the script section, with the texts in the order of eviction, and the item of the
// placement section.
func (s *Store) scriptSections() (items []section) {
	if last := s.scripts.lastTime; last != 0 {
		item := encodedSection(binary.AppendUvarint([]byte{scriptSection, scriptTimeItem}, uint64(last)))
		items = append(items, &item)
	}
	for _, text := range s.scripts.loaded.All() {
		items = append(items, &scriptItem{kind: loadedScriptItem, text: text})
	}
	for _, text := range s.scripts.attached.All() {
		items = append(items, &scriptItem{kind: attachedScriptItem, text: text})
	}
	if s.place.partitions != 0 {
		item := encodedSection(binary.AppendUvarint([]byte{placementSection}, s.place.number()))
		items = append(items, &item)
	}
	return items
}

// takeScript reads one item of the script section.
func (l *Loader) takeScript(r *stateReader) {
	st, kind := l.store.scripts, r.uvarint(attachedScriptItem)
	if kind == scriptTimeItem {
		last := r.uvarint(math.MaxInt64 - 1)
		if r.whole() {
			st.lastTime = int64(last)
		}
		return
	}
	texts, limit := &st.loaded, loadedScriptBytes
	if kind == attachedScriptItem {
		texts, limit = &st.attached, attachedScriptBytes
	}
	text := r.sized(MaxScriptBytes)
	if !r.whole() {
		return
	}
	before := texts.Len()
	texts.Add(lua.Hash(text), bytes.Clone(text), len(text))
	if texts.Len() == before || texts.Bytes() > limit {
		l.fail("script %s is a duplicate, or exceeds the limit of its cache", cut(text))
	}
}

// takePlacement reads the item of the placement section.
func (l *Loader) takePlacement(r *stateReader) {
	switch place, valid := placementOf(r.uvarint(maxPlacement), l.store.level); {
	case !r.whole():
	case !valid || l.section == placementSection:
		l.fail("its placement as partition %d of %d is invalid or repeated", place.partition, place.partitions)
	default:
		l.store.place = place
	}
}
