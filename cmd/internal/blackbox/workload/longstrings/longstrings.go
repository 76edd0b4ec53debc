// Package longstrings is the workload named strings. One client changes long strings while others read them, with Redis
// commands and with the Go client (download.go). Although such reads are done in parts, they must never mix two
// versions.
package longstrings

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// StringsReadWhole requires that a read of a long string returns a value that the string had during the read, although
// the node fetches it in parts (docs/reference/limits.md).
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

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	const writesPerKey, readers = 8, 2
	// The size is above the threshold for reading in parts when a simulation scales that down. Sometimes it also
	// exceeds a chunk of the store.
	size := driver.Pick(w.Rand, []int{200, 2000, 20_000, 140_000})
	if roundTrip := w.Conditions.FarRoundTrip; roundTrip > 0 {
		// A router fetches one piece per round trip, and a simulation may reduce the pieces to a kilobyte.
		const maxReadTime = 10 * time.Second
		if most := w.Conditions.LargeBytes / 2 * max(int(maxReadTime/roundTrip), 4); w.Excuses(exempt.ShortStrings, size > most) {
			size = most
		}
	}
	if large := w.Conditions.LargeBytes; w.GoClient != nil && large < driver.CheapLargeBytes { // so that a download has several parts
		size = max(size, 2*large)
	}
	if w.SavesSpace() {
		size = 200
	}
	if part := w.Conditions.PartBytes; part > 0 {
		size = 4 * part
	}
	var all []*longString
	begin := func() *longString {
		all = append(all, &longString{key: fmt.Sprint(w.Name, ":", len(all)), versions: make([]stringVersion, 1)})
		return all[len(all)-1]
	}
	current := begin()
	var d downloader
	if w.GoClient != nil {
		w.Spawn(driver.Options{}, d.connect)
	}
	w.Spawn(driver.Options{}, func(c *driver.Client) {
		for c.TakePause() {
			// The readers start together with the write, so that they overlap with it.
			s := current
			for range c.Rand.IntN(readers + 1) {
				w.Spawn(driver.Options{}, func(c *driver.Client) {
					c.Sleep(time.Duration(c.Rand.Int64N(int64(4 * driver.BurstPause))))
					if d.isConnected() && c.Rand.IntN(3) == 0 {
						d.read(c, s)
					} else {
						s.read(c, size)
					}
				})
			}
			if !s.write(c, size) || len(s.versions) > writesPerKey {
				current = begin()
			}
			if d.isConnected() { // read at once, before followers learn that the write is committed
				w.Spawn(driver.Options{}, func(c *driver.Client) { d.read(c, s) })
			}
		}
	})
	w.Join()
	reads := 0
	for _, s := range all {
		w.Fail(s.check()...)
		reads += len(s.reads)
	}
	w.Require(reads > 0, "no string was read")
}

// write changes the string. It reports false if the outcome is unknown.
func (s *longString) write(c *driver.Client, size int) bool {
	value := bytes.Clone(s.versions[len(s.versions)-1].value)
	mark := func(n int) string { return strings.Repeat(strconv.Itoa(len(s.versions)), n) }
	setRange := func(offset int, text string) driver.Command {
		value = append(value, make([]byte, max(offset+len(text)-len(value), 0))...)
		copy(value[offset:], text)
		return driver.Write("SETRANGE", s.key, offset, text)
	}
	var commands []driver.Command
	w := c.DrawWay()
	switch kind := c.Rand.IntN(6); {
	case kind == 0:
		value = []byte(mark(1 + c.Rand.IntN(size)))
		commands = append(commands, driver.Write("SET", s.key, string(value)))
	case kind == 1:
		text := mark(1 + c.Rand.IntN(size/4))
		value = append(value, text...)
		commands = append(commands, driver.Write("APPEND", s.key, text))
	case w.Atomic(): // a read that mixes two versions sees only one of these changes
		commands = append(commands, setRange(0, mark(1)), setRange(size, mark(1)))
	default:
		commands = append(commands, setRange(c.Rand.IntN(size), mark(1+c.Rand.IntN(size/2))))
	}
	r := c.Send(w, commands...)[0]
	version := stringVersion{value: value, began: r.Began, ended: r.Ended}
	if r.Outcome == driver.Unknown {
		version.ended = math.MaxInt64
	}
	if r.MayHaveRun() {
		s.versions = append(s.versions, version)
	}
	return r.Outcome != driver.Unknown
}

func (s *longString) read(c *driver.Client, size int) {
	got, one := stringRead{how: "a read", end: math.MaxInt32}, driver.Read("GET", s.key)
	if c.Rand.IntN(2) == 0 {
		got.start = c.Rand.IntN(size / 2)
		got.end = got.start + c.Rand.IntN(size)
		one = driver.Read("GETRANGE", s.key, got.start, got.end)
	}
	// A node reads a value in parts if the replies before it take too much memory.
	for _, r := range c.Pipeline(slices.Repeat([]driver.Command{one}, 1+c.Rand.IntN(4))...) {
		if r.OK() {
			got.value, got.began, got.ended = r.Text, r.Began, r.Ended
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
			violations = append(violations, driver.NewViolation(StringsReadWhole, r.ended,
				"%s of %s from byte %d returned %s, which is from no value that the key had then",
				r.how, s.key, r.start, driver.Shorten(string(r.value))))
		}
	}
	return violations
}
