package cli

import (
	"bytes"
	"testing"
)

func TestStatusLine(t *testing.T) {
	var out bytes.Buffer
	l := NewStatusLine(&out)
	for _, line := range []string{"3 of 6 runs", "5 of 6 runs"} {
		l.Show(line, func(int) string { return "█" })
		l.Clear()
	}
	if want := "understudy: 3 of 6 runs\nunderstudy: 5 of 6 runs\n"; out.String() != want {
		t.Errorf("a log says %q, want %q", out.String(), want)
	}
}
