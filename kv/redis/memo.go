package redis

// Some reads visit a whole value for an answer that Redis has stored. A replica remembers such answers until the value changes.
// That is not replicated, so a command charges the same steps whether or not its answer was remembered.

// A versionedKeyspace is a [Keyspace] whose values can be recognized without reading them.
type versionedKeyspace interface {
	// FinalVersion returns a number that no other value of the key has, or zero.
	FinalVersion(key []byte) uint64
}

// A memo holds the last answer about each of some keys.
type memo map[string]memoEntry

type memoEntry struct {
	question memoQuestion
	answer   int64
}

type memoQuestion struct {
	command *Command
	db      uint8
	version uint64
}

const (
	maxMemoEntries, maxMemoKeyBytes = 1024, 128
	// leastMemoItems is the number of bytes or elements from which an answer is worth remembering.
	leastMemoItems = 64
)

// remember returns the result of compute, which must depend only on the value at key and charge nothing. The value has the given
// number of bytes or elements.
func (c *call) remember(key []byte, items int, compute func() int64) int64 {
	question := memoQuestion{command: c.command, db: c.selected()}
	if keys, ok := c.keys.(versionedKeyspace); ok && items >= leastMemoItems && len(key) <= maxMemoKeyBytes {
		question.version = keys.FinalVersion(key)
	}
	if question.version == 0 {
		return compute()
	}
	if known := c.env.memo[string(key)]; known.question == question {
		return known.answer
	}
	if c.env.memo == nil || len(c.env.memo) == maxMemoEntries {
		c.env.memo = memo{}
	}
	answer := compute()
	c.env.memo[string(key)] = memoEntry{question, answer}
	return answer
}
