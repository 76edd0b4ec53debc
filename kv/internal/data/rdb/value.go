package rdb

import (
	"errors"
	"math"
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/raft/field"
)

// A decoder reads values into item.
type decoder struct {
	input
	version   int
	checkOnly bool
	item      Item
	templates map[uint64]template // the templates of a file, by ID

	chunk     [1][]byte
	name      []byte // the name of the element whose value is being read
	numbers   [2]digits
	elements  int // the elements of the current collection so far
	list      collection.Loader
	unordered collection.Collector
}

const emptyCollection = "empty collection" // old releases of Redis could write one, and newer ones skip it

// skip turns the item into a skipped one.
func (d *decoder) skip(what string) {
	d.item.Kind, d.item.What, d.item.Value = Skipped, what, Value{}
}

func (d *decoder) lose(what string) {
	if !slices.Contains(d.item.Lost, what) {
		d.item.Lost = append(d.item.Lost, what)
	}
}

func (d *decoder) setString(s []byte) {
	d.chunk[0] = s
	d.item.Value.Chunks, d.item.Longest = d.chunk[:], len(s)
}

// checkType fails for an unknown type. Values have no length prefix, so such a value cannot even be skipped.
func (d *decoder) checkType(typ byte) {
	switch {
	case typ == typeModulePreGA:
		fail("the module format of the release candidates of Redis 4.0 is not supported")
	case typ > d.lastType() && isAfter(d.version, NewestVersion):
		fail("the type or opcode %d of RDB version %d is not supported; the newest version that is fully supported is %d, "+
			"which Redis 8.10 writes", typ, d.version, NewestVersion)
	case typ == 8 || typ > d.lastType():
		fail("unknown type or opcode %d", typ)
	}
}

func (d *decoder) lastType() byte {
	switch {
	case d.version == valkeyVersion:
		return typeValkeyHashExpiry
	case d.version < TemplateVersion:
		return typeArray
	}
	return typeHashTemplateArrayRef
}

func (d *decoder) value(typ byte) {
	d.checkType(typ)
	switch typ {
	case typeString:
		d.setString(d.string())
	case typeList, typeListZiplist, typeListQuicklist, typeListQuicklist2:
		d.collect(collection.ListType, typ, (*decoder).listElements)
	case typeSet, typeSetIntset, typeSetListpack:
		d.collect(collection.SetType, typ, (*decoder).setMembers)
	case typeSortedSetText, typeSortedSet, typeSortedSetZiplist, typeSortedSetListpack:
		d.collect(collection.SortedSetType, typ, (*decoder).sortedSetMembers)
	case typeStream, typeStream2, typeStream3, typeStream4, typeStream5:
		d.stream(typ)
	case typeModule:
		name := moduleName(d.length())
		d.skipModuleData()
		d.skip("module type " + name)
	case typeArray:
		d.skipArray()
	case typeHashTemplateListpack, typeHashTemplateListpackRef, typeHashTemplateArray, typeHashTemplateArrayRef:
		d.collect(collection.HashType, typ, (*decoder).templateFields)
	default:
		d.collect(collection.HashType, typ, (*decoder).hashFields)
	}
	switch it := &d.item; {
	case it.Type == collection.None && it.Longest > maxValueBytes:
		d.skip("string above 512 MiB")
	case it.Type != collection.None && it.Longest > maxElementBytes:
		d.skip("collection with an element above 64 MiB")
	}
}

// collect builds a collection from the elements that read adds.
func (d *decoder) collect(t collection.Type, typ byte, read func(d *decoder, typ byte)) {
	d.item.Type, d.elements = t, 0
	d.list.Begin(collection.ListType)
	d.unordered.Begin(t, d.meter.Passed)
	read(d, typ)
	switch {
	case d.elements == 0:
		d.skip(emptyCollection)
	case t != collection.ListType && !d.unordered.Distinct():
		fail("an element occurs twice in a %v", t)
	case d.checkOnly:
	case t == collection.ListType:
		d.item.Value.Collection = d.list.End()
	default:
		d.item.Value.Collection = d.unordered.End()
	}
}

// count accounts for an element before it is stored.
func (d *decoder) count(name, value []byte) {
	d.meter.element(d.item.Type, len(name)+len(value))
	d.item.Longest = max(d.item.Longest, len(name), len(value))
	d.elements++
}

// readName reads a string that stays valid while the value after it is read.
func (d *decoder) readName() []byte {
	d.name = field.AppendLong(d.name[:0], d.string(), d.meter.Copied)
	return d.name
}

// each calls visit with the first item of each element. The item is valid while the others are read.
func (d *decoder) each(s sequence, visit func(first []byte)) {
	for it, ok := s.next(); ok; it, ok = s.next() {
		visit(it.bytes(&d.numbers[0]))
	}
}

