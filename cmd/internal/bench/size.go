package bench

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// A ByteSize is a flag value in bytes, written as 4096, 16KiB or 1.5GiB.
type ByteSize int64

// byteUnits are the units of a ByteSize, the largest first.
var byteUnits = []struct {
	name  string
	bytes ByteSize
}{
	{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"B", 1},
}

// Set implements pflag.Value.
func (s *ByteSize) Set(text string) error {
	unit, number := ByteSize(1), strings.TrimSpace(text)
	for _, u := range byteUnits {
		if rest, found := strings.CutSuffix(number, u.name); found {
			unit, number = u.bytes, strings.TrimSpace(rest)
			break
		}
	}
	n, err := strconv.ParseFloat(number, 64)
	if bytes := n * float64(unit); err != nil || !(bytes >= 0 && bytes <= math.MaxInt64/2) {
		return fmt.Errorf("%q is not a size such as 4096, 16KiB or 1GiB", text)
	}
	*s = ByteSize(n * float64(unit))
	return nil
}

// String implements pflag.Value. It uses the largest unit that fits, with up to two decimals.
func (s ByteSize) String() string {
	for _, u := range byteUnits {
		if s >= u.bytes {
			return strconv.FormatFloat(math.Round(float64(s)/float64(u.bytes)*100)/100, 'f', -1, 64) + u.name
		}
	}
	return "0"
}

// Type implements pflag.Value.
func (ByteSize) Type() string { return "size" }
