package portable

import (
	"math"
	"math/rand/v2"
	"testing"
)

type function struct {
	name           string
	ours, standard func(x, y float64) float64
}

func unary(name string, ours, standard func(float64) float64) function {
	return function{name, func(x, _ float64) float64 { return ours(x) }, func(x, _ float64) float64 { return standard(x) }}
}

var functions = []function{
	unary("Sin", Sin, math.Sin), unary("Cos", Cos, math.Cos), unary("Tan", Tan, math.Tan),
	unary("Asin", Asin, math.Asin), unary("Acos", Acos, math.Acos), unary("Atan", Atan, math.Atan),
	unary("Sinh", Sinh, math.Sinh), unary("Cosh", Cosh, math.Cosh), unary("Tanh", Tanh, math.Tanh),
	unary("Exp", Exp, math.Exp), unary("Log", Log, math.Log), unary("Log10", Log10, math.Log10),
	{"Atan2", Atan2, math.Atan2}, {"Pow", Pow, math.Pow},
}

// arguments returns pairs of the same bits on every processor: special values, and numbers from 2^-32 to 2^8.
func arguments() (pairs [][2]float64) {
	special := []float64{0, math.Copysign(0, -1), 1, -1, 0.5, -0.5, 2, -2, 3, -3, 65, -65, 1e100, -1e100,
		math.Inf(1), math.Inf(-1), math.NaN()}
	for _, x := range special {
		for _, y := range special {
			pairs = append(pairs, [2]float64{x, y})
		}
	}
	source := rand.NewPCG(1, 2)
	draw := func() float64 { return math.Ldexp(float64(int64(source.Uint64())>>11), int(source.Uint64()%40)-84) }
	for range 5000 {
		pairs = append(pairs, [2]float64{draw(), draw()})
	}
	return pairs
}

func TestResultsAreCloseToPackageMath(t *testing.T) {
	for _, f := range functions {
		for _, a := range arguments() {
			got, want := f.ours(a[0], a[1]), f.standard(a[0], a[1])
			same := math.Float64bits(got) == math.Float64bits(want) || (math.IsNaN(got) && math.IsNaN(want))
			if near := math.Abs(got-want) < 1e-12*math.Abs(want); !same && !near {
				t.Errorf("%s%v = %v, and %v in package math", f.name, a, got, want)
			}
		}
	}
}

// The expected values are the correctly rounded ones.
func TestHardCases(t *testing.T) {
	for i, c := range [][2]float64{
		{Sin(math.Pi), 1.2246467991473532e-16},
		{Cos(math.Pi / 2), 6.123233995736766e-17},
		{Tan(math.Pi / 2), 1.633123935319537e+16},
		{Sin(1e22), -0.8522008497671888},
		{Cos(math.Ldexp(6381956970095103, 797)), -4.687165924254628e-19}, // the closest to a multiple of π/2
		{Asin(1), math.Pi / 2},
		{Acos(-1), math.Pi},
		{Exp(1), math.E},
		{Exp(-745), 5e-324},
		{Log(5e-324), -744.4400719213812},
		{Log10(1000), 3},
		{Log10(1e-300), -300},
		{Pow(10, 22), 1e22},
		{Pow(10, 308), 1e308},
		{Pow(10, -5), 1e-5},
		{Pow(2, -1074), 5e-324},
		{Pow(-3, 33), -5559060566555523},
		{Pow(2, 0.5), math.Sqrt2},
		{Cosh(710), 1.1169973830808555e+308},
	} {
		if c[0] != c[1] {
			t.Errorf("case %d: got %v, want %v", i, c[0], c[1])
		}
	}
}

func TestResultsNeverChange(t *testing.T) {
	var h uint64
	for _, f := range functions {
		for _, a := range arguments() {
			h = (h<<7 | h>>57 ^ math.Float64bits(f.ours(a[0], a[1]))) * 0x9e3779b97f4a7c15
		}
	}
	if h != 0x794aff7adfbdd519 {
		t.Errorf("the results have the checksum %#x: replicas would disagree with those of other processors or releases", h)
	}
}

func BenchmarkFunctions(b *testing.B) {
	for _, f := range functions {
		b.Run(f.name, func(b *testing.B) {
			for b.Loop() {
				f.ours(0.9, 1.7)
			}
		})
	}
}
