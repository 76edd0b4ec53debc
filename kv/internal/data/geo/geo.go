// Package geo encodes points on the Earth as the scores of a sorted set, as Redis does, and finds the scores that
// lie in an area. Its results are the same on every processor.
//
// A score interleaves the bits of a point's column and row in a grid of 2^26 by 2^26 cells. A cell of any coarser
// grid is therefore one range of scores. The eastern and northern edges of the map have a column and a row of their
// own, just outside the grid.
package geo

import (
	"math"

	"github.com/understudy-kv/understudy/kv/internal/data/portable"
)

// A Point has its coordinates in degrees.
type Point struct{ Longitude, Latitude float64 }

// An axis is a coordinate that runs from -limit to limit.
type axis struct{ limit float64 }

var (
	longitudes = axis{180}
	latitudes  = axis{85.05112878} // the edge of the Web Mercator map
)

// finest is the level of the grid of scores. A level has 2^level columns and rows.
const finest = 26

// cell returns the column or row of a coordinate. It is outside the grid for a coordinate beyond the limits.
func (a axis) cell(degrees float64, level int) int {
	return int(math.Floor(math.Ldexp((degrees+a.limit)/(a.limit+a.limit), level)))
}

// center returns the middle of a column or row of the finest grid.
func (a axis) center(cell uint32) float64 {
	edge := func(i uint32) float64 { return float64(float64(i)/(1<<finest)*(a.limit+a.limit)) - a.limit }
	return min(max((edge(cell)+edge(cell+1))/2, -a.limit), a.limit)
}

// Valid reports whether p is on the map.
func (p Point) Valid() bool {
	return math.Abs(p.Longitude) <= longitudes.limit && math.Abs(p.Latitude) <= latitudes.limit
}

// Score returns the score of a valid point.
func (p Point) Score() float64 {
	return float64(interleave(longitudes.cell(p.Longitude, finest), latitudes.cell(p.Latitude, finest)))
}

// FromScore returns the center of the cell that a score stands for. Any score yields a valid point.
func FromScore(score float64) Point {
	var code uint64 // Go leaves the conversion of a float that does not fit to the processor
	switch {
	case 0 <= score && score < 1<<64:
		code = uint64(score)
	case score < 0:
		code = uint64(int64(max(score, math.MinInt64)))
	}
	return Point{longitudes.center(evenBits(code >> 1)), latitudes.center(evenBits(code))}
}

func interleave(column, row int) (code uint64) {
	for bit := range finest + 1 {
		code |= uint64(column>>bit&1<<1|row>>bit&1) << (2 * bit)
	}
	return code
}

// evenBits packs bits 0, 2, 4 and so on.
func evenBits(code uint64) uint32 {
	code &= 0x5555555555555555
	code = (code | code>>1) & 0x3333333333333333
	code = (code | code>>2) & 0x0f0f0f0f0f0f0f0f
	code = (code | code>>4) & 0x00ff00ff00ff00ff
	code = (code | code>>8) & 0x0000ffff0000ffff
	return uint32(code | code>>16)
}

// Geohash returns the standard geohash of p. As in Redis, it has ten significant characters and a zero.
func (p Point) Geohash() string {
	const alphabet = "0123456789bcdefghjkmnpqrstuvwxyz"
	code := interleave(longitudes.cell(p.Longitude, finest), axis{90}.cell(p.Latitude, finest))
	text := []byte("00000000000")
	for i := range 10 {
		text[i] = alphabet[code>>(2*finest-5*(i+1))&31]
	}
	return string(text)
}

// earthRadius is the radius, in meters, of the sphere on which Redis measures.
const earthRadius = 6372797.560856

const radiansPerDegree = math.Pi / 180

func radians(degrees float64) float64 { return float64(degrees * radiansPerDegree) }

// Distance returns the great-circle distance in meters, by the haversine formula. It rounds in the order in which
// Redis does.
func Distance(a, b Point) float64 {
	across := portable.Sin((radians(b.Longitude) - radians(a.Longitude)) / 2)
	if across == 0 {
		return meridianDistance(a, b)
	}
	from, to := radians(a.Latitude), radians(b.Latitude)
	along, shrink := portable.Sin((to-from)/2), float64(portable.Cos(from)*portable.Cos(to))
	haversine := float64(along*along) + float64(float64(shrink*across)*across)
	return float64(2 * earthRadius * portable.Asin(math.Sqrt(min(haversine, 1))))
}

// meridianDistance returns how many meters one point is north or south of the other.
func meridianDistance(a, b Point) float64 {
	return float64(earthRadius * math.Abs(radians(b.Latitude)-radians(a.Latitude)))
}
