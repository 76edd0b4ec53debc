package lua

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Processors disagree about the sign and payload of NaN, and about converting a number that no integer can hold. The
// functions of this file hide both differences. Every conversion of a number to text, bytes or an integer must go
// through them.

// toInt64 truncates n. Like an x86 processor, it returns the least integer if n is out of range.
func toInt64(n float64) int64 {
	if n >= -(1<<63) && n < 1<<63 {
		return int64(n)
	}
	return math.MinInt64
}

// toUint64 converts n as C does on x86.
func toUint64(n float64) uint64 {
	if n >= 1<<63 {
		return uint64(toInt64(n-(1<<63))) ^ 1<<63
	}
	return uint64(toInt64(n))
}

func doubleBits(n float64) uint64 {
	if n != n {
		return 0xfff8 << 48
	}
	return math.Float64bits(n)
}

func floatBits(n float64) uint32 {
	if n != n {
		return 0xffc0 << 16
	}
	return math.Float32bits(float32(n))
}

// modulo is Lua's % operator. The conversion keeps the compiler from fusing the product with the difference.
func modulo(a, b float64) float64 { return a - float64(math.Floor(a/b)*b) }

// appendNumber appends n as C's %g does with the given precision, which is from 1 to 17.
func (m *Machine) appendNumber(dst []byte, n float64, precision int) []byte {
	if i := toInt64(n); precision >= 14 && float64(i) == n && -1e14 < n && n < 1e14 && doubleBits(n) != 1<<63 {
		m.step(4)
		return strconv.AppendInt(dst, i, 10)
	}
	if name := nonFinite(n); name != "" {
		return append(dst, name...)
	}
	m.step(20)
	return strconv.AppendFloat(dst, n, 'g', precision, 64)
}

// appendArgument appends n as the argument of a command.
func (m *Machine) appendArgument(dst []byte, n float64) []byte {
	if m.edition < ThirdEdition || nonFinite(n) != "" {
		return m.appendNumber(dst, n, 17)
	}
	if i := toInt64(n); float64(i) == n && max(n, -n) <= 1<<62 {
		m.step(4)
		return strconv.AppendInt(dst, i, 10)
	}
	m.step(20)
	mantissa, power, _ := strings.Cut(strconv.FormatFloat(n, 'e', -1, 64), "e")
	exponent, _ := strconv.Atoi(power)
	_, fraction, _ := strings.Cut(mantissa, ".")
	// Redis uses an exponent for more than seven trailing zeros, and for more than six decimals unless the number is near 1.
	zeros := exponent - len(fraction)
	if (zeros >= -6 && zeros <= 7) || max(exponent, -exponent) < 4 {
		return strconv.AppendFloat(dst, n, 'f', -1, 64)
	}
	return fmt.Appendf(dst, "%se%+d", mantissa, exponent)
}

// nonFinite returns the name of an infinity or NaN, and "" for other numbers.
func nonFinite(n float64) string {
	switch {
	case n != n:
		return "nan"
	case n > math.MaxFloat64:
		return "inf"
	case n < -math.MaxFloat64:
		return "-inf"
	}
	return ""
}

// parseNumber converts a string that holds one number and any surrounding space.
func parseNumber(s string, step func(int)) (float64, bool) {
	s = s[span(s, spaces, step):]
	n, length := scanNumber(s, step)
	return n, length > 0 && byteAt(s, length+span(s[length:], spaces, step)) == 0
}

// span returns the number of leading bytes of s that are in a class.
func span(s string, in *byteClass, step func(int)) int {
	i := 0
	for i < len(s) && in[s[i]] {
		if i++; i%chargeInterval == 0 {
			step(chargeInterval)
		}
	}
	if rest := i % chargeInterval; rest > 3 {
		step(rest / 2)
	}
	return i
}

// longArithmeticSteps is the cost of converting between n and decimal digits, for which strconv may need
// arbitrary-precision arithmetic. That time grows with the square of the exponent.
func longArithmeticSteps(n float64) int {
	_, exponent := math.Frexp(n)
	if n == 0 || math.IsInf(n, 0) { // an extreme exponent may have been rounded to zero or infinity
		exponent = 1100
	}
	return 60 + exponent*exponent/200
}

// scanNumber converts the longest prefix of s that C's strtod accepts, and returns its length.
func scanNumber(s string, step func(int)) (n float64, length int) {
	start, sign := 0, 1.0
	switch byteAt(s, 0) {
	case '-':
		start, sign = 1, -1
	case '+':
		start = 1
	}
	if isLetter(byteAt(s, start)) {
		switch rest := s[start:]; {
		case hasPrefixFold(rest, "infinity"):
			return math.Inf(int(sign)), start + len("infinity")
		case hasPrefixFold(rest, "inf"):
			return math.Inf(int(sign)), start + len("inf")
		case hasPrefixFold(rest, "nan"):
			return math.NaN(), start + len("nan")
		}
		return 0, 0
	}
	i, digit, exponent := start, decimalDigits, byte('e')
	if hasPrefixFold(s[i:], "0x") && (isHex(byteAt(s, i+2)) || (byteAt(s, i+2) == '.' && isHex(byteAt(s, i+3)))) {
		i, digit, exponent = i+2, hexDigits, 'p'
	}
	digits := span(s[i:], digit, step)
	if i += digits; byteAt(s, i) == '.' {
		fraction := span(s[i+1:], digit, step)
		i, digits = i+1+fraction, digits+fraction
	}
	if digits == 0 {
		return 0, 0
	}
	mantissa := i
	if byteAt(s, i)|0x20 == exponent {
		j := i + 1
		if c := byteAt(s, j); c == '-' || c == '+' {
			j++
		}
		if count := span(s[j:], decimalDigits, step); count > 0 {
			i = j + count
		}
	}
	if i > maxNumeralBytes {
		return 0, 0
	}
	text := s[:i]
	if exponent == 'p' && i == mantissa {
		text += "p0"
	}
	n, _ = strconv.ParseFloat(text, 64) // out of range is infinite, as in C
	switch {
	case digits > 19:
		step(longArithmeticSteps(n) + 500 + 4*i)
	case i > mantissa:
		step(longArithmeticSteps(n))
	default:
		step(6)
	}
	return n, i
}

// maxNumeralBytes bounds the time of one conversion, which cannot be suspended.
const maxNumeralBytes = 64 << 10

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}
