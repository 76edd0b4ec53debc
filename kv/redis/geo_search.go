package redis

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/geo"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/raft/field"
)

const (
	geoAreaUsage = "<FROMMEMBER member | FROMLONLAT longitude latitude> " +
		"<BYRADIUS radius <M | KM | FT | MI> | BYBOX width height <M | KM | FT | MI>>"
	geoRadiusUsage = " radius <M | KM | FT | MI>"
	geoOrderUsage  = " [ASC | DESC] [COUNT count [ANY]]"
	geoReplyUsage  = geoOrderUsage + " [WITHCOORD] [WITHDIST] [WITHHASH]"
	geoStoreUsage  = " [STORE key | STOREDIST key]"
)

var keyAndDestination = KeySpec{First: 1, Last: 1, Step: 1, Store: true}

var geoSearchCommands = []*Command{
	{Name: "geosearch", Level: level.Application, Group: "geo", Arity: -7, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: geosearch,
		Usage: "key " + geoAreaUsage + geoReplyUsage, Summary: "Lists the members in a circle or a box."},
	{Name: "geosearchstore", Level: level.Application, Group: "geo", Arity: -8, Flags: Write | DenyOOM,
		Keys: twoKeys, Access: ReplacesKey, OtherAccess: Reads, run: geosearch,
		Usage:   "destination source " + geoAreaUsage + geoOrderUsage + " [STOREDIST]",
		Summary: "Copies the members in a circle or a box to a key."},
	{Name: "georadius", Level: level.Application, Group: "geo", Arity: -6, Flags: Write | DenyOOM,
		Keys: keyAndDestination, Access: Reads, OtherAccess: ReplacesKey, run: georadius,
		Usage:   "key longitude latitude" + geoRadiusUsage + geoReplyUsage + geoStoreUsage,
		Summary: "Lists or stores the members within a distance of a point."},
	{Name: "georadius_ro", Level: level.Application, Group: "geo", Arity: -6, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: georadius,
		Usage:   "key longitude latitude" + geoRadiusUsage + geoReplyUsage,
		Summary: "Lists the members within a distance of a point."},
	{Name: "georadiusbymember", Level: level.Application, Group: "geo", Arity: -5, Flags: Write | DenyOOM,
		Keys: keyAndDestination, Access: Reads, OtherAccess: ReplacesKey, run: georadiusByMember,
		Usage:   "key member" + geoRadiusUsage + geoReplyUsage + geoStoreUsage,
		Summary: "Lists or stores the members within a distance of a member."},
	{Name: "georadiusbymember_ro", Level: level.Application, Group: "geo", Arity: -5, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: georadiusByMember,
		Usage:   "key member" + geoRadiusUsage + geoReplyUsage,
		Summary: "Lists the members within a distance of a member."},
}

// geoDestination returns the key in which GEORADIUS or GEORADIUSBYMEMBER stores its result.
func geoDestination(args [][]byte) (key []byte, ok bool) {
	const firstOption = 5 // for GEORADIUS, this argument is still the unit
	for o := options(args[firstOption:]); len(o) > 0; {
		if o.take("store", 1) || o.take("storedist", 1) {
			key, ok = o[0], true
		}
		o.next()
	}
	return key, ok
}

// A geoSearch holds the arguments of a search.
type geoSearch struct {
	index                                  *collection.SortedSet
	center                                 geo.Point
	radius, width, height                  float64 // in units
	unit                                   float64 // in meters
	fromMember, fromPoint, byRadius, byBox bool

	order int // by distance: 1 is ascending, -1 descending, and 0 unsorted
	count int // zero means no limit
	any   bool

	withDistance, withScore, withPoint bool
	store, storeDistance               bool
	destination                        []byte
}

func georadius(c *call) {
	s := geoSearch{index: find[collection.SortedSet](c, c.args[1])}
	s.center = c.point(c.args[2], c.args[3])
	s.parseRadius(c, c.args[4], c.args[5])
	s.runRadius(c, c.args[6:])
}

func georadiusByMember(c *call) {
	s := geoSearch{index: find[collection.SortedSet](c, c.args[1])}
	if s.index.Len() > 0 { // otherwise Redis does not check the radius
		s.parseMember(c, c.args[2])
		s.parseRadius(c, c.args[3], c.args[4])
	}
	s.runRadius(c, c.args[5:])
}

// runRadius parses the options of GEORADIUS or GEORADIUSBYMEMBER, and runs the search.
func (s *geoSearch) runRadius(c *call, o options) {
	for len(o) > 0 {
		switch {
		case c.command.Is(Write) && o.take("store", 1):
			s.store, s.storeDistance, s.destination = true, false, o.next()
		case c.command.Is(Write) && o.take("storedist", 1):
			s.store, s.storeDistance, s.destination = true, true, o.next()
		default:
			s.parseCommonOption(c, &o)
		}
	}
	c.require(!s.store || s.details() == 0, radiusStoreWithDetails)
	s.run(c)
}

