package sim

import (
	"encoding/binary"
	"math/bits"
	"time"
)

// A Seed is the source of all randomness in a world.
type Seed uint64

// Stream returns the random generator for one purpose, such as "loss". The keys select one of several generators for
// that purpose, for example by the two ends of a link. Streams with different purposes or keys are independent, so
// drawing more or fewer numbers from one stream changes no other.
func (s Seed) Stream(purpose string, keys ...uint64) *Stream {
	h := mix(uint64(s), mixString(0, purpose))
	for _, key := range keys {
		h = mix(h, key)
	}
	return &Stream{state: h}
}

// A Stream is a sequence of random numbers (splitmix64). All its arithmetic is on
// integers, or exact, so it gives the same numbers on every machine.
type Stream struct{ state uint64 }

// Uint64 returns 64 random bits.
func (s *Stream) Uint64() uint64 {
	s.state += 0x9e3779b97f4a7c15
	z := s.state
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// IntN returns a number in [0, n). It panics if n is not positive.
func (s *Stream) IntN(n int) int {
	if n <= 0 {
		panic("sim: the argument of IntN must be positive")
	}
	hi, _ := bits.Mul64(s.Uint64(), uint64(n))
	return int(hi)
}

// Chance returns true with probability p.
func (s *Stream) Chance(p float64) bool {
	return float64(s.Uint64()>>11) < p*(1<<53)
}

// Between returns a uniformly distributed duration in [low, high].
func (s *Stream) Between(low, high time.Duration) time.Duration {
	if high <= low {
		return low
	}
	hi, _ := bits.Mul64(s.Uint64(), uint64(high-low)+1)
	return low + time.Duration(hi)
}

// Exp returns a duration that is exponentially distributed with the given mean, like the time between independent
// events. It never exceeds 45 times the mean.
func (s *Stream) Exp(mean time.Duration) time.Duration {
	if mean <= 0 {
		return 0
	}
	const ln2 = 0xb17217f7 // ln 2 as a multiple of 2^-32
	hi, lo := bits.Mul64(minusLog2(s.Uint64()|1), ln2)
	nats := hi<<32 | lo>>32
	hi, lo = bits.Mul64(nats, uint64(mean))
	return time.Duration(hi<<32 | lo>>32)
}

// minusLog2 returns -log2(u/2^64) as a multiple of 2^-32, with an error below one
// percent of a bit. The standard library's logarithm may round differently on
// another processor, and one bit of difference would break a replay there.
func minusLog2(u uint64) uint64 {
	zeros := bits.LeadingZeros64(u)
	f := u << zeros << 1 >> 32 // the fraction f of u = 2^k (1+f)
	const bulge = 0x57f4d9e4   // log2(1+f) is about f + 0.3436 f (1-f)
	g := f * (1<<32 - f) >> 32
	return uint64(zeros+1)<<32 - f - g*bulge>>32
}

// The running hash of a trace only has to distinguish different runs. It multiplies the input, mixed with two odd
// constants, and folds the 128-bit product, which processes several bytes per cycle.
const (
	hashA = 0xa0761d6478bd642f
	hashB = 0xe7037ed1a0b428db
)

// mix returns h with x folded in. The result depends on the order of the inputs.
func mix(h, x uint64) uint64 {
	hi, lo := bits.Mul64(h^hashA, x^hashB)
	return (hi ^ lo) + bits.RotateLeft64(h, 23)
}

// mixBytes returns h with b and its length folded in.
func mixBytes(h uint64, b []byte) uint64 {
	h = mix(h, uint64(len(b)))
	for len(b) >= 8 {
		h = mix(h, binary.LittleEndian.Uint64(b))
		b = b[8:]
	}
	switch n := len(b); {
	case n == 0:
		return h
	case n >= 4: // two reads, one from each end, which may overlap
		head, tail := binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[n-4:])
		return mix(h, uint64(head)|uint64(tail)<<(8*(n-4)))
	default:
		return mix(h, uint64(b[0])|uint64(b[n/2])<<(8*(n/2))|uint64(b[n-1])<<(8*(n-1)))
	}
}

// mixString returns h with s and its length folded in.
func mixString(h uint64, s string) uint64 {
	h = mix(h, uint64(len(s)))
	for len(s) >= 8 {
		h = mix(h, uint64(s[0])|uint64(s[1])<<8|uint64(s[2])<<16|uint64(s[3])<<24|
			uint64(s[4])<<32|uint64(s[5])<<40|uint64(s[6])<<48|uint64(s[7])<<56)
		s = s[8:]
	}
	switch n := len(s); {
	case n == 0:
		return mix(h, 0)
	case n >= 4:
		head := uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24
		s = s[n-4:]
		tail := uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24
		return mix(h, head|tail<<(8*(n-4)))
	default:
		return mix(h, uint64(s[0])|uint64(s[n/2])<<(8*(n/2))|uint64(s[n-1])<<(8*(n-1)))
	}
}
