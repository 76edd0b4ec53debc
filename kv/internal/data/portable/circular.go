package portable

import (
	"math"
	"math/big"
)

var halfPi = wide{0x1.921fb54442d18p+0, 0x1.1a62633145c07p-54}

// halfPiRest is π/2 - halfPi.
const halfPiRest = -0x1.f1976b7ed8fbcp-110

// Sin returns the sine of x radians.
func Sin(x float64) float64 {
	switch {
	case !isFinite(x):
		return math.NaN()
	case math.Abs(x) < tiny:
		return x
	}
	return sine(reduce(x)).hi
}

// Cos returns the cosine of x radians.
func Cos(x float64) float64 {
	if !isFinite(x) {
		return math.NaN()
	}
	quarters, rest := reduce(x)
	return sine(quarters+1, rest).hi
}

// Tan returns the tangent of x radians.
func Tan(x float64) float64 {
	switch {
	case !isFinite(x):
		return math.NaN()
	case math.Abs(x) < tiny:
		return x
	}
	quarters, rest := reduce(x)
	return sine(quarters, rest).div(sine(quarters+1, rest)).hi
}

// sine returns sin(quarters*π/2 + rest).
func sine(quarters int, rest wide) (v wide) {
	square := rest.mul(rest).neg()
	if quarters&1 == 0 {
		v = sinhSeries.at(square).mul(rest)
	} else {
		v = coshSeries.at(square)
	}
	if quarters&2 != 0 {
		return v.neg()
	}
	return v
}

// reduce splits x into quarter turns, of which only the two lowest bits count, and a rest of about π/4 at most.
func reduce(x float64) (quarters int, rest wide) {
	switch size := math.Abs(x); {
	case size <= math.Pi/4:
		return 0, wide{hi: x}
	case size > 1<<30:
		return reduceHuge(x)
	}
	n := math.Round(x / halfPi.hi)
	return int(n), wide{hi: x}.sub(product(n, halfPi.hi)).sub(product(n, halfPi.lo)).sub(product(n, halfPiRest))
}

const twoOverPiBits = 1216

// twoOverPi is 2/π times 2^twoOverPiBits.
var twoOverPi, _ = new(big.Int).SetString(""+
	"a2f9836e4e441529fc2757d1f534ddc0db6295993c439041fe5163abdebbc561b7246e3a424dd2e006492eea09d1921cfe1deb"+
	"1cb129a73ee88235f52ebb4484e99c7026b45f7e413991d639835339f49c845f8bbdf9283b1ff897ffde05980fef2f118b5a0a"+
	"6d1f6d367ecf27cb09b74f463f669e5fea2d7527bac7ebe5f17b3d0739f78a5292ea6bfb5fb11f8d5d0856033046fc7b6bab", 16)

// reduceHuge is reduce in integer arithmetic. It reads the bits of x*2/π around the binary point.
func reduceHuge(x float64) (quarters int, rest wide) {
	fraction, exponent := math.Frexp(x)
	turns := big.NewInt(int64(math.Ldexp(fraction, 53)))
	turns.Mul(turns, twoOverPi)
	point := twoOverPiBits + 53 - exponent
	bitsAt := func(position, n int) int64 {
		part := new(big.Int).Rsh(turns, uint(position))
		return part.And(part, big.NewInt(1<<n-1)).Int64()
	}
	roundUp := bitsAt(point-1, 1)
	rest = wide{hi: float64(-roundUp)}
	const digitBits, restBits = 40, 160
	for below := digitBits; below <= restBits; below += digitBits {
		rest = rest.add(wide{hi: math.Ldexp(float64(bitsAt(point-below, digitBits)), -below)})
	}
	return int(bitsAt(point, 2) + roundUp), rest.mul(halfPi)
}

// Asin returns the arcsine of x, in radians.
func Asin(x float64) float64 {
	switch size := math.Abs(x); {
	case size < tiny:
		return x
	case size <= 1:
		return math.Copysign(angle(wide{hi: size}, otherLeg(x)).hi, x)
	}
	return math.NaN()
}

// Acos returns the arccosine of x, in radians.
func Acos(x float64) float64 {
	if math.Abs(x) <= 1 {
		return angle(otherLeg(x), wide{hi: x}).hi
	}
	return math.NaN()
}

// otherLeg returns √(1-x²).
func otherLeg(x float64) wide { return sum(1, -x).mul(sum(1, x)).sqrt() }

// Atan returns the arctangent of x, in radians.
func Atan(x float64) float64 { return Atan2(x, 1) }

// Atan2 returns the angle of the point (x, y), from -π to π.
func Atan2(y, x float64) float64 {
	switch {
	case math.IsNaN(x) || math.IsNaN(y):
		return math.NaN()
	case x == 0 || y == 0 || !isFinite(x) || !isFinite(y):
		return math.Atan2(y, x) // a constant
	case x > 0 && math.Abs(y/x) < 0x1p-60:
		return y / x
	}
	_, exponent := math.Frexp(max(math.Abs(x), math.Abs(y)))
	return math.Copysign(angle(wide{hi: math.Abs(y)}.scale(-exponent), wide{hi: x}.scale(-exponent)).hi, y)
}

// angle is Atan2 for a y that is not negative. The larger of y and |x| must be near 1.
func angle(y, x wide) wide {
	switch {
	case x.hi < 0:
		return halfPi.scale(1).sub(angle(y, x.neg()))
	case y.hi > x.hi:
		return halfPi.sub(angle(x, y))
	}
	slope, halvings := y.div(x), 0
	for ; slope.hi > 0.18; halvings++ {
		slope = slope.div(one.add(one.add(slope.mul(slope)).sqrt()))
	}
	return atanhSeries.at(slope.mul(slope).neg()).mul(slope).scale(halvings)
}
