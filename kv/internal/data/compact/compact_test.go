package compact

import (
	"bytes"
	"testing"
)

func TestSliceIsTheOriginal(t *testing.T) {
	text := []byte("abcdef")
	for _, want := range [][]byte{nil, {}, text, text[:0], text[2:4], text[2:4:5], text[len(text):]} {
		b := Of(want)
		got := b.Slice()
		if !bytes.Equal(got, want) || b.Len() != len(want) || cap(got) != cap(want) || (got == nil) != (want == nil) {
			t.Errorf("%#v with capacity %d came back as %#v with capacity %d", want, cap(want), got, cap(got))
		}
		if len(want) > 0 && &got[0] != &want[0] {
			t.Errorf("%q was copied", want)
		}
	}
}
