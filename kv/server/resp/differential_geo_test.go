package resp_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/redis/draw"
)

// drawnApart are the groups whose commands TestDifferential leaves to other tests, because they need
// particular values at their keys.
var drawnApart = []string{"hyperloglog", "geo", "stream"}

func TestDifferentialHyperLogLogsAndGeo(t *testing.T) {
	pairs := startPairs(t)
	for seed := *firstSeed; seed < *firstSeed+max(sequenceCount()/10, 1); seed++ {
		g, servers := newGenerator(seed), pairs.of(seed)
		g.drawHyperLogLogs()
		g.drawGeo()
		s := sequence{protocol: 2 + int(seed%2), steps: g.steps}
		if _, d := servers.compare(t, s); d != nil {
			s, d = servers.shrink(t, s, d)
			t.Fatalf("-seed %d -sequences 1 -partitions %d differs. Shrunk:\n%.5000v%v", seed, servers.partitions, s, d)
		}
	}
}

// add appends a command, and sometimes replaces an argument after the key with an invalid value.
func (g *generator) add(parts ...any) {
	args := strings.Fields(fmt.Sprintln(parts...))
	if len(args) > 2 && args[0] != "pfmerge" && g.OneIn(12) {
		args[2+g.IntN(len(args)-2)] = draw.OneOf(g.Generator, "junk", "-1e4", "nan")
	}
	g.steps = append(g.steps, drawnStep{row: args[0], args: args})
}

func (g *generator) drawHyperLogLogs() {
	key := func() string { return fmt.Sprint("hll", g.IntN(4)) }
	for range 20 {
		var elements []string
		for range g.IntN(draw.OneOf(g.Generator, 3, 30, 300, 1500)) {
			elements = append(elements, strings.Repeat("e", g.IntN(20))+fmt.Sprint(g.IntN(1000)))
		}
		g.add("pfadd", key(), strings.Join(elements, " "))
		if g.OneIn(5) {
			g.add("pfmerge", key(), key(), key())
		}
		g.add("pfcount", key(), key()) // with a single key, Redis would cache the count in the value
	}
	// The sparse encoding can represent one HyperLogLog in several ways, so delete the keys before the final dump
	// compares their bytes.
	for i := range 4 {
		name := fmt.Sprint("hll", i)
		g.steps = append(g.steps, drawnStep{row: "pfcount", args: []string{"pfcount", name}}, drawnStep{row: "del", args: []string{"del", name}})
	}
}

// drawGeo keeps away from the poles and from huge areas, where Redis misses members.
func (g *generator) drawGeo() {
	longitude, latitude, degrees := draw.OneOf(g.Generator, 360*g.Float64()-180, 180, 0), 120*g.Float64()-60, math.Pow(10, 3*g.Float64()-3)
	point := func() string {
		return fmt.Sprint(math.Remainder(longitude+degrees*g.NormFloat64(), 360), latitude+degrees*g.NormFloat64())
	}
	member := func() string { return fmt.Sprint("m", g.IntN(60)) }
	maybe := func(choices ...string) string { return draw.OneOf(g.Generator, append(choices, "")...) }
	for range 80 {
		g.add("geoadd", "places", maybe("NX", "XX", ""), maybe("CH"), point(), member(), point(), member())
	}
	for range 40 {
		unit := g.IntN(4)
		name, meters := []string{"m", "KM", "ft", "mi"}[unit], []float64{1, 1000, 0.3048, 1609.34}[unit]
		length := func() float64 { return 300_000 * degrees * g.Float64() / meters }
		key := g.Mostly("places", "absent")
		area := draw.OneOf(g.Generator, "FROMMEMBER "+member(), "FROMLONLAT "+point()) + " " +
			draw.OneOf(g.Generator, fmt.Sprintln("BYRADIUS", length(), name), fmt.Sprintln("BYBOX", length(), length(), name))
		count := fmt.Sprint("COUNT ", g.IntN(10))
		order := draw.OneOf(g.Generator, "ASC", "DESC", count, "DESC "+count)
		details := strings.Join(slices.DeleteFunc([]string{"WITHDIST", "WITHHASH", "WITHCOORD"}, func(string) bool { return g.OneIn(2) }), " ")
		g.add("geopos", key, member(), member())
		g.add("geohash", key, member())
		g.add("geodist", key, member(), member(), maybe(name))
		g.add("geosearch", key, area, order, details)
		g.add("geosearchstore", "found", key, area, maybe(order))
		g.add(draw.OneOf(g.Generator, "georadius", "georadius_ro"), key, point(), length(), name, order, draw.OneOf(g.Generator, details, "STORE found"))
		g.add(draw.OneOf(g.Generator, "georadiusbymember", "georadiusbymember_ro"), key, member(), length(), name, order, draw.OneOf(g.Generator, details, "STORE found"))
		g.add("zrange", "found", 0, -1, "WITHSCORES")
	}
}
