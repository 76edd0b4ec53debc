package rdb

import (
	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/raft/field"
)

// Since version 15, hashes with the same field names can share them in a template. A file lists its templates before
// the keys, which refer to them by ID. A payload has no such list, so its hash carries the names before the values.

// A template is the field names of a hash, in the order of its values.
type template [][]byte

// defineTemplate reads a template of a file.
func (d *decoder) defineTemplate() {
	id := d.length()
	if d.templates[id] != nil {
		fail("the hash template %d occurs twice", id)
	}
	names := d.countedNames()
	if len(names) == 0 {
		fail("the hash template %d has no fields", id)
	}
	if d.templates == nil {
		d.templates = map[uint64]template{}
	}
	d.templates[id] = names
}

func (d *decoder) findTemplate(id uint64) template {
	names := d.templates[id]
	if names == nil {
		fail("the hash template %d is not defined", id)
	}
	return names
}

// inlineTemplate reads the names that a hash carries itself.
func (d *decoder) inlineTemplate() (names template) {
	const packed, counted = 0, 1
	switch format := d.length(); format {
	case packed:
		d.each(openListpack(d.string()), func(name []byte) { names = d.appendName(names, name) })
	case counted:
		names = d.countedNames()
	default:
		fail("the field names of a hash have the unknown format %d", format)
	}
	return names
}

func (d *decoder) countedNames() (names template) {
	for n := d.length(); n > 0; n-- {
		names = d.appendName(names, d.string())
	}
	return names
}

// appendName appends a copy of a name.
func (d *decoder) appendName(names template, name []byte) template {
	d.meter.element(collection.HashType, len(name))
	return field.Push(names, field.AppendLong(nil, name, d.meter.Copied), d.meter.Passed)
}

func (d *decoder) templateFields(typ byte) {
	var names template
	switch typ {
	case typeHashTemplateListpack, typeHashTemplateArray:
		names = d.inlineTemplate()
	case typeHashTemplateArrayRef:
		names = d.findTemplate(d.length())
	}
	if typ == typeHashTemplateArray || typ == typeHashTemplateArrayRef {
		for _, name := range names {
			d.addField(name, d.string())
		}
		return
	}

	values := openListpack(d.string())
	id := nextInteger(values) // also present if the hash carries its names
	if typ == typeHashTemplateListpackRef {
		names = d.findTemplate(uint64(id))
	}
	for _, name := range names {
		d.addField(name, mustNext(values).bytes(&d.numbers[1]))
	}
	if _, more := values.next(); more {
		fail("a hash has more values than its template has fields")
	}
}
