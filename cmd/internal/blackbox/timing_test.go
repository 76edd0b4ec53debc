package blackbox

import (
	"testing"
	"time"
)

// during returns a timing in milliseconds.
func during(began, ended time.Duration, outcome Outcome) timing {
	return timing{outcome: outcome, began: began * time.Millisecond, ended: ended * time.Millisecond}
}

func TestTimingsPrecede(t *testing.T) {
	second := during(1, 5, Succeeded)
	second.position = 1
	for _, test := range []struct {
		name string
		t, u timing
		want bool
	}{
		{"ended before", during(1, 2, Succeeded), during(3, 4, Unknown), true},
		{"overlapping", during(1, 4, Succeeded), during(3, 5, Succeeded), false},
		{"unknown", during(1, 2, Unknown), during(3, 4, Succeeded), false},
		{"earlier in a pipeline", during(1, 4, Succeeded), second, true},
		{"later in a pipeline", second, during(1, 4, Succeeded), false},
	} {
		if got := test.t.precedes(test.u); got != test.want {
			t.Errorf("%s: got %v", test.name, got)
		}
	}
}
