package redis

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/geo"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

// A geospatial index is a sorted set whose scores encode points.
var geoCommands = []*Command{
	{Name: "geoadd", Level: level.Application, Group: "geo", Arity: -5, Flags: Write | DenyOOM | Short,
		Keys: oneKey, Access: Updates, run: geoadd,
		Usage:   "key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]",
		Summary: "Sets the positions of members in a geospatial index, and counts the new members."},
	{Name: "geopos", Level: level.Application, Group: "geo", Arity: -2, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: geopos,
		Usage: "key [member ...]", Summary: "Returns the longitude and latitude of members."},
	{Name: "geohash", Level: level.Application, Group: "geo", Arity: -2, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: geohash,
		Usage: "key [member ...]", Summary: "Returns the positions of members as geohash strings."},
	{Name: "geodist", Level: level.Application, Group: "geo", Arity: -4, Flags: ReadOnly | Short,
		Keys: oneKey, Access: Reads, run: geodist,
		Usage: "key member1 member2 [M | KM | FT | MI]", Summary: "Returns the distance between two members."},
}

// The cost of work on points, in steps.
const (
	pointSteps      = 4  // to decode a score and compare it with bounds
	distanceSteps   = 96 // to compute a distance
	coordinateSteps = 32 // to write a coordinate in decimal
)

// point reads a longitude and a latitude.
func (c *call) point(longitude, latitude []byte) geo.Point {
	p := geo.Point{Longitude: c.float(longitude, NotAFloat), Latitude: c.float(latitude, NotAFloat)}
	if !p.Valid() {
		pair := strings.NewReplacer("+Inf", "inf", "Inf", "inf").Replace(fmt.Sprintf("%f,%f", p.Longitude, p.Latitude))
		c.failWith(invalidPoint, pair[:min(len(pair), maxQuotedBytes)])
	}
	return p
}

// unit parses a unit of length, and returns its size in meters.
func (c *call) unit(arg []byte) float64 {
	switch c.oneOf(arg, unsupportedUnit, "m", "km", "ft", "mi") {
	case "km":
		return 1000
	case "ft":
		return 0.3048
	case "mi":
		return 1609.34
	}
	return 1
}

// locate returns the position of a member.
func (c *call) locate(index *collection.SortedSet, member []byte) (p geo.Point, found bool) {
	c.chargeLookup(len(member))
	score, found := index.Score(member)
	return geo.FromScore(score), found
}

// replyPoint writes the coordinates with up to 17 decimals.
func (c *call) replyPoint(p geo.Point) {
	c.out.Array(2)
	for _, degrees := range []float64{p.Longitude, p.Latitude} {
		c.charge(coordinateSteps)
		c.out.fold(math.Float64bits(degrees))
		text := strings.TrimSuffix(strings.TrimRight(strconv.FormatFloat(degrees, 'f', 17, 64), "0"), ".")
		if c.out.RESP3 {
			c.out.Buf = append(c.out.Buf, ","+text+"\r\n"...)
		} else {
			c.out.Label(text)
		}
	}
}

// replyDistance writes a string with four decimals.
func (c *call) replyDistance(distance float64) {
	c.charge(coordinateSteps)
	n := int64(math.RoundToEven(distance * 10000))
	c.out.Text(fmt.Sprintf("%d.%04d", n/10000, n%10000))
}

func geoadd(c *call) {
	var nx, xx, ch bool
	o := options(c.args[2:])
	for more := true; more; {
		switch {
		case o.take("nx", 0):
			nx = true
		case o.take("xx", 0):
			xx = true
		case o.take("ch", 0):
			ch = true
		default:
			more = false
		}
	}
	c.require(len(o) > 0 && len(o)%3 == 0 && !(nx && xx), SyntaxError)
	scores := make([]float64, 0, len(o)/3)
	for triple := range slices.Chunk(o, 3) {
		scores = append(scores, c.point(triple[0], triple[1]).Score())
	}
	before := find[collection.SortedSet](c, c.args[1])
	index, changed := collection.Edit(before, c.env.Undo), 0
	for i, score := range scores {
		member := o[3*i+2]
		c.chargeLookup(len(member))
		var l collection.Lookup
		if old, found := findScore(index, member, &l); (found && !nx && old != score) || (!found && !xx) {
			c.setScore(index, &l, member, score)
			changed++
		}
	}
	if changed > 0 {
		c.update(c.args[1], index, "zadd")
	}
	if !ch {
		changed = index.Len() - before.Len()
	}
	c.out.Count(changed)
}

func geopos(c *call) {
	index := find[collection.SortedSet](c, c.args[1])
	c.out.Array(len(c.args) - 2)
	for _, member := range c.args[2:] {
		if p, found := c.locate(index, member); found {
			c.replyPoint(p)
		} else {
			c.out.NullArray()
		}
	}
}

func geohash(c *call) {
	index := find[collection.SortedSet](c, c.args[1])
	c.out.Array(len(c.args) - 2)
	for _, member := range c.args[2:] {
		if p, found := c.locate(index, member); found {
			c.out.Text(p.Geohash())
		} else {
			c.out.Null()
		}
	}
}

func geodist(c *call) {
	c.require(len(c.args) <= 5, SyntaxError)
	unit := 1.0
	if len(c.args) == 5 {
		unit = c.unit(c.args[4])
	}
	index := find[collection.SortedSet](c, c.args[1])
	from, hasFrom := c.locate(index, c.args[2])
	to, hasTo := c.locate(index, c.args[3])
	if !hasFrom || !hasTo {
		c.out.Null()
		return
	}
	c.charge(distanceSteps)
	c.replyDistance(geo.Distance(from, to) / unit)
}
