package portable

import "math"

var (
	ln2         = wide{0x1.62e42fefa39efp-1, 0x1.abc9e3b39803fp-56}
	inverseLn10 = wide{0x1.bcb7b1526e50ep-2, 0x1.95355baaafad3p-57}
)

// maxExpArgument is beyond the arguments for which exp is finite and not zero.
const maxExpArgument = 800

// Exp returns e to the power of x.
func Exp(x float64) float64 {
	if math.IsNaN(x) {
		return math.NaN()
	}
	v, exponent := exp(wide{hi: x})
	return math.Ldexp(v.hi, exponent)
}

// exp returns e to the power of x as v*2^exponent, where v is near 1.
func exp(x wide) (v wide, exponent int) {
	if math.Abs(x.hi) > maxExpArgument {
		x = wide{hi: math.Copysign(maxExpArgument, x.hi)}
	}
	n := math.Round(x.hi / ln2.hi)
	return expSeries.at(x.sub(ln2.mul(wide{hi: n}))), int(n)
}

// Log returns the natural logarithm of x.
func Log(x float64) float64 { return scaledLog(x, one) }

// Log10 returns the decimal logarithm of x.
func Log10(x float64) float64 { return scaledLog(x, inverseLn10) }

func scaledLog(x float64, factor wide) float64 {
	switch {
	case x == 0:
		return math.Inf(-1)
	case math.IsInf(x, 1):
		return x
	case x > 0:
		return log(x).mul(factor).hi
	}
	return math.NaN()
}

// log requires a positive, finite x.
func log(x float64) wide {
	m, exponent := math.Frexp(x)
	if m < math.Sqrt2/2 {
		m, exponent = m+m, exponent-1
	}
	s := sum(m, -1).div(sum(m, 1)) // log(m) is 2*atanh(s)
	return atanhSeries.at(s.mul(s)).mul(s.add(s)).add(ln2.mul(wide{hi: float64(exponent)}))
}

// Pow returns x to the power of y.
func Pow(x, y float64) float64 {
	integer := y == math.Trunc(y)
	switch {
	case y == 0 || x == 1:
		return 1
	case math.IsNaN(x) || math.IsNaN(y) || (x < 0 && isFinite(x) && !integer):
		return math.NaN()
	case x == 0 || !isFinite(x) || !isFinite(y):
		return math.Pow(x, y) // zero, one or an infinity
	case integer && math.Abs(y) <= 64:
		return integerPower(x, int(y))
	}
	const limit = 0x1p80 // a larger power of anything but 1 is zero or infinite, too
	v, exponent := exp(log(math.Abs(x)).mul(wide{hi: min(max(y, -limit), limit)}))
	if x < 0 && math.Abs(y) < 1<<53 && int64(y)&1 == 1 {
		v = v.neg()
	}
	return math.Ldexp(v.hi, exponent)
}

// integerPower multiplies, which is faster for a small n.
func integerPower(x float64, n int) float64 {
	m, exponent := math.Frexp(x)
	v, square := one, wide{hi: m}
	for bits := max(n, -n); bits > 0; bits >>= 1 {
		if bits&1 == 1 {
			v = v.mul(square)
		}
		square = square.mul(square)
	}
	if n < 0 {
		v = one.div(v)
	}
	return math.Ldexp(v.hi, exponent*n)
}

// Sinh returns the hyperbolic sine of x.
func Sinh(x float64) float64 {
	switch {
	case math.IsNaN(x):
		return math.NaN()
	case math.Abs(x) < tiny:
		return x
	}
	sinh, _, exponent := hyperbolic(math.Abs(x))
	return math.Copysign(math.Ldexp(sinh.hi, exponent), x)
}

// Cosh returns the hyperbolic cosine of x.
func Cosh(x float64) float64 {
	if math.IsNaN(x) {
		return math.NaN()
	}
	_, cosh, exponent := hyperbolic(math.Abs(x))
	return math.Ldexp(cosh.hi, exponent)
}

// Tanh returns the hyperbolic tangent of x.
func Tanh(x float64) float64 {
	switch {
	case math.IsNaN(x):
		return math.NaN()
	case math.Abs(x) < tiny:
		return x
	}
	sinh, cosh, _ := hyperbolic(math.Abs(x))
	return math.Copysign(sinh.div(cosh).hi, x)
}

// hyperbolic returns sinh(x) and cosh(x), both divided by 2^exponent, for an x that is not negative.
func hyperbolic(x float64) (sinh, cosh wide, exponent int) {
	if x <= 0.8 {
		square := product(x, x)
		return sinhSeries.at(square).mul(wide{hi: x}), coshSeries.at(square), 0
	}
	v, n := exp(wide{hi: x})
	inverse := one.div(v).scale(-2 * n)
	return v.sub(inverse), v.add(inverse), n - 1
}
