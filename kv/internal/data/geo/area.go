package geo

import (
	"math"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/data/portable"
)

// An Area is a circle or a box around a valid point. Its sizes are in meters, and are not negative.
type Area struct {
	center                Point
	isBox                 bool
	halfWidth, halfHeight float64 // both are the radius of a circle

	reach Point // no point of the area is more degrees from the center
}

// slack, in degrees, covers the rounding errors of an area's reach.
const slack = 1e-9

// Circle returns the points within a distance of the center.
func Circle(center Point, radius float64) Area {
	a := Area{center: center, halfWidth: radius, halfHeight: radius}
	a.setReach(func(angle, cosine float64) float64 { return angle / cosine })
	return a
}

// Box returns the points that are within half the height of the center's latitude, and within half the width of the
// point that has their latitude and the center's longitude.
func Box(center Point, width, height float64) Area {
	a := Area{center: center, isBox: true, halfWidth: width / 2, halfHeight: height / 2}
	a.setReach(func(angle, cosine float64) float64 {
		return float64(2 * portable.Asin(min(portable.Sin(angle/2)/cosine, 1)))
	})
	return a
}

// setReach is given a bound on the radians of longitude that an angle spans at a latitude with the given cosine.
func (a *Area) setReach(span func(angle, cosine float64) float64) {
	a.reach = Point{180, min(a.halfHeight/earthRadius/radiansPerDegree, 180) + slack}
	if poleward := math.Abs(a.center.Latitude) + a.reach.Latitude; poleward < 90 {
		spanned := span(min(a.halfWidth/earthRadius, math.Pi), portable.Cos(radians(poleward)))
		a.reach.Longitude = min(spanned/radiansPerDegree+slack, 180)
	}
}

// MayContain is a cheap test that passes all points of the area, and few others.
func (a *Area) MayContain(p Point) bool {
	across := math.Abs(p.Longitude - a.center.Longitude)
	return math.Abs(p.Latitude-a.center.Latitude) <= a.reach.Latitude && min(across, 360-across) <= a.reach.Longitude
}

// Contains reports whether p is in the area, and returns its distance from the center.
func (a *Area) Contains(p Point) (meters float64, inside bool) {
	if !a.isBox {
		meters = Distance(a.center, p)
		return meters, meters <= a.halfWidth
	}
	if meridianDistance(p, a.center) > a.halfHeight || Distance(p, Point{a.center.Longitude, p.Latitude}) > a.halfWidth {
		return 0, false
	}
	return Distance(a.center, p), true
}

// A Range is the scores from From up to but excluding To.
type Range struct{ From, To float64 }

// neighbours are the offsets of columns and rows, in the order in which Redis returns unsorted results.
var neighbours = [...][2]int{{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}}

// Ranges returns disjoint ranges that hold the scores of all points in the area. They are the cell of the center and
// some of its neighbours, in a grid that is coarse enough for that.
func (a *Area) Ranges() (ranges []Range) {
	level := a.usualLevel()
	columns, rows := a.cells(level)
	for !columns.isAdjacent() || !rows.isAdjacent() { // ends at level 0 at the latest
		level--
		columns, rows = a.cells(level)
	}
	add := func(column, row int) {
		code, shift := interleave(column, row), 2*(finest-level)
		if r := (Range{float64(code << shift), float64((code + 1) << shift)}); !slices.Contains(ranges, r) {
			ranges = append(ranges, r)
		}
	}
	for _, offset := range neighbours {
		column, row := columns.center+offset[0], rows.center+offset[1]
		if !columns.has(column) || !rows.has(row) {
			continue
		}
		column &= 1<<level - 1 // the map wraps around
		add(column, row)
		if column == 0 {
			add(1<<level, row) // its eastern edge is also its western edge
		}
	}
	return ranges
}

// usualLevel returns the level at which Redis begins, whose cells are two to four times as wide as the area's radius.
func (a *Area) usualLevel() int {
	const halfEquator = 20037726.37
	radius := a.halfWidth
	if a.isBox {
		radius = math.Sqrt(float64(a.halfWidth*a.halfWidth) + float64(a.halfHeight*a.halfHeight))
	}
	level := -1
	for ; radius < halfEquator && level < finest+2; level++ {
		radius += radius
	}
	for _, narrower := range []float64{66, 80} {
		if math.Abs(a.center.Latitude) > narrower {
			level--
		}
	}
	return min(max(level, 1), finest)
}

// A stretch is the columns or rows that an area touches.
type stretch struct{ first, center, last int }

func (s stretch) has(cell int) bool { return s.first <= cell && cell <= s.last }
func (s stretch) isAdjacent() bool  { return s.center-s.first <= 1 && s.last-s.center <= 1 }

func (a *Area) cells(level int) (columns, rows stretch) {
	around := func(x axis, center, reach float64) stretch {
		return stretch{x.cell(center-reach, level), x.cell(center, level), x.cell(center+reach, level)}
	}
	rows = around(latitudes, a.center.Latitude, a.reach.Latitude)
	rows.first, rows.last = max(rows.first, 0), min(rows.last, 1<<level)
	return around(longitudes, a.center.Longitude, a.reach.Longitude), rows
}
