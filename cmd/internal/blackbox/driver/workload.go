package driver

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A Workload is the context in which the clients of one [Program] run. Their keys and channels begin with its name, so
// that workloads do not disturb each other.
type Workload struct {
	*run
	Name    string
	Rand    *rand.Rand
	clients int // how many were created
	Running sync.WaitGroup
}

func (r *run) newWorkload(name string) *Workload {
	return &Workload{run: r, Name: name, Rand: r.generator(name)}
}

// Spawn runs f in a new goroutine with a new client, whose connection is closed when f returns.
func (w *Workload) Spawn(o Options, f func(*Client)) {
	c := w.NewClient(o)
	w.GoIn(&w.Running, func() {
		defer c.Disconnect()
		f(c)
	})
}

// Join waits until all goroutines that Spawn has started have returned.
func (w *Workload) Join() { w.Wait(w.Running.Wait) }

// Keys returns n key names. In a third of the runs they share a hash tag, and so a partition.
func (w *Workload) Keys(n int) []string { return w.Padded(w.ShortKeys(n)) }

// Padded makes some of the [Workload.ShortKeys] long. The padding follows the workload's name, so that their common prefix exceeds
// the bounds of moves.
func (w *Workload) Padded(names []string) (keys []string) {
	for _, name := range names {
		keys = append(keys, w.Name+":"+w.Padding(name)+strings.TrimPrefix(name, w.Name+":"))
	}
	return keys
}

// ShortKeys is [Workload.Keys] for names that also have to suit channels.
func (w *Workload) ShortKeys(n int) []string {
	format := "%s:%d"
	if w.Rand.IntN(3) == 0 {
		format = "%s:{tag}%d"
	}
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprintf(format, w.Name, i)
	}
	return keys
}

// PaddingLetter is what a [Workload.Padding] consists of.
const PaddingLetter = "l"

// Padding returns what makes a key long. It is empty except for the share [Conditions.LongKeys] of all names.
func (w *Workload) Padding(name string) string {
	const shares, longOdds = 100, 16 // longer keys are slow to simulate
	choice := HashOf(fmt.Sprint(w.Seed, name))
	switch {
	case float64(choice%shares) >= w.Conditions.LongKeys*shares:
		return ""
	case choice/shares%longOdds == 0:
		return strings.Repeat(PaddingLetter, 255<<10)
	}
	return strings.Repeat(PaddingLetter, 17<<10)
}

// SavesSpace reports whether the caller must omit data that would fill a cluster with limited memory or volumes.
func (w *Workload) SavesSpace() bool { return w.Excuses(exempt.SmallData, w.Conditions.LimitsSpace()) }

// AvoidsLargeValues reports whether the caller must not store values of [Conditions.LargeBytes], because snapshots have such
// small pieces that each of these values would take minutes to write.
func (w *Workload) AvoidsLargeValues() bool {
	const mostPieces = 10_000
	pieceBytes := w.Conditions.SnapshotPieceBytes
	return w.Excuses(exempt.SlowSnapshots, pieceBytes > 0 && w.Conditions.LargeBytes/pieceBytes > mostPieces)
}

// AvoidsPartialRefusals reports whether the caller must omit scripts of which a full store could refuse a part unnoticed.
func (w *Workload) AvoidsPartialRefusals() bool {
	return w.Excuses(exempt.PartialRefusals, w.Conditions.LimitsSpace())
}

// Fail reports violations. After a cancellation, histories are incomplete and nothing is reported.
func (w *Workload) Fail(violations ...check.Violation) {
	for _, v := range violations {
		if len(w.Report.Violations) < maxViolations && !w.Canceled() {
			w.Report.Violations = append(w.Report.Violations, v)
		}
	}
}

// Failf reports a violation that is seen now.
func (w *Workload) Failf(rule, format string, args ...any) {
	w.Fail(NewViolation(rule, w.Now(), format, args...))
}

// Require marks the workload as vacuous unless it did enough to be checked. The text describes what is missing.
func (w *Workload) Require(enough bool, missing string) {
	if !enough {
		w.Report.Vacuous = append(w.Report.Vacuous, w.Name+": "+missing)
	}
}

// NewViolation returns a violation of a check with a formatted text.
func NewViolation(rule string, at time.Duration, format string, args ...any) check.Violation {
	return check.Violation{Check: rule, At: at, Text: fmt.Sprintf(format, args...)}
}

// Pick returns a random element.
func Pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// A Deck deals all its elements in a random order before it repeats one.
type Deck[T any] struct {
	All  []T
	left []int
}

// Deal returns the next element.
func (d *Deck[T]) Deal(r *rand.Rand) T {
	if len(d.left) == 0 {
		d.left = r.Perm(len(d.All))
	}
	next := d.All[d.left[0]]
	d.left = d.left[1:]
	return next
}