// packed reads a string in the packed format of a type.
func (d *decoder) packed(typ byte) sequence {
	switch typ {
	case typeHashZipmap:
		return openZipmap(d.string())
	case typeSetIntset:
		return openIntset(d.string())
	case typeListZiplist, typeListQuicklist, typeSortedSetZiplist, typeHashZiplist:
		return openZiplist(d.string())
	}
	return openListpack(d.string())
}

func (d *decoder) listElements(typ byte) {
	const plainNode, packedNode = 1, 2
	add := func(element []byte) {
		d.count(element, nil)
		if !d.checkOnly {
			d.list.Add(element, nil)
		}
	}
	if typ == typeListZiplist {
		d.each(d.packed(typ), add)
		return
	}
	for nodes := d.length(); nodes > 0; nodes-- {
		container := uint64(packedNode)
		switch typ {
		case typeList:
			container = plainNode
		case typeListQuicklist2:
			container = d.length()
		}
		switch container {
		case plainNode:
			element := d.string()
			if len(element) == 0 && typ != typeList {
				fail("a node of a list is empty")
			}
			add(element)
		case packedNode:
			d.meter.element(collection.None, 0) // the node may be empty
			d.each(d.packed(typ), add)
		default:
			fail("a node of a list has the unknown format %d", container)
		}
	}
}

func (d *decoder) setMembers(typ byte) {
	add := func(member []byte) {
		d.count(member, nil)
		d.unordered.AddMember(member)
	}
	if typ != typeSet {
		d.each(d.packed(typ), add)
		return
	}
	for n := d.length(); n > 0; n-- {
		add(d.string())
	}
}

func (d *decoder) sortedSetMembers(typ byte) {
	add := func(member []byte, score float64) {
		if math.IsNaN(score) {
			fail("a score is not a number")
		}
		d.count(member, nil)
		d.unordered.AddScored(member, score)
	}
	if typ == typeSortedSetZiplist || typ == typeSortedSetListpack {
		s := d.packed(typ)
		d.each(s, func(member []byte) {
			if it := mustNext(s); it.isInteger {
				add(member, float64(it.number))
			} else {
				add(member, parseScore(it.text))
			}
		})
		return
	}
	for n := d.length(); n > 0; n-- {
		member := d.readName()
		if typ == typeSortedSet {
			add(member, math.Float64frombits(uint64(d.fixed())))
		} else {
			add(member, d.textScore())
		}
	}
}

func (d *decoder) textScore() float64 {
	switch size := d.byte(); size {
	case 253:
		return math.NaN()
	case 254:
		return math.Inf(1)
	case 255:
		return math.Inf(-1)
	default:
		return parseScore(d.take(int(size)))
	}
}

// parseScore returns NaN if text is not a number.
func parseScore(text []byte) float64 {
	if len(text) > math.MaxUint8 {
		return math.NaN()
	}
	score, err := strconv.ParseFloat(string(text), 64)
	if errors.Is(err, strconv.ErrSyntax) {
		return math.NaN()
	}
	return score
}

func (d *decoder) hashFields(typ byte) {
	var earliest uint64
	if typ == typeHashExpiry || typ == typeHashListpackExpiry {
		earliest = uint64(d.fixed())
	}
	if typ != typeHash && typ != typeHashExpiry && typ != typeHashExpiryPreGA {
		d.packedFields(d.packed(typ), typ == typeHashListpackExpiry || typ == typeHashListpackExpPre)
		return
	}
	for n := d.length(); n > 0; n-- {
		var at uint64
		if typ == typeValkeyHashExpiry && d.version == valkeyVersion {
			name := d.readName()
			d.addField(name, d.string())
			d.expireField(uint64(min(deadline(d.fixed()), maxFieldDeadline)))
			continue
		}
		if typ != typeHash {
			at = d.length()
		}
		if typ == typeHashExpiry && at != 0 {
			at = max(min(at, 1<<62)+min(earliest, 1<<62)-1, 1)
		}
		name := d.readName()
		d.addField(name, d.string())
		d.expireField(at)
	}
}

func (d *decoder) packedFields(s sequence, withDeadlines bool) {
	d.each(s, func(name []byte) {
		d.addField(name, mustNext(s).bytes(&d.numbers[1]))
		if withDeadlines {
			d.expireField(uint64(nextInteger(s)))
		}
	})
}

func (d *decoder) addField(name, value []byte) {
	d.count(name, value)
	d.unordered.AddField(name, value)
}

// expireField gives the field that was added last a deadline, unless that is zero.
func (d *decoder) expireField(at uint64) {
	if at > maxStoredDeadline {
		fail("the deadline of a hash field is out of range")
	}
	if at != 0 {
		nameBytes := d.unordered.ExpireLast(int64(min(at, maxFieldDeadline)))
		// The hash will hold the name twice more: to find the deadline, and in the order of deadlines.
		d.meter.element(collection.HashType, nameBytes)
		d.meter.element(collection.HashType, nameBytes)
	}
}
