package redis

import (
	"errors"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"
)

// Redis parses floats with C's strtod and strtold. INCRBYFLOAT and timeouts use the x86 long double. A big.Float of the
// same precision gives the same results on every machine.
const (
	longDoubleBits     = 64
	longDoubleMaxExp   = 16384  // in the convention of big.Float.MantExp
	longDoubleMinExp   = -16445 // anything smaller is rounded to zero
	maxLongDoubleBytes = 5<<10 - 1
	longDoubleSteps    = 128 // to parse or format a short number
)

// A numeral is a float in the syntax of C, other than NaN.
type numeral struct {
	mantissa, exponent string
	value              float64
	overflows          bool // the value is too large for a float64
}

func (n numeral) isZero() bool { return strings.Trim(n.mantissa, "+-0.xX") == "" }

func (c *call) numeral(text, problem string) numeral {
	c.charge(len(text))
	n, isWhole := wholeNumeral(text)
	if !isWhole {
		n = c.anyNumeral(text, problem)
	}

	// In the worst case, the time for correct rounding grows with the square of the binary exponent.
	_, exp := math.Frexp(n.value)
	if n.overflows || (n.value == 0 && !n.isZero()) {
		exp = 1024
	}
	c.charge(exp * exp / 1024)
	return n
}

// wholeNumeral parses the most common kind of score: digits, and so few that their value is exact.
func wholeNumeral(text string) (n numeral, ok bool) {
	const maxDigits = 15
	if text == "" || len(text) > maxDigits {
		return n, false
	}
	value := int64(0)
	for _, digit := range []byte(text) {
		if digit < '0' || digit > '9' {
			return n, false
		}
		value = 10*value + int64(digit-'0')
	}
	return numeral{mantissa: text, value: float64(value)}, true
}

func (c *call) anyNumeral(text, problem string) numeral {
	n, marks := numeral{mantissa: text}, "eE"
	if strings.ContainsAny(text, "xX") {
		if marks = "pP"; !strings.ContainsAny(text, marks) {
			text += "p0" // Go requires an exponent in a hexadecimal float
		}
	}
	if i := strings.IndexAny(text, marks); i >= 0 {
		n.mantissa, n.exponent = text[:i], text[i+1:]
	}
	value, err := strconv.ParseFloat(text, 64)
	n.value, n.overflows = value, errors.Is(err, strconv.ErrRange)
	c.require((err == nil || n.overflows) && !math.IsNaN(value) && !strings.Contains(text, "_"), problem)
	return n
}

// float reads a float64, such as a score. It may be infinite, but not too large or too small.
func (c *call) float(arg []byte, problem string) float64 {
	n := c.numeral(string(arg), problem)
	c.require(!n.overflows && (n.value != 0 || n.isZero()), problem)
	return n.value
}

// lenientFloat reads a float64 as Redis reads the ends of a range of scores. The text ends at a zero byte, may
// be empty or begin with spaces, and is rounded to zero or infinity.
func (c *call) lenientFloat(arg []byte, problem string) float64 {
	return c.lenientNumeral(arg, problem).value
}

func (c *call) lenientNumeral(arg []byte, problem string) numeral {
	c.charge(len(arg) / bytesPerStep)
	text := cString(arg)
	if text == "" {
		return numeral{}
	}
	return c.numeral(strings.TrimLeft(text, " \t\n\v\f\r"), problem)
}

// longDouble is like float, but parses a long double.
func (c *call) longDouble(text, problem string) *big.Float {
	c.require(len(text) <= maxLongDoubleBytes, problem)
	n, f := c.numeral(text, problem), new(big.Float).SetPrec(longDoubleBits)
	if n.isZero() || (math.IsInf(n.value, 0) && !n.overflows) {
		return f.SetFloat64(n.value)
	}
	// No mantissa is long enough to make up for a larger exponent.
	const maxExponent = 4*maxLongDoubleBytes - longDoubleMinExp
	exponent, _ := strconv.Atoi(n.exponent) // zero if there is none, extreme if it is too long
	c.require(-maxExponent <= exponent && exponent <= maxExponent, problem)
	c.charge(longDoubleSteps + 8*len(text) + max(exponent, -exponent))
	if digits, divisor, ok := parseShortDecimal(text); ok {
		return f.Quo(new(big.Float).SetInt64(digits), new(big.Float).SetInt64(divisor))
	}
	exact, _ := new(big.Rat).SetString(text) // big.Float would round twice
	exp := f.SetRat(exact).MantExp(nil)
	c.require(longDoubleMinExp <= exp && exp <= longDoubleMaxExp, problem)
	return f
}

// parseShortDecimal reads a valid numeral such as "-1.25" as a fraction. It reports false for longer numerals and other forms.
func parseShortDecimal(text string) (digits, divisor int64, ok bool) {
	const maxDigits = 18
	if len(text) > maxDigits {
		return 0, 0, false
	}
	whole, decimals, _ := strings.Cut(text, ".")
	digits, err := strconv.ParseInt(whole+decimals, 10, 64)
	return digits, int64(math.Pow10(len(decimals))), err == nil
}

// addLongDoubles returns a sum as INCRBYFLOAT stores it: with up to 17 decimals, and no exponent.
func (c *call) addLongDoubles(a, b *big.Float) []byte {
	c.require(!a.IsInf() && !b.IsInf(), notFinite)
	sum := new(big.Float).Add(a, b)
	exp := sum.MantExp(nil)
	c.require(exp <= longDoubleMaxExp, notFinite)
	if exp < -64 {
		return []byte("0") // Text would first work out thousands of digits
	}
	c.charge(longDoubleSteps + max(exp, 0))
	text := strings.TrimSuffix(strings.TrimRight(sum.Text('f', 17), "0"), ".")
	if text == "-0" {
		text = "0"
	}
	return []byte(text)
}

// maxTimeout can be added to the current time without an overflow.
const maxTimeout = 100 * 365 * 24 * time.Hour

// timeout reads the seconds of a blocking command, and rounds them up to milliseconds.
func (c *call) timeout(arg []byte) time.Duration {
	f := c.longDouble(string(arg), badTimeout)
	milliseconds, _ := f.Mul(f, big.NewFloat(1000)).Int64()
	if f.Cmp(new(big.Float).SetInt64(milliseconds)) > 0 {
		milliseconds++ // an overflow becomes negative, as it does in Redis
	}
	c.require(milliseconds >= 0, negativeTimeout)
	return time.Duration(min(milliseconds, maxTimeout.Milliseconds())) * time.Millisecond
}
