package hyperloglog

import "math"

// Estimate returns the approximate number of distinct elements. It uses the improved raw estimator from Otmar Ertl,
// "New cardinality estimation algorithms for HyperLogLog sketches" (2017). The result is the same on every processor.
func (s *Sketch) Estimate() int64 {
	var h histogram
	for r := s.ranks[:]; len(r) >= 4; r = r[4:] {
		h.addFour(r[0], r[1], r[2], r[3])
	}
	return h.estimate()
}

// Estimate is [Sketch.Estimate] for one encoded sketch. It reports false if the encoding is corrupt.
func Estimate(encoded []byte) (estimate int64, valid bool) {
	var h histogram
	if IsDense(encoded) {
		for p := encoded[HeaderBytes:]; len(p) >= 3; p = p[3:] {
			h.addFour(p[0], p[0]>>6|p[1]<<2, p[1]>>4|p[2]<<4, p[2]>>2)
		}
		return h.estimate(), true
	}
	h[0][0] = registers
	valid = visitSparse(encoded, func(_ int, rank uint8) {
		h[0][0]--
		h[0][rank]++
	})
	return h.estimate(), valid
}

// A histogram counts the registers with each rank. It has four parts, so that equal neighbours do not wait for each other.
type histogram [4][64]int32

func (h *histogram) addFour(a, b, c, d uint8) {
	h[0][a&63]++
	h[1][b&63]++
	h[2][c&63]++
	h[3][d&63]++
}

func (h *histogram) estimate() int64 {
	count := func(rank int) float64 { return float64(h[0][rank] + h[1][rank] + h[2][rank] + h[3][rank]) }

	z := float64(registers * tau(1-count(maxRank)/registers))
	for rank := maxRank - 1; rank > 0; rank-- {
		z = float64((z + count(rank)) * 0.5)
	}
	z += float64(registers * sigma(count(0)/registers))
	const alpha = 1 / (2 * math.Ln2)
	if estimate := math.Round(alpha * registers * registers / z); estimate < 1<<63 {
		return int64(estimate)
	}
	return math.MaxInt64 // all registers are saturated
}

// sigma corrects for the share x of registers that are zero. It is x + Σ x^(2^k) * 2^(k-1), for k from 1.
func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	sum := x
	for weight := 1.0; ; weight += weight {
		x = float64(x * x)
		next := sum + float64(x*weight)
		if next == sum {
			return sum
		}
		sum = next
	}
}

// tau corrects for the share 1-x of registers that are saturated. It is (1 - x - Σ (1 - x^(2^-k))² * 2^-k) / 3.
func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	sum := 1 - x
	for weight := 0.5; ; weight /= 2 {
		x = math.Sqrt(x)
		next := sum - float64(float64((1-x)*(1-x))*weight)
		if next == sum {
			return sum / 3
		}
		sum = next
	}
}
