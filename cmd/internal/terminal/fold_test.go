package terminal

import (
	"fmt"
	"strings"
	"testing"
)

func TestFold(t *testing.T) {
	const text = "runs   1\n  progress at 1s: no partition accepted a write\nreplay: understudy sim replay calm\n"
	for width, want := range map[int]string{
		0:  text,
		30: "runs   1\n  progress at 1s: no\n      partition accepted a\n      write\nreplay: understudy sim replay calm\n",
	} {
		var out strings.Builder
		w := Fold(&out, width, "understudy ")
		fmt.Fprint(w, text[:20])
		fmt.Fprint(w, text[20:])
		if out.String() != want {
			t.Errorf("width %d: got %q, want %q", width, &out, want)
		}
	}
}
