package level

// The longest key below [Limits], and from that level on. A key that exceeds ShortKeyBytes is called long.
const (
	ShortKeyBytes = 16 << 10
	LongKeyBytes  = 256 << 10
)

// MaxKeyBytes returns the length of the longest key at a level.
func MaxKeyBytes(level uint64) int {
	if level < Limits {
		return ShortKeyBytes
	}
	return LongKeyBytes
}
