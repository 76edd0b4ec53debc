// Package reply writes and reads the replies of the Redis protocol.
package reply

import (
	"math"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/raft/field"
)

// A Writer appends replies to Buf, in one of the two versions of the protocol. What version 2 has no
// type for is written as Redis does it: a map as a flat array, a null as a null bulk string, a double as
// a bulk string.
type Writer struct {
	Buf   []byte
	RESP3 bool
	// Sharing, unless nil, collects long strings instead of Buf.
	Sharing *Sharing
}

// Sharing lets a [Writer] refer to long strings instead of copying them. They must not change until they have been sent.
type Sharing struct {
	MinBytes int // shorter strings are copied
	Strings  []SharedString
}

// A SharedString belongs before the byte of [Writer.Buf] at Offset.
type SharedString struct {
	Offset int
	Bytes  []byte
}

// Raw appends bytes as they are, such as a reply that another Writer has encoded. Their beginning is always in Buf.
func (w *Writer) Raw(b []byte) {
	const copiedBytes = 64
	s := w.Sharing
	if s == nil || len(b) < s.MinBytes || len(b) <= copiedBytes {
		w.Buf = field.AppendLong(w.Buf, b, nil)
		return
	}
	w.Buf = append(w.Buf, b[:copiedBytes]...)
	s.Strings = append(s.Strings, SharedString{len(w.Buf), b[copiedBytes:]})
}

func (w *Writer) line(kind byte, text string) {
	w.Buf = append(w.Buf, kind)
	w.Buf = append(w.Buf, text...)
	w.Buf = append(w.Buf, '\r', '\n')
}

// Header appends the line that announces n bytes or elements of the given kind, such as '$'.
func (w *Writer) Header(kind byte, n int64) {
	w.Buf = append(w.Buf, kind)
	w.Buf = strconv.AppendInt(w.Buf, n, 10)
	w.Buf = append(w.Buf, '\r', '\n')
}

// Status appends a short text without line breaks.
func (w *Writer) Status(text string) { w.line('+', text) }

// OK appends the status OK.
func (w *Writer) OK() { w.Status("OK") }

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

// Error appends an error: its code in capitals, then a text for people.
func (w *Writer) Error(text string) { w.line('-', lineBreaks.Replace(text)) }

// Integer appends n.
func (w *Writer) Integer(n int64) { w.Header(':', n) }

// Count appends n as an integer.
func (w *Writer) Count(n int) { w.Integer(int64(n)) }

// Boolean appends the integer 1 or 0.
func (w *Writer) Boolean(set bool) {
	if set {
		w.Integer(1)
	} else {
		w.Integer(0)
	}
}

// Double appends f as [FormatDouble] writes it.
func (w *Writer) Double(f float64) {
	if w.RESP3 {
		w.line(',', FormatDouble(f))
	} else {
		w.Text(FormatDouble(f))
	}
}

// FormatDouble writes f as Redis 7.0 does: with up to 17 digits.
func FormatDouble(f float64) string {
	switch {
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	}
	return strconv.FormatFloat(f, 'g', 17, 64)
}

// Bulk appends a bulk string.
func (w *Writer) Bulk(b []byte) {
	w.Header('$', int64(len(b)))
	if w.Sharing == nil {
		w.Buf = field.AppendLong(w.Buf, b, nil)
	} else {
		w.Raw(b)
	}
	w.Buf = append(w.Buf, '\r', '\n')
}

// Text appends a bulk string.
func (w *Writer) Text(s string) {
	w.Header('$', int64(len(s)))
	w.Buf = append(w.Buf, s...)
	w.Buf = append(w.Buf, '\r', '\n')
}

// Value appends a bulk string, or null for nil.
func (w *Writer) Value(b []byte) {
	if b == nil {
		w.Null()
		return
	}
	w.Bulk(b)
}

// Null appends what stands in the place of a bulk string.
func (w *Writer) Null() { w.null("$-1\r\n") }

// NullArray appends what stands in the place of an array.
func (w *Writer) NullArray() { w.null("*-1\r\n") }

func (w *Writer) null(resp2 string) {
	if w.RESP3 {
		w.Buf = append(w.Buf, "_\r\n"...)
	} else {
		w.Buf = append(w.Buf, resp2...)
	}
}

// Array announces n elements.
func (w *Writer) Array(n int) { w.Header('*', int64(n)) }

// Map announces n pairs of a key and a value.
func (w *Writer) Map(n int) {
	if w.RESP3 {
		w.Header('%', int64(n))
	} else {
		w.Array(2 * n)
	}
}

// Set announces n elements without order.
func (w *Writer) Set(n int) {
	if w.RESP3 {
		w.Header('~', int64(n))
	} else {
		w.Array(n)
	}
}

// Pairs announces n pairs, each of which begins with [Writer.Pair]. They are arrays in version 3, and
// flat in version 2.
func (w *Writer) Pairs(n int) {
	if !w.RESP3 {
		n *= 2
	}
	w.Array(n)
}

// Pair begins one of [Writer.Pairs].
func (w *Writer) Pair() {
	if w.RESP3 {
		w.Array(2)
	}
}

// Verbatim appends text of several lines for people, such as that of INFO.
func (w *Writer) Verbatim(s string) {
	if !w.RESP3 {
		w.Text(s)
		return
	}
	const kind = "txt:"
	w.Header('=', int64(len(kind)+len(s)))
	w.Buf = append(w.Buf, kind...)
	w.Buf = append(w.Buf, s...)
	w.Buf = append(w.Buf, '\r', '\n')
}
