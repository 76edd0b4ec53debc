package geo

import (
	"math"
	"math/rand/v2"
	"testing"
)

// drawPoint favors the edges of the map, and returns the point as it is stored.
func drawPoint(r *rand.Rand, near Point, degrees float64) (p Point, score float64) {
	around := func(x axis, center float64) float64 {
		v := center + degrees*(2*r.Float64()-1)
		if x == longitudes && r.IntN(2) == 0 {
			v = math.Remainder(v, 360)
		}
		return min(max(v, -x.limit), x.limit)
	}
	score = Point{around(longitudes, near.Longitude), around(latitudes, near.Latitude)}.Score()
	return FromScore(score), score
}

func TestRangesHoldEveryPointOfAnAreaOnce(t *testing.T) {
	r, inside := rand.New(rand.NewPCG(1, 2)), 0
	for range 3000 {
		center, _ := drawPoint(r, Point{}, []float64{60, 90, 200}[r.IntN(3)])
		meters := math.Pow(10, 9*r.Float64()-1)
		area := Circle(center, meters)
		if r.IntN(2) == 0 {
			area = Box(center, 4*meters*r.Float64(), 4*meters*r.Float64())
		}
		ranges := area.Ranges()
		for range 50 {
			p, score := drawPoint(r, center, meters/1e5*[]float64{1, 2, 20}[r.IntN(3)])
			if _, contained := area.Contains(p); !contained {
				continue
			}
			inside++
			holders := 0
			for _, held := range ranges {
				if held.From <= score && score < held.To {
					holders++
				}
			}
			if holders != 1 || !area.MayContain(p) {
				t.Fatalf("%+v contains %v, which is in %d ranges; MayContain is %v", area, p, holders, area.MayContain(p))
			}
		}
	}
	if inside < 10_000 {
		t.Errorf("only %d points were inside their areas", inside)
	}
}

func TestExtremeAreasHaveRanges(t *testing.T) {
	for _, center := range []Point{{}, {180, latitudes.limit}, {-180, -latitudes.limit}} {
		for _, meters := range []float64{0, 5e-324, 1e300, math.Inf(1)} {
			for _, area := range []Area{Circle(center, meters), Box(center, meters, 1), Box(center, 1, meters)} {
				if r := area.Ranges(); len(r) == 0 || len(r) > 12 {
					t.Errorf("%+v has the ranges %v", area, r)
				}
			}
		}
	}
}

func TestAnyScoreIsAPoint(t *testing.T) {
	for _, score := range []float64{-1, 0.5, 1 << 53, 1 << 63, 1 << 64, -1e300, math.Inf(1), math.Inf(-1)} {
		if p := FromScore(score); !p.Valid() || len(p.Geohash()) != 11 {
			t.Errorf("the score %v is the point %v", score, p)
		}
	}
}
