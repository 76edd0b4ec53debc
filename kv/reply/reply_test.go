package reply

import (
	"math"
	"testing"
)

func TestBothVersions(t *testing.T) {
	for _, row := range []struct {
		write      func(*Writer)
		two, three string
	}{
		{(*Writer).OK, "+OK\r\n", "+OK\r\n"},
		{(*Writer).NullArray, "*-1\r\n", "_\r\n"},
		{func(w *Writer) { w.Error("ERR a\r\nb") }, "-ERR a  b\r\n", "-ERR a  b\r\n"},
		{func(w *Writer) { w.Integer(-5) }, ":-5\r\n", ":-5\r\n"},
		{func(w *Writer) { w.Double(0.1) }, "$19\r\n0.10000000000000001\r\n", ",0.10000000000000001\r\n"},
		{func(w *Writer) { w.Double(1e16) }, "$17\r\n10000000000000000\r\n", ",10000000000000000\r\n"},
		{func(w *Writer) { w.Double(math.Inf(-1)) }, "$4\r\n-inf\r\n", ",-inf\r\n"},
		{func(w *Writer) { w.Value([]byte{}) }, "$0\r\n\r\n", "$0\r\n\r\n"},
		{func(w *Writer) { w.Value(nil) }, "$-1\r\n", "_\r\n"},
		{func(w *Writer) { w.Map(2) }, "*4\r\n", "%2\r\n"},
		{func(w *Writer) { w.Set(2) }, "*2\r\n", "~2\r\n"},
		{func(w *Writer) { w.Pairs(3); w.Pair() }, "*6\r\n", "*3\r\n*2\r\n"},
		{func(w *Writer) { w.Verbatim("a\nb") }, "$3\r\na\nb\r\n", "=7\r\ntxt:a\nb\r\n"},
	} {
		two, three := Writer{}, Writer{RESP3: true}
		row.write(&two)
		row.write(&three)
		if string(two.Buf) != row.two || string(three.Buf) != row.three {
			t.Errorf("got %q and %q, want %q and %q", two.Buf, three.Buf, row.two, row.three)
		}
	}
}
