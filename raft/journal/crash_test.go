package journal_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
)

// tiny is a configuration with very frequent compactions.
var tiny = journal.Config{GenerationBytes: 1500, CopyBytes: 60}

// A recording is one run of a journal: its disk events, and the states that each group went through.
type recording struct {
	tape      *tape
	histories []*history
	switches  int // completed compactions
}

// record runs a journal with four groups for the given number of turns. The first group goes idle early.
func record(seed uint64, turns int) *recording {
	rng := rand.New(rand.NewPCG(seed, 0))
	r := &recording{tape: newTape()}
	for g := range raft.GroupID(4) {
		r.histories = append(r.histories, &history{group: g + 1, states: []*raft.State{nil}})
	}
	w := create(tiny)
	w.tape, w.slow = r.tape, true
	w.turn(actors.Started{})
	for n := range turns {
		var messages []actors.Message
		for range rng.IntN(4) {
			quiet := 0
			if n > 5 {
				quiet = 1
			}
			h := r.histories[quiet+rng.IntN(len(r.histories)-quiet)]
			messages = append(messages, h.next(rng, r.tape))
		}
		w.turn(messages...)
		if len(w.syncs) > 0 && rng.IntN(3) > 0 {
			w.end(rng.IntN(len(w.syncs)), nil)
		}
		if len(w.removals) > 0 && rng.IntN(4) == 0 {
			w.removed()
		}
	}
	w.settle()
	for _, e := range r.tape.events {
		if isComplete(e) {
			r.switches++
		}
	}
	return r
}

// An enumeration recovers a journal from the disk images that a crash at each point of a recording could leave.
type enumeration struct {
	recording
	rng     *rand.Rand
	images  int // the maximum number of images per crash point
	handed  map[raft.GroupID]int
	promise map[raft.GroupID]int
	tried   int
	fault   error // the first failure
}

func enumerate(r *recording, images int) *enumeration {
	e := &enumeration{recording: *r, rng: rand.New(rand.NewPCG(1, 1)), images: images,
		handed: map[raft.GroupID]int{}, promise: map[raft.GroupID]int{}}
	disk := logContent{}
	for n, event := range r.tape.events {
		disk.play(event)
		switch event.kind {
		case handed:
			e.handed[event.group] = event.count
			continue // the disk has not changed
		case promised:
			e.promise[event.group] = max(e.promise[event.group], event.count)
		}
		disk.crashes(e.images, e.rng, func(i logContent) {
			if err := e.try(i, e.rng.IntN(4) == 0); err != nil && e.fault == nil {
				e.fault = fmt.Errorf("after event %d of %d: %s: %w", n, len(r.tape.events), i, err)
			}
		})
		if e.fault != nil {
			return e
		}
	}
	return e
}

// String lists each log with its number of records.
func (i logContent) String() string {
	s := ""
	for _, name := range i.names() {
		s += fmt.Sprintf("%s:%d ", name, len(i[name].records))
	}
	return s
}

// try starts a journal on a disk image, and checks that it recovers every acknowledged change. If again is set, the new
// journal is also crashed: during its recovery, and after it has acknowledged an append.
func (e *enumeration) try(i logContent, again bool) error {
	e.tried++
	w := create(tiny)
	for name, p := range i { // any order: it becomes a map
		w.put(name, p.records...)
	}
	w.tape = newTape()
	w.turn(actors.Started{})
	w.settle()
	found, err := w.recovery()
	if err != nil {
		return err
	}
	if err := e.compare(found); err != nil || !again {
		return err
	}
	return e.crashAgain(w, i)
}

// compare checks that each group was recovered in a state between its last acknowledged change and its last submitted
// change.
func (e *enumeration) compare(found journal.Recovered) error {
	if found.Damaged {
		return fmt.Errorf("a plain crash was reported as damage")
	}
	for _, h := range e.histories {
		least, most := e.promise[h.group], e.handed[h.group]
		if got := stateOf(found, h.group); !slices.ContainsFunc(h.states[least:most+1], func(s *raft.State) bool {
			return same(s, got)
		}) {
			return fmt.Errorf("group %d, with %d of %d changes acknowledged, was recovered as %+v; want at least %+v",
				h.group, least, most, got, h.states[least])
		}
	}
	return nil
}

func stateOf(r journal.Recovered, g raft.GroupID) *raft.State {
	for _, s := range r.States {
		if s.Group == g && s.Tombstone != nil {
			back := readdedState(*s.Tombstone)
			return &back
		}
		if s.Group == g {
			return &s.State
		}
	}
	return nil
}

