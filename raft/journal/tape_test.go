package journal_test

import (
	"math/rand/v2"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
)

// A tape records, in order, every event that affects what a crash can leave on disk or must preserve. A nil tape
// records nothing.
type tape struct {
	events   []event
	handed   map[raft.GroupID]int   // how many changes each group has submitted
	removals map[raft.GroupID][]int // the numbers of the changes that are unanswered removals
}

type eventKind int

const (
	created  eventKind = iota // a log was created
	appended                  // a record was appended to a log
	synced                    // the first count records of a log became durable
	removing                  // the removal of a log was requested
	removed                   // the removal of a log completed
	handed                    // a group submitted its change number count
	promised                  // a group's changes up to count were acknowledged
)

type event struct {
	kind   eventKind
	log    string
	record []byte
	group  raft.GroupID
	count  int
}

func newTape() *tape {
	return &tape{handed: map[raft.GroupID]int{}, removals: map[raft.GroupID][]int{}}
}

func (t *tape) write(e event) {
	if t != nil {
		t.events = append(t.events, e)
	}
}

// hand records that a group is about to submit a change, and returns the change's number. Numbers start at 1, and also
// serve as Save numbers.
func (t *tape) hand(g raft.GroupID, removal bool) int {
	t.handed[g]++
	if removal {
		t.removals[g] = append(t.removals[g], t.handed[g])
	}
	t.write(event{kind: handed, group: g, count: t.handed[g]})
	return t.handed[g]
}

// told records the acknowledgment in m, if it is one.
func (t *tape) told(m actors.Message) {
	if t == nil {
		return
	}
	switch m := m.(type) {
	case journal.Saved:
		t.write(event{kind: promised, group: m.Group, count: int(m.Number)})
	case journal.Removed:
		t.write(event{kind: promised, group: m.Group, count: t.removals[m.Group][0]})
		t.removals[m.Group] = t.removals[m.Group][1:]
	}
}

// A logContent is a disk image, which holds logs by name.
type logContent map[string]part

// A part is one log of a disk image. Its first durable records survive any crash. A doomed log is being removed, so it
// may or may not exist after a crash.
type part struct {
	records [][]byte
	durable int
	doomed  bool
}

// play applies an event to the disk image.
func (i logContent) play(e event) {
	p := i[e.log]
	switch e.kind {
	case appended:
		p.records = append(p.records[:len(p.records):len(p.records)], e.record)
	case synced:
		p.durable = max(p.durable, e.count)
	case removing:
		p.doomed = true
	case removed:
		delete(i, e.log)
		return
	case handed, promised:
		return
	}
	i[e.log] = p
}

// names returns the logs of the image, sorted.
func (i logContent) names() []string {
	var names []string
	for name := range i { // any order: sorted
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// crashes calls f with every image that a crash could leave now, or with a sample if there are more than limit. Each
// log keeps its durable records and any prefix of the others.
func (i logContent) crashes(limit int, rng *rand.Rand, f func(logContent)) {
	names := i.names()
	choices := make([]int, len(names)) // the number of possible outcomes for each log
	total := 1
	for n, name := range names {
		p := i[name]
		choices[n] = len(p.records) - p.durable + 1
		if p.doomed || len(p.records) == 0 {
			choices[n]++ // the log may also not exist
		}
		total *= choices[n]
	}
	for k := range min(total, limit) {
		number := k
		if total > limit && k == 1 {
			number = total - 1 // always include both extremes
		} else if total > limit && k > 1 {
			number = rng.IntN(total)
		}
		f(i.left(names, choices, number))
	}
}

// left returns the possible crash image with the given number.
func (i logContent) left(names []string, choices []int, number int) logContent {
	out := logContent{}
	for n, name := range names {
		p := i[name]
		extra := number % choices[n]
		number /= choices[n]
		if end := p.durable + extra; end <= len(p.records) {
			out[name] = part{records: p.records[:end:end], durable: end}
		}
	}
	return out
}
