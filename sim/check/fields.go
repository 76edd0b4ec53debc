package check

import (
	"slices"
	"strconv"
)

// This file has the model of hash fields that expire, HyperLogLogs and geospatial indexes.

// sketchKey is a HyperLogLog. Clients add so few names that it counts them exactly, as a set does.
const sketchKey keyType = "hyperloglog"

func (e element) expires() bool { return e.expiry != span{} }

// withoutFields returns c after some of its fields have expired. That counts as a write.
func (c cell) withoutFields(expired func(element) bool) cell {
	if c.kind != hashKey || !slices.ContainsFunc(c.elements, expired) {
		return c
	}
	c.elements, c.version = slices.DeleteFunc(slices.Clone(c.elements), expired), 0
	if len(c.elements) == 0 {
		return cell{}
	}
	return c
}

// withoutFieldsBefore returns c without the fields that have certainly expired before a span.
func (c cell) withoutFieldsBefore(during span) cell {
	return c.withoutFields(func(e element) bool { return e.expires() && e.expiry.to < during.from })
}

// expireFieldsFrom continues the call for every combination of fields that may have expired before it. It considers the
// fields of key i, starting at field j.
func (c *call) expireFieldsFrom(i, j int, s cells, after *states) {
	for ; s[i].kind == hashKey && j < len(s[i].elements); j++ {
		field := s[i].elements[j]
		if !field.expires() {
			continue
		}
		if field.expiry.from <= c.during.to {
			c.expireFieldsFrom(i, j, s.with(i, s[i].withoutFields(func(e element) bool { return e == field })), after)
		}
		if field.expiry.to < c.during.from {
			return
		}
	}
	c.expireFrom(i+1, s, after)
}

// field returns the position of the field in the command's last argument, or -1.
func (e *evaluation) field() int { return find(e.get(e.key).elements, e.args[len(e.args)-1]) }

func (e *evaluation) setFieldExpiry(expiry span) words {
	all, i := e.elements(e.key), e.field()
	switch {
	case i < 0:
		return decimal(-2)
	case !all[i].expires() && expiry == span{}:
		return decimal(-1)
	}
	all[i].expiry = expiry
	e.store(e.key, all)
	return decimal(1)
}

func (e *evaluation) expireField() words {
	return e.setFieldExpiry(e.call.during.after(int64(integer(e.args[0]))))
}

// fieldTimeToLive accepts any reply that is consistent with the interval in which the field may expire.
func (e *evaluation) fieldTimeToLive() words {
	switch all, i := e.get(e.key).elements, e.field(); {
	case i < 0:
		return decimal(-2)
	case !all[i].expires():
		return decimal(-1)
	case len(e.told) == 1:
		if left, err := strconv.ParseInt(e.told[0], 10, 64); err == nil && left >= 0 && e.call.during.after(left).overlaps(all[i].expiry) {
			return e.told
		}
	}
	return words{"another time"}
}

func (e *evaluation) count() words { return decimal(len(e.get(e.key).elements)) }

func (e *evaluation) addToSketch() words {
	return decimal(min(integer(e.put(named(e.args...))[0]), 1))
}

// mergeSketch is PFMERGE with one source. Unlike other types, a HyperLogLog may be empty.
func (e *evaluation) mergeSketch() words {
	e.put(e.get(e.args[0]).elements)
	if !e.get(e.key).present() {
		e.set(e.key, cell{kind: sketchKey})
	}
	return words{"OK"}
}

// Clients put members on the equator, east of the prime meridian, and search around the point where those meet. So
// a geospatial index is a sorted set of longitudes.

// kilometersPerDegree is rounded. No member is close enough to the edge of a search for that to matter.
const kilometersPerDegree = 111

func (e *evaluation) addPlace() words {
	return e.put([]element{{name: e.args[2], number: integer(e.args[0])}})
}

// placesWithin returns the members of a key within the radius of the command, the nearest first.
func (e *evaluation) placesWithin(key string) []element {
	radius := integer(e.args[slices.Index(e.args, "BYRADIUS")+1])
	return slices.DeleteFunc(e.elements(key), func(place element) bool { return place.number*kilometersPerDegree > radius })
}

func (e *evaluation) searchPlaces() words { return wordsOf(setKey, e.placesWithin(e.key)) }

func (e *evaluation) storePlaces() words {
	found := e.placesWithin(e.args[0])
	e.store(e.key, found)
	return decimal(len(found))
}
