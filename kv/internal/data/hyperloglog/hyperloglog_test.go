package hyperloglog

import (
	"bytes"
	"fmt"
	"math"
	"testing"
)

func sketchOf(n int) *Sketch {
	s := new(Sketch)
	for i := range n {
		s.Add(fmt.Append(nil, "element:", i))
	}
	return s
}

// The expected values are those of Redis 7.0.15 after PFADD of the same elements.
func TestEstimatesAndLengthsAreThoseOfRedis(t *testing.T) {
	for _, c := range []struct{ elements, estimate, bytes int }{
		{0, 0, 18},
		{1, 1, 21},
		{7, 7, 39},
		{100, 99, 285},
		{1000, 997, 1897},
		{1600, 1604, 2886},
		{2000, 2004, 12304},
		{20000, 19986, 12304},
		{300000, 298112, 12304},
	} {
		s := sketchOf(c.elements)
		if estimate, length := s.Estimate(), len(s.Encode()); estimate != int64(c.estimate) || length != c.bytes {
			t.Errorf("%d elements: estimate %d in %d bytes, want %d in %d", c.elements, estimate, length, c.estimate, c.bytes)
		}
	}
}

func TestSelfTestPasses(t *testing.T) {
	if err := SelfTest(); err != nil {
		t.Error(err)
	}
}

func TestExtremeRanks(t *testing.T) {
	var s Sketch
	s.ranks[0] = maxSparseRank
	if IsDense(s.Encode()) {
		t.Errorf("the rank %d is not sparse", maxSparseRank)
	}
	s.ranks[0]++
	if !IsDense(s.Encode()) {
		t.Errorf("the rank %d is sparse", s.ranks[0])
	}
	for i := range s.ranks {
		s.ranks[i] = maxRank
	}
	if got := s.Estimate(); got != math.MaxInt64 {
		t.Errorf("a saturated sketch has the estimate %d", got)
	}
}

// FuzzDecode checks that whatever is accepted survives encoding, and that both ways of adding agree.
func FuzzDecode(f *testing.F) {
	for _, n := range []int{0, 3, 1000, 5000} {
		encoded := sketchOf(n).Encode()
		f.Add(encoded, []byte("one more"))
		f.Add(encoded[:len(encoded)-1], []byte{})
		f.Add(append(encoded, 0x83), []byte{})
	}
	f.Fuzz(func(t *testing.T, encoded, element []byte) {
		var s, again Sketch
		if !HasHeader(encoded, len(encoded)) || !s.Merge(encoded) {
			return
		}
		if len(encoded) > MaxBytes || s.Estimate() < 0 {
			t.Fatalf("%d bytes are accepted, with the estimate %d", len(encoded), s.Estimate())
		}
		changed := s.Add(element)
		result := s.Encode()
		if !HasHeader(result, len(result)) || !again.Merge(result) || again.ranks != s.ranks {
			t.Fatal("the encoded sketch differs")
		}
		if IsDense(encoded) {
			original, d := bytes.Clone(encoded), Dense{Encoded: encoded}
			if d.Add(element) != changed || !bytes.Equal(d.Encoded[HeaderBytes:], result[HeaderBytes:]) {
				t.Fatal("adding without decoding has another result")
			}
			if !bytes.Equal(encoded, original) {
				t.Fatal("adding has changed the stored string")
			}
		}
	})
}
