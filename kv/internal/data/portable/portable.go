// Package portable has mathematical functions whose results are the same on every processor, so that replicas may
// compute with them. Package math does not offer that: it uses assembly on some processors, and the compiler fuses
// a multiplication and an addition on others.
//
// The functions use only operations that IEEE 754 defines exactly. Every product is converted to float64, which
// forbids fusing. They compute with about 70 bits and round once, so nearly all results are correctly rounded and
// equal the results of a good C library. Special cases are as in package math.
//
// The results are part of the format of the log. Changing any of them takes a new feature level.
package portable

import "math"

// A wide is a number of twice the usual precision: the unevaluated sum of a float64 and its rounding error.
type wide struct{ hi, lo float64 }

var one = wide{hi: 1}

// sum returns a+b exactly.
func sum(a, b float64) wide {
	s := a + b
	fromB := s - a
	return wide{s, (a - (s - fromB)) + (b - fromB)}
}

// normalize is sum for a small correction.
func normalize(a, correction float64) wide {
	s := a + correction
	return wide{s, correction - (s - a)}
}

// product returns a*b exactly, by Dekker's method. The factors must be below 2^995.
func product(a, b float64) wide {
	aHigh, aLow := split(a)
	bHigh, bLow := split(b)
	p := float64(a * b)
	return wide{p, float64(aHigh*bHigh) - p + float64(aHigh*bLow) + float64(aLow*bHigh) + float64(aLow*bLow)}
}

// split returns two numbers of 26 bits that add up to a.
func split(a float64) (high, low float64) {
	scaled := float64(a * (1<<27 + 1))
	high = scaled - (scaled - a)
	return high, a - high
}

func (a wide) neg() wide { return wide{-a.hi, -a.lo} }

func (a wide) add(b wide) wide {
	high, low := sum(a.hi, b.hi), sum(a.lo, b.lo)
	high = normalize(high.hi, high.lo+low.hi)
	return normalize(high.hi, high.lo+low.lo)
}

func (a wide) sub(b wide) wide { return a.add(b.neg()) }

func (a wide) mul(b wide) wide {
	p := product(a.hi, b.hi)
	return normalize(p.hi, p.lo+(float64(a.hi*b.lo)+float64(a.lo*b.hi)))
}

func (a wide) div(b wide) wide {
	q := a.hi / b.hi
	return normalize(q, a.sub(b.mul(wide{hi: q})).hi/b.hi)
}

func (a wide) sqrt() wide {
	if a.hi == 0 {
		return a
	}
	root := math.Sqrt(a.hi)
	return normalize(root, a.sub(product(root, root)).hi/(root+root))
}

// scale multiplies by 2^n.
func (a wide) scale(n int) wide { return wide{math.Ldexp(a.hi, n), math.Ldexp(a.lo, n)} }

// A series is a polynomial. Only its first terms are large enough to need the precision of a wide.
type series struct {
	coefficients []wide
	wideTerms    int
}

func (s *series) at(x wide) wide {
	var v wide
	for i := len(s.coefficients) - 1; i >= s.wideTerms; i-- {
		v.hi = float64(v.hi*x.hi) + s.coefficients[i].hi
	}
	for i := s.wideTerms - 1; i >= 0; i-- {
		v = v.mul(x).add(s.coefficients[i])
	}
	return v
}

// inverseFactorials returns 1/n! for n = first, first+step, ... last.
func inverseFactorials(first, step, last int) (list []wide) {
	term := one
	for n := 0; n <= last; n++ {
		if n >= first && (n-first)%step == 0 {
			list = append(list, term)
		}
		term = term.div(wide{hi: float64(n + 1)})
	}
	return list
}

// inverseOdds returns 1/1, 1/3, ... 1/last.
func inverseOdds(last int) (list []wide) {
	for n := 1; n <= last; n += 2 {
		list = append(list, one.div(wide{hi: float64(n)}))
	}
	return list
}

// The Taylor series. The last three take x² for the hyperbolic function, and -x² for the circular function.
var (
	expSeries   = series{inverseFactorials(0, 1, 17), 6} // exp(x), for |x| ≤ 0.35
	sinhSeries  = series{inverseFactorials(1, 2, 21), 4} // sinh(x)/x, for |x| ≤ 0.8
	coshSeries  = series{inverseFactorials(0, 2, 20), 4} // cosh(x), for |x| ≤ 0.8
	atanhSeries = series{inverseOdds(31), 5}             // atanh(x)/x, for |x| ≤ 0.18
)

// tiny bounds the arguments x for which sin(x), tan(x) and their relatives round to x.
const tiny = 0x1p-28

func isFinite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }
