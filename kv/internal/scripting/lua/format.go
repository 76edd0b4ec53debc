package lua

import (
	"math"
	"strconv"
	"strings"
)

// A directive is a conversion of string.format, such as %-5.2f.
type directive struct {
	flags     uint32 // see [flagBit]
	width     int
	precision int // or -1
	verb      byte
}

var formatFlags = classOf(func(c byte) bool { return strings.IndexByte("-+ #0", c) >= 0 })

// flagBit returns the bit of one of formatFlags.
func flagBit(flag byte) uint32 { return 1 << (flag - ' ') }

func (d directive) has(flag byte) bool { return d.flags&flagBit(flag) != 0 }

func stringFormat(c call) {
	format, out := c.stringArg(1), buffer{m: c.Machine}
	for arg := 1; ; {
		end := strings.IndexByte(format, '%')
		if end < 0 {
			out.add(format)
			break
		}
		out.add(format[:end])
		rest := format[end+1:]
		if byteAt(rest, 0) == '%' {
			out.addByte('%')
			format = rest[1:]
			continue
		}
		if arg++; arg > c.args {
			c.failArg(arg, "no value")
		}
		var d directive
		d, format = c.directive(rest)
		c.step(12)
		c.convert(&out, d, arg)
	}
	c.push(out.value())
}

// directive parses what follows a %, and returns the rest of the format.
func (c call) directive(s string) (directive, string) {
	if verb := byteAt(s, 0); isLetter(verb) {
		return directive{precision: -1, verb: verb}, s[1:]
	}
	i := span(s, formatFlags, c.step)
	if i > 5 {
		c.fail("invalid format (repeated flags)")
	}
	twoDigits := func() (n int) {
		for end := i + 2; i < end && isDigit(byteAt(s, i)); i++ {
			n = 10*n + digitValue(s[i])
		}
		return n
	}
	d := directive{precision: -1}
	for _, flag := range []byte(s[:i]) {
		d.flags |= flagBit(flag)
	}
	d.width = twoDigits()
	if byteAt(s, i) == '.' {
		i++
		d.precision = twoDigits()
	}
	if d.verb = byteAt(s, i); isDigit(d.verb) {
		c.fail("invalid format (width or precision too long)")
	}
	return d, s[min(i+1, len(s)):]
}

func (c call) convert(out *buffer, d directive, arg int) {
	switch d.verb {
	case 'd', 'i':
		var digits [20]byte
		n := c.longArg(arg)
		d.integer(out, d.sign(n < 0), strings.TrimPrefix(string(strconv.AppendInt(digits[:0], n, 10)), "-"))
	case 'u':
		d.integer(out, "", strconv.FormatUint(toUint64(c.numberArg(arg)), 10))
	case 'o':
		d.integer(out, "", strconv.FormatUint(toUint64(c.numberArg(arg)), 8))
	case 'x', 'X':
		n, prefix := toUint64(c.numberArg(arg)), ""
		if d.has('#') && n != 0 {
			prefix = d.inCase("0x")
		}
		d.integer(out, prefix, d.inCase(strconv.FormatUint(n, 16)))
	case 'e', 'E', 'f', 'g', 'G':
		d.float(out, c.numberArg(arg))
	case 'c':
		var code byte
		if n := c.longArg(arg); n == int64(int32(n)) {
			code = byte(n)
		}
		if code != 0 {
			d.pad(out, "", string([]byte{code}), false)
		} else if !d.has('-') { // Lua keeps only what precedes a zero byte
			out.add(strings.Repeat(" ", max(d.width-1, 0)))
		}
	case 's':
		s := c.stringArg(arg)
		if d.precision >= 0 {
			s = s[:min(len(s), d.precision)]
		}
		if len(s) < 100 {
			s = beforeZero(s)
		}
		d.pad(out, "", s, false)
	case 'q':
		quote(out, c.stringArg(arg))
	default:
		c.fail("invalid option '%%%s' to 'format'", beforeZero(string([]byte{d.verb})))
	}
}

func (d directive) sign(negative bool) string {
	switch {
	case negative:
		return "-"
	case d.has('+'):
		return "+"
	case d.has(' '):
		return " "
	}
	return ""
}

func (d directive) inCase(s string) string {
	if isUpper(d.verb) {
		return strings.ToUpper(s)
	}
	return s
}

// pad fills the width, with zeros between prefix and body if the flag asks for them and they are allowed.
func (d directive) pad(out *buffer, prefix, body string, zeros bool) {
	missing := max(d.width-len(prefix)-len(body), 0)
	switch {
	case d.has('-'):
		out.add(prefix)
		out.add(body)
		out.add(strings.Repeat(" ", missing))
	case zeros && d.has('0'):
		out.add(prefix + strings.Repeat("0", missing))
		out.add(body)
	case missing == 0:
		out.add(prefix)
		out.add(body)
	default:
		out.add(strings.Repeat(" ", missing) + prefix)
		out.add(body)
	}
}

func (d directive) integer(out *buffer, prefix, digits string) {
	if d.precision == 0 && digits == "0" {
		digits = ""
	}
	if d.precision > len(digits) {
		digits = strings.Repeat("0", d.precision-len(digits)) + digits
	}
	if d.verb == 'o' && d.has('#') && byteAt(digits, 0) != '0' {
		digits = "0" + digits
	}
	d.pad(out, prefix, digits, d.precision < 0)
}

func (d directive) float(out *buffer, n float64) {
	sign := d.sign(n == n && math.Signbit(n))
	n = math.Abs(n)
	if name := nonFinite(n); name != "" {
		d.pad(out, sign, d.inCase(name), false)
		return
	}
	verb, precision := d.verb|0x20, d.precision
	if precision < 0 {
		precision = 6
	}
	if n != 0 {
		out.m.step(longArithmeticSteps(n))
	}
	if verb == 'g' {
		precision = max(precision, 1)
	}
	if verb == 'g' && d.has('#') { // keeps trailing zeros
		_, power, _ := strings.Cut(strconv.FormatFloat(n, 'e', precision-1, 64), "e")
		if x, _ := strconv.Atoi(power); x >= -4 && x < precision {
			verb, precision = 'f', precision-1-x
		} else {
			verb, precision = 'e', precision-1
		}
	}
	text := strconv.FormatFloat(n, verb, precision, 64)
	if d.has('#') && precision == 0 {
		point := len(text)
		if verb == 'e' {
			point = 1
		}
		text = text[:point] + "." + text[point:]
	}
	d.pad(out, sign, d.inCase(text), true)
}

func quote(out *buffer, s string) {
	out.addByte('"')
	for i := range len(s) {
		switch c := s[i]; c {
		case '"', '\\', '\n':
			out.addByte('\\')
			out.addByte(c)
		case '\r':
			out.add(`\r`)
		case 0:
			out.add(`\000`)
		default:
			out.addByte(c)
		}
	}
	out.addByte('"')
}
