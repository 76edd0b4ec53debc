package blackbox

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
)

// StringsReadWhole requires that a read of a long string returns a value that the string had during the read, although
// the node fetches it in parts (docs/limits.md).
const StringsReadWhole = "strings-read-whole"

// A longString is a key that one client changes while others read it.
type longString struct {
	key string
	// versions begin with the empty string. Only the last may have an unknown outcome.
	versions []stringVersion
	reads    []stringRead
}

// A stringVersion is the value after a write.
type stringVersion struct {
	value        []byte
	began, ended time.Duration
}

// A stringRead is the reply to a read of the bytes from start to end, inclusive.
type stringRead struct {
	how          string
	start, end   int
	value        []byte
	began, ended time.Duration
}

func runStrings(w *workload) {
	const writesPerKey, readers = 8, 2
	// The size is above the threshold of a simulation that scales it down, and sometimes above a chunk of the store.
	size := pick(w.rand, []int{200, 2000, 20_000, 140_000})
	if large := w.Conditions.LargeBytes; w.GoClient != nil && large < cheapLargeBytes { // a download then has several parts
		size = max(size, 2*large)
	}
	if limitsSpace(w.Conditions) {
		size = 200
	}
	if part := w.Conditions.PartBytes; part > 0 {
		size = 4 * part
	}
	var all []*longString
	begin := func() *longString {
		all = append(all, &longString{key: fmt.Sprint(w.name, ":", len(all)), versions: make([]stringVersion, 1)})
		return all[len(all)-1]
	}
	current := begin()
	var d downloader
	if w.GoClient != nil {
		w.spawn(options{}, d.connect)
	}
	w.spawn(options{}, func(c *client) {
		for c.pause() {
			// The readers start with the write, so that they meet it.
			s := current
			for range c.rand.IntN(readers + 1) {
				w.spawn(options{}, func(c *client) {
					c.sleep(time.Duration(c.rand.Int64N(int64(4 * burstPause))))
					if d.isConnected() && c.rand.IntN(3) == 0 {
						d.read(c, s)
					} else {
						s.read(c, size)
					}
				})
			}
			if !s.write(c, size) || len(s.versions) > writesPerKey {
				current = begin()
			}
			if d.isConnected() { // followers have yet to learn that the write is committed
				w.spawn(options{}, func(c *client) { d.read(c, s) })
			}
		}
	})
	w.join()
	reads := 0
	for _, s := range all {
		w.fail(s.check()...)
		reads += len(s.reads)
	}
	w.require(reads > 0, "no string was read")
}

// write changes the string. It reports false if the outcome is unknown.
func (s *longString) write(c *client, size int) bool {
	value := bytes.Clone(s.versions[len(s.versions)-1].value)
	mark := func(n int) string { return strings.Repeat(strconv.Itoa(len(s.versions)), n) }
	setRange := func(offset int, text string) command {
		value = append(value, make([]byte, max(offset+len(text)-len(value), 0))...)
		copy(value[offset:], text)
		return write("SETRANGE", s.key, offset, text)
	}
	var commands []command
	w := c.drawWay()
	switch kind := c.rand.IntN(6); {
	case kind == 0:
		value = []byte(mark(1 + c.rand.IntN(size)))
		commands = append(commands, write("SET", s.key, string(value)))
	case kind == 1:
		text := mark(1 + c.rand.IntN(size/4))
		value = append(value, text...)
		commands = append(commands, write("APPEND", s.key, text))
	case w.atomic(): // a read that mixes two versions sees only one of these changes
		commands = append(commands, setRange(0, mark(1)), setRange(size, mark(1)))
	default:
		commands = append(commands, setRange(c.rand.IntN(size), mark(1+c.rand.IntN(size/2))))
	}
	r := c.send(w, commands...)[0]
	version := stringVersion{value: value, began: r.began, ended: r.ended}
	if r.outcome == Unknown {
		version.ended = math.MaxInt64
	}
	if r.mayHaveRun() {
		s.versions = append(s.versions, version)
	}
	return r.outcome != Unknown
}

func (s *longString) read(c *client, size int) {
	got, one := stringRead{how: "a read", end: math.MaxInt32}, read("GET", s.key)
	if c.rand.IntN(2) == 0 {
		got.start = c.rand.IntN(size / 2)
		got.end = got.start + c.rand.IntN(size)
		one = read("GETRANGE", s.key, got.start, got.end)
	}
	// A node reads a value in parts if the replies before it take too much memory.
	for _, r := range c.pipeline(slices.Repeat([]command{one}, 1+c.rand.IntN(4))...) {
		if r.ok() {
			got.value, got.began, got.ended = r.Text, r.began, r.ended
			s.reads = append(s.reads, got)
		}
	}
}

func (s *longString) check() (violations []check.Violation) {
	for _, r := range s.reads {
		explained := false
		for i, v := range s.versions {
			replaced := i+1 < len(s.versions) && s.versions[i+1].ended < r.began
			part := v.value[min(r.start, len(v.value)) : min(r.end, len(v.value)-1)+1]
			explained = explained || (v.began < r.ended && !replaced && bytes.Equal(part, r.value))
		}
		if !explained {
			violations = append(violations, violation(StringsReadWhole, r.ended, "%s of %s from byte %d returned %s, which is from no value that the key had then",
				r.how, s.key, r.start, shorten(string(r.value))))
		}
	}
	return violations
}
