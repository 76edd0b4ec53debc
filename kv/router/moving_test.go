package router

import (
	"fmt"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

func TestOnlyKeysJustAfterTheCursorAreAboutToMove(t *testing.T) {
	forward := ring.Layout{Count: 1, Next: 2, Until: "key:200"}
	reversal := ring.Layout{Count: 1, Next: 2, From: "key:100", Until: "key:200"}
	for _, c := range []struct {
		layout ring.Layout
		key    string
		want   bool
	}{
		{forward, "key:199", false},
		{forward, "key:200", true},
		{forward, "key:215", true},
		{forward, "key:300", false},
		{reversal, "key:105", true},
		{reversal, "key:200", false},
	} {
		var s keySample
		for i := range sampledKeys {
			s.isAboutToMove(fmt.Appendf(nil, "key:%03d", 10*i), c.layout)
		}
		if got := s.isAboutToMove([]byte(c.key), c.layout); got != c.want {
			t.Errorf("%q under %+v: got %t, want %t", c.key, c.layout, got, c.want)
		}
	}
}
