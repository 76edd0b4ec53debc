package hyperloglog

import (
	"encoding/binary"
	"fmt"
	"math"
)

// SelfTest adds a million elements in both ways. At each power of ten it checks that the results agree, survive
// encoding, and estimate within six standard errors.
func SelfTest() error {
	const standardError = 1.04 / 128 // the square root of the number of registers
	var s Sketch
	d, element := Dense{Encoded: (&Sketch{dense: true}).Encode()}, make([]byte, 8)
	for n, checkpoint := 1, 1; n <= 1_000_000; n++ {
		binary.LittleEndian.PutUint64(element, uint64(n))
		if s.Add(element) != d.Add(element) {
			return fmt.Errorf("the encodings disagree about element %d", n)
		}
		if n < checkpoint {
			continue
		}
		checkpoint *= 10
		for _, encoded := range [][]byte{s.Encode(), d.Encoded} {
			if decoded := new(Sketch); !decoded.Merge(encoded) || decoded.ranks != s.ranks {
				return fmt.Errorf("a sketch of %d elements changes when it is encoded", n)
			}
		}
		if estimate := s.Estimate(); math.Abs(float64(estimate)/float64(n)-1) > 6*standardError {
			return fmt.Errorf("%d elements are estimated as %d", n, estimate)
		}
	}
	return nil
}
