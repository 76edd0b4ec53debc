package rdb

import "github.com/understudy-kv/understudy/kv/collection"

// This file reads past the data that a store cannot hold.

// moduleName returns the name in the ID of a module's type: nine characters of six bits, before ten bits of version.
func moduleName(id uint64) string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	var name [9]byte
	for i := range name {
		name[i] = alphabet[id>>(58-6*i)&63]
	}
	return string(name[:])
}

// skipModuleData skips what a module has saved, which is a series of tagged numbers and strings.
func (d *decoder) skipModuleData() {
	const end, signed, unsigned, float, double, text = 0, 1, 2, 3, 4, 5
	for {
		d.meter.element(collection.None, 0)
		switch tag := d.length(); tag {
		case end:
			return
		case signed, unsigned:
			d.length()
		case float:
			d.take(4)
		case double:
			d.take(8)
		case text:
			d.string()
		default:
			fail("module data has the unknown tag %d", tag)
		}
	}
}

// keyMetadata skips what modules have attached to the next key.
func (d *decoder) keyMetadata() {
	for classes := d.length(); classes > 0; classes-- {
		d.take(4) // the name and version of the class
		d.skipModuleData()
		d.lose("metadata that a module attached to the key")
	}
}

// skipArray skips a value of the array type of Redis 8.8.
func (d *decoder) skipArray() {
	const text, integer, double, shortText = 0, 1, 2, 3
	count := d.length()
	if hasCursor := d.length(); hasCursor > 1 {
		fail("an array has the unknown flag %d", hasCursor)
	} else if hasCursor == 1 {
		d.length()
	}
	for ; count > 0; count-- {
		d.meter.element(collection.None, 0)
		d.length() // the index
		switch tag := d.length(); tag {
		case text, shortText:
			d.string()
		case integer, double:
			d.take(8)
		default:
			fail("an element of an array has the unknown tag %d", tag)
		}
	}
	d.skip("array")
}

// skipProducers skips what a stream remembers to detect the repeated entries of idempotent producers.
func (d *decoder) skipProducers() {
	d.skipLengths(2) // the duration and the number of remembered entries
	for producers := d.length(); producers > 0; producers-- {
		d.meter.element(collection.None, 0)
		d.string()
		for entries := d.length(); entries > 0; entries-- {
			d.meter.element(collection.None, 0)
			d.string()
			d.id()
			d.lose("idempotency records of a stream (XADD IDMP)")
		}
	}
	d.skipLengths(2) // statistics
}
