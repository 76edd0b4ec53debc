package hyperloglog

import (
	"bytes"
	"fmt"
	"testing"
)

func TestAddSparseWritesWhatEncodeWrites(t *testing.T) {
	for seed := range 3 {
		var s Sketch
		for i, encoded := 0, s.Encode(); !IsDense(encoded); i++ {
			element := fmt.Append(nil, seed, i)
			got, ok := AddSparse(encoded, element)
			changes := s.Add(element)
			encoded = s.Encode()
			if ok == IsDense(encoded) || (ok && changes && !bytes.Equal(got, encoded)) || (!changes && got != nil) {
				t.Fatalf("seed %d, element %d: got %d bytes and %t, want %d bytes", seed, i, len(got), ok, len(encoded))
			}
			if estimate, _ := Estimate(encoded); estimate != s.Estimate() {
				t.Fatalf("seed %d, element %d: the estimate is %d, want %d", seed, i, estimate, s.Estimate())
			}
		}
	}
}

func FuzzAddSparse(f *testing.F) {
	for _, runs := range []string{"", "\x7f", "\x7f\xff", "\x7f\xff\x80", "\x00\x80\x80\x7f\xfc", "\x5f\xff\x5f\xff"} {
		f.Add([]byte(runs), []byte("element"))
	}
	f.Fuzz(func(t *testing.T, runs, element []byte) {
		encoded := append(new(Sketch).Encode()[:HeaderBytes], runs...)
		var want, got Sketch
		valid := want.Merge(encoded)
		if estimate, ok := Estimate(encoded); ok != valid || (valid && estimate != want.Estimate()) {
			t.Fatalf("Estimate returned %d and %t", estimate, ok)
		}
		changed, ok := AddSparse(encoded, element)
		switch changes := want.Add(element); {
		case !ok:
		case !valid || changes != (changed != nil):
			t.Fatalf("valid: %t, changes: %t, result: %q", valid, changes, changed)
		case changes && (!got.Merge(changed) || got != want):
			t.Fatalf("%q has the wrong registers", changed)
		}
	})
}