// crashAgain crashes the journal of w, which was started on the image i, during its recovery and after an acknowledged
// append.
func (e *enumeration) crashAgain(w *world, i logContent) error {
	disk := logContent{}
	for name, p := range i { // any order: copies a map
		disk[name] = p
	}
	for _, event := range w.tape.events {
		disk.play(event)
		left := disk.least()
		if e.rng.IntN(4) == 0 {
			if err := e.try(left, false); err != nil {
				return fmt.Errorf("and again in the recovery: %s: %w", left, err)
			}
		}
	}
	const stranger = 99
	done := len(w.tape.events)
	w.turn(save(stranger, 1, 1, 1, 2, 3))
	w.settle()
	for _, event := range w.tape.events[done:] {
		disk.play(event)
	}
	last := create(tiny)
	for name, p := range disk.least() { // any order: it becomes a map
		last.put(name, p.records...)
	}
	last.turn(actors.Started{})
	last.settle()
	found, err := last.recovery()
	if s := stateOf(found, stranger); err != nil || s == nil || len(s.Entries) != 3 {
		return fmt.Errorf("an append that was acknowledged after a crash was recovered as %+v, error %v", s, err)
	}
	return e.compare(found)
}

// least returns the image after a crash that loses everything that is not durable.
func (i logContent) least() logContent {
	out := logContent{}
	for name, p := range i { // any order: builds a map
		if !p.doomed {
			out[name] = part{records: p.records[:p.durable:p.durable], durable: p.durable}
		}
	}
	return out
}

// TestCrashes runs a few seeds with a few images per crash point. With JOURNAL_CRASHES=n in the environment, it runs n
// seeds with all images.
func TestCrashes(t *testing.T) {
	if testing.Short() {
		t.Skip("recovers from every crash point of four runs")
	}
	seeds, images := 4, 3
	if n, err := strconv.Atoi(os.Getenv("JOURNAL_CRASHES")); err == nil {
		seeds, images = n, 1<<20
	}
	tried, switches := 0, 0
	for seed := range uint64(seeds) {
		r := record(seed, 120)
		e := enumerate(r, images)
		if e.fault != nil {
			t.Errorf("seed %d: %v", seed, e.fault)
		}
		tried += e.tried
		switches += r.switches
	}
	t.Logf("%d disks, %d changes of generation", tried, switches)
	if switches < 2*seeds {
		t.Errorf("only %d compactions in %d runs", switches, seeds)
	}
}

// TestCrashCheckFindsBrokenJournal shows that the enumeration can fail. Each case edits a recording so that the journal
// or its disk does things in an unsafe order.
func TestCrashCheckFindsBrokenJournal(t *testing.T) {
	cases := map[string]func([]event) []event{
		"acknowledgments before the sync": func(list []event) []event {
			return slices.DeleteFunc(list, func(e event) bool { return e.kind == synced })
		},
		"the old generation removed before the new one is durable": func(list []event) []event {
			return hasten(list, func(e event) bool { return e.kind == removing || e.kind == removed },
				func(e event) bool { return e.kind == synced || e.kind == promised })
		},
		"a generation complete before its data is copied": func(list []event) []event {
			return hasten(list, isComplete, func(e event) bool { return !isHeader(e) })
		},
		"a generation that is never complete": func(list []event) []event {
			return slices.DeleteFunc(list, isComplete)
		},
	}
	for name, broken := range cases { // any order: the cases are independent
		r := record(2, 120) // a run in which generations are removed while no group is damaged
		r.tape.events = broken(r.tape.events)
		if e := enumerate(r, 6); e.fault == nil {
			t.Errorf("%s: not found on %d disks", name, e.tried)
		} else {
			t.Logf("%s: found on disk %d", name, e.tried)
		}
	}
}

func isHeader(e event) bool   { return e.kind == appended && e.record[0] == 1 }
func isComplete(e event) bool { return e.kind == appended && e.record[0] == 3 }

// hasten moves each event that matches these before the consecutive events that precede it and match others.
func hasten(list []event, these, others func(event) bool) []event {
	for n := 1; n < len(list); n++ {
		for k := n; k > 0 && these(list[k]) && others(list[k-1]); k-- {
			list[k-1], list[k] = list[k], list[k-1]
		}
	}
	return list
}
