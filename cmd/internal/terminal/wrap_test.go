package terminal

import "testing"

func TestWrap(t *testing.T) {
	for width, want := range map[int]string{
		0:  "NOTE  raise the --memory-budget now",
		15: "NOTE  raise the\n      --memory-budget\n      now",
		25: "NOTE  raise the\n      --memory-budget now",
	} {
		if got := Wrap("NOTE  ", "raise the --memory-budget now", width); got != want {
			t.Errorf("width %d: got %q, want %q", width, got, want)
		}
	}
}