func geosearch(c *call) {
	var s geoSearch
	o := options(c.args[1:])
	if s.store = c.command.Is(Write); s.store {
		s.destination = o.next()
	}
	s.index = find[collection.SortedSet](c, o.next())
	for len(o) > 0 {
		switch {
		case s.store && o.take("storedist", 0):
			s.storeDistance = true
		case !s.fromPoint && o.take("frommember", 1):
			s.parseMember(c, o.next())
		case !s.fromMember && o.take("fromlonlat", 2):
			s.center, s.fromPoint = c.point(o.next(), o.next()), true
		case !s.byBox && o.take("byradius", 2):
			s.parseRadius(c, o.next(), o.next())
		case !s.byRadius && o.take("bybox", 3):
			s.width, s.height = c.float(o.next(), badWidth), c.float(o.next(), badHeight)
			c.require(s.width >= 0 && s.height >= 0, negativeBox)
			s.unit, s.byBox = c.unit(o.next()), true
		default:
			s.parseCommonOption(c, &o)
		}
	}
	c.require(!s.store || s.details() == 0, searchStoreWithDetails)
	if !s.fromMember && !s.fromPoint {
		c.failWith(noSearchCenter, string(c.args[0]))
	}
	if !s.byRadius && !s.byBox {
		c.failWith(noSearchShape, string(c.args[0]))
	}
	s.run(c)
}

func (s *geoSearch) parseMember(c *call, member []byte) {
	center, found := c.locate(s.index, member)
	c.require(found || s.index.Len() == 0, unknownCenter)
	s.center, s.fromMember = center, true
}

func (s *geoSearch) parseRadius(c *call, radius, unit []byte) {
	s.radius = c.float(radius, badRadius)
	c.require(s.radius >= 0, negativeRadius)
	s.unit, s.byRadius = c.unit(unit), true
}

func (s *geoSearch) parseCommonOption(c *call, o *options) {
	switch {
	case o.take("withdist", 0):
		s.withDistance = true
	case o.take("withhash", 0):
		s.withScore = true
	case o.take("withcoord", 0):
		s.withPoint = true
	case o.take("any", 0):
		s.any = true
	case o.take("asc", 0):
		s.order = 1
	case o.take("desc", 0):
		s.order = -1
	case o.take("count", 1):
		n := c.integer(o.next())
		c.require(n > 0, searchCountNotPositive)
		s.count = int(min(n, math.MaxInt))
	default:
		c.fail(SyntaxError)
	}
}

// details returns how many values the reply has for each member, besides its name.
func (s *geoSearch) details() (n int) {
	for _, wanted := range []bool{s.withDistance, s.withScore, s.withPoint} {
		if wanted {
			n++
		}
	}
	return n
}

// A geoMatch is a member in the area of a search.
type geoMatch struct {
	scored
	meters float64
}

func (s *geoSearch) run(c *call) {
	c.require(!s.any || s.count > 0, anyWithoutCount)
	var matches []geoMatch
	if s.index.Len() > 0 {
		matches = s.sort(c, s.collect(c))
	}
	if s.store {
		s.storeMatches(c, matches)
	} else {
		s.replyMatches(c, matches)
	}
}

// collect returns the members in the area. With ANY, it stops when it has enough.
func (s *geoSearch) collect(c *call) (matches []geoMatch) {
	c.charge(2 * distanceSteps)
	area, testSteps := geo.Circle(s.center, float64(s.radius*s.unit)), distanceSteps
	if s.byBox {
		area, testSteps = geo.Box(s.center, float64(s.width*s.unit), float64(s.height*s.unit)), 2*distanceSteps
	}
	for _, r := range area.Ranges() {
		from := c.chargeSearch(s.index, s.index.CountBelow(r.From))
		for member, value := range s.index.Elements(from) {
			score := collection.Score(value)
			if score >= r.To {
				break
			}
			c.charge(pointSteps)
			p := geo.FromScore(score)
			if !area.MayContain(p) {
				continue
			}
			c.charge(testSteps)
			if meters, inside := area.Contains(p); inside {
				c.reserve(elementBytes / 2)
				matches = field.Push(matches, geoMatch{scored{member, score}, meters}, c.env.Pace)
				if s.any && len(matches) == s.count {
					return matches
				}
			}
		}
	}
	return matches
}

// sort orders the matches and applies COUNT, which without ANY asks for the nearest members.
func (s *geoSearch) sort(c *call, matches []geoMatch) []geoMatch {
	order := s.order
	if order == 0 && s.count > 0 && !s.any {
		order = 1
	}
	if order != 0 {
		c.chargeEach(len(matches), bits.Len(uint(len(matches))))
		slices.SortFunc(matches, func(a, b geoMatch) int {
			c.env.pace(1)
			if a.meters != b.meters {
				return order * cmp.Compare(a.meters, b.meters)
			}
			return cmp.Or(cmp.Compare(a.score, b.score), strings.Compare(a.member, b.member))
		})
	}
	if s.count > 0 {
		return matches[:min(s.count, len(matches))]
	}
	return matches
}

func (s *geoSearch) storeMatches(c *call, matches []geoMatch) {
	result := c.newSortedSet(func(yield func(scored) bool) {
		for _, m := range matches {
			if s.storeDistance {
				m.score = m.meters / s.unit
			}
			if !yield(m.scored) {
				return
			}
		}
	})
	event := "georadiusstore"
	if c.command.Name == "geosearchstore" {
		event = c.command.Name
	}
	c.replace(s.destination, result, event)
	c.out.Count(result.Len())
}

func (s *geoSearch) replyMatches(c *call, matches []geoMatch) {
	c.out.Array(len(matches))
	details := s.details()
	for _, m := range matches {
		if details > 0 {
			c.out.Array(1 + details)
		}
		c.replyElement(m.member)
		if s.withDistance {
			c.replyDistance(m.meters / s.unit)
		}
		if s.withScore {
			c.out.Integer(int64(m.score))
		}
		if s.withPoint {
			c.replyPoint(geo.FromScore(m.score))
		}
	}
}
