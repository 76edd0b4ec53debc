package archive

import (
	"slices"

	"github.com/understudy-kv/understudy/raft"
)

// A history is what a follower remembers of its generations, in order to remove the old ones.
type history struct {
	kept    []keptGeneration // by number
	expired []string         // the files that have yet to be removed
}

type keptGeneration struct {
	last      segmentID
	start     raft.Stamp // zero if the base is damaged
	end       raft.Stamp // of its writes, by the earlier of the two clocks
	isDamaged bool
}

// removalsPerTick limits how long the removal of files delays the copying of logs.
const removalsPerTick = 16

func (h *history) add(id generationID, start raft.Stamp, segments uint32) {
	h.kept = append(h.kept, keptGeneration{last: segmentID{id, segments}, start: start})
}

// find returns nil if a generation is not kept.
func (h *history) find(id generationID) *keptGeneration {
	if i := slices.IndexFunc(h.kept, func(g keptGeneration) bool { return g.last.generationID == id }); i >= 0 {
		return &h.kept[i]
	}
	return nil
}

// extend records the last segment and the last checkpoint of a generation.
func (h *history) extend(last segmentID, c checkpoint) {
	if g := h.find(last.generationID); g != nil {
		g.last, g.end = last, min(c.cut, c.confirmed)
	}
}

// oldest returns the number of the oldest generation that is kept, or zero if there is none.
func (h *history) oldest() uint32 {
	if len(h.kept) == 0 {
		return 0
	}
	return h.kept[0].last.number
}

// startAfter returns the start of the first usable generation after a number, or zero.
func (h *history) startAfter(number uint32) raft.Stamp {
	var start raft.Stamp
	for _, g := range slices.Backward(h.kept) {
		if g.last.number <= number {
			break
		}
		if g.start != 0 {
			start = g.start
		}
	}
	return start
}

// expire gives up the generations before a number that no moment from a stamp on needs, and returns their numbers. It
// keeps the newest one that starts by that stamp, even if a gap follows. After a long outage, that may be the only
// state before a mistake.
//
// Generations expire in the order of their numbers. In a directory that mixes histories, a generation that is still needed
// therefore also keeps older generations with higher numbers.
func (h *history) expire(from raft.Stamp, before uint32) (numbers []uint32) {
	needed := 0
	var newestStart raft.Stamp // of the generations before g
	for i, g := range h.kept {
		replacesEarlier := i > 0 && g.last.number > h.kept[i-1].last.number && g.start >= newestStart
		if replacesEarlier && g.start != 0 && !g.isDamaged && g.start <= from && g.last.number <= before {
			needed = i
		}
		if g.end > from {
			break
		}
		newestStart = max(newestStart, min(g.start, g.end))
	}
	for _, g := range h.kept[:needed] {
		numbers, h.expired = append(numbers, g.last.number), append(h.expired, g.last.names()...)
	}
	h.kept = slices.Delete(h.kept, 0, needed)
	return numbers
}

func (h *history) isRemoving() bool { return len(h.expired) > 0 }

// removeSome removes expired files, beginning with each generation's first. Readers ignore the rest from then on.
func (h *history) removeSome(files Files) error {
	for range min(removalsPerTick, len(h.expired)) {
		name := h.expired[0]
		h.expired = h.expired[1:]
		if err := files.Remove(name); err != nil {
			return err
		}
	}
	return nil
}

// removeBackward removes files from the last to the first. An interruption thus leaves an incomplete base, and not one
// that seems to have lost a file.
func removeBackward(files Files, names []string) error {
	for _, name := range slices.Backward(names) {
		if err := files.Remove(name); err != nil {
			return err
		}
	}
	return nil
}
