package lua

import (
	"math"

	"github.com/understudy-kv/understudy/kv/internal/data/portable"
)

// functionSteps is the cost of a function of package portable.
const functionSteps = 60

// mathLibrary returns Lua's math library. It uses Go's package math only for exact functions, because other results
// vary between processors.
func mathLibrary() []member {
	const radiansPerDegree = float64(math.Pi) / 180
	return []member{
		{"abs", unary(math.Abs, 0)},
		{"acos", unary(portable.Acos, functionSteps)},
		{"asin", unary(portable.Asin, functionSteps)},
		{"atan", unary(portable.Atan, functionSteps)},
		{"atan2", binary(portable.Atan2)},
		{"ceil", unary(math.Ceil, 0)},
		{"cos", unary(portable.Cos, functionSteps)},
		{"cosh", unary(portable.Cosh, functionSteps)},
		{"deg", unary(func(x float64) float64 { return x / radiansPerDegree }, 0)},
		{"exp", unary(portable.Exp, functionSteps)},
		{"floor", unary(math.Floor, 0)},
		{"fmod", mathRemainder},
		{"frexp", mathFrexp},
		{"huge", math.Inf(1)},
		{"ldexp", mathLdexp},
		{"log", unary(portable.Log, functionSteps)},
		{"log10", unary(portable.Log10, functionSteps)},
		{"max", extreme(func(x, y float64) bool { return x > y })},
		{"min", extreme(func(x, y float64) bool { return x < y })},
		{"mod", mathRemainder},
		{"modf", mathModf},
		{"pi", math.Pi},
		{"pow", binary(portable.Pow)},
		{"rad", unary(func(x float64) float64 { return float64(x * radiansPerDegree) }, 0)},
		{"random", mathRandom},
		{"randomseed", func(c call) { c.seed(uint32(c.intArg(1))) }},
		{"sin", unary(portable.Sin, functionSteps)},
		{"sinh", unary(portable.Sinh, functionSteps)},
		{"sqrt", unary(math.Sqrt, 0)},
		{"tan", unary(portable.Tan, functionSteps)},
		{"tanh", unary(portable.Tanh, functionSteps)},
	}
}

func unary(f func(float64) float64, steps int) func(call) {
	return func(c call) {
		c.step(steps)
		c.push(number(f(c.numberArg(1))))
	}
}

func binary(f func(x, y float64) float64) func(call) {
	return func(c call) {
		c.step(functionSteps)
		y := c.numberArg(2) // Redis reports a bad second argument first
		c.push(number(f(c.numberArg(1), y)))
	}
}

func extreme(beats func(x, y float64) bool) func(call) {
	return func(c call) {
		best := c.numberArg(1)
		for i := 2; i <= c.args; i++ {
			c.step(1)
			if n := c.numberArg(i); beats(n, best) {
				best = n
			}
		}
		c.push(number(best))
	}
}

func mathRemainder(c call) {
	y, x := c.numberArg(2), c.numberArg(1)
	_, high := math.Frexp(x)
	_, low := math.Frexp(y)
	c.step(2 * max(high-low, 0)) // math.Mod subtracts once for each bit of the quotient
	c.push(number(math.Mod(x, y)))
}

func mathFrexp(c call) {
	fraction, exponent := math.Frexp(c.numberArg(1))
	c.push(number(fraction))
	c.push(integer(exponent))
}

func mathLdexp(c call) {
	exponent := min(max(c.intArg(2), -5000), 5000)
	c.push(number(math.Ldexp(c.numberArg(1), exponent)))
}

func mathModf(c call) {
	n := c.numberArg(1)
	whole := math.Trunc(n)
	fraction := n - whole
	if math.IsInf(n, 0) {
		fraction = 0
	}
	c.push(number(whole))
	c.push(number(math.Copysign(fraction, n)))
}

// seed starts the generator of POSIX's lrand48, which Redis uses, so math.randomseed gives the same numbers.
func (m *Machine) seed(n uint32) { m.random, m.seeded = uint64(n)<<16|0x330e, true }

func mathRandom(c call) {
	if !c.seeded {
		c.random, c.seeded = c.host.Random(), true
	}
	c.random = (c.random*0x5deece66d + 0xb) & (1<<48 - 1)
	r := float64(c.random>>17%math.MaxInt32) / math.MaxInt32
	low, high := 1, 0
	switch c.args {
	case 0:
		c.push(number(r))
		return
	case 1:
		high = c.intArg(1)
	case 2:
		low, high = c.intArg(1), c.intArg(2)
	default:
		c.fail("wrong number of arguments")
	}
	if low > high {
		c.failArg(c.args, "interval is empty")
	}
	c.push(number(math.Floor(float64(r*(float64(high)-float64(low)+1))) + float64(low)))
}
