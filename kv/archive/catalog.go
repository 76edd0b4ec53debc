package archive

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/raft"
)

// An Archive is the table of contents of a directory at the time of [Open]. Reading the data may reveal damage, which
// then shortens its ranges.
type Archive struct {
	// Cluster and Name identify the cluster. They are zero if no file can be read.
	Cluster uint64
	Name    string

	files       Files
	generations []*generation // oldest first
	leftovers   []string      // the files of generations that were being removed, and of abandoned bases
}

// A generation is a base and the logs that follow it.
type generation struct {
	id       generationID
	names    []string
	bytes    int64
	segments uint32 // the highest sequence number
	hasOpen  bool   // a name has the extension of an open segment
	header   header

	// These fields describe the generation up to its problem, if it has one.
	state   state
	flushes []kv.Flush
	sizes   []int64      // of each segment
	cuts    []raft.Stamp // the last cut at the end of each segment
	problem error

	isOpen bool  // the last segment is not complete
	intact int64 // the bytes of that segment that a writer keeps
}

// Open reads the table of contents of an archive. It reads only the two ends of each complete file, so it does not find
// all damage. An empty directory is an archive without ranges.
func Open(files Files) (*Archive, error) {
	found, err := listGenerations(files)
	if err != nil {
		return nil, err
	}
	a := &Archive{files: files}
	hasBase := map[uint32]bool{}
	var newest, oldestKept uint32
	for _, g := range found {
		g.read(files)
		if err := a.adopt(g); err != nil {
			return nil, err
		}
		if g.state.start != 0 {
			hasBase[g.id.number], newest, oldestKept = true, g.id.number, max(oldestKept, g.state.last.oldest)
		}
	}
	for _, g := range found {
		isExpired := g.id.number < oldestKept
		isUnfinished := hasBase[g.id.number] || (g.problem == nil && g.id.number > newest)
		if g.state.start == 0 && (isExpired || isUnfinished) {
			a.leftovers = append(a.leftovers, g.names...)
		} else {
			a.generations = append(a.generations, g)
		}
	}
	return a, nil
}

// listGenerations groups the files of a directory, and ignores foreign ones.
func listGenerations(files Files) ([]*generation, error) {
	list, err := files.List()
	if err != nil {
		return nil, err
	}
	slices.SortFunc(list, func(x, y FileInfo) int { return cmp.Compare(x.Name, y.Name) })
	var found []*generation
	for _, file := range list {
		id, isOpen, ok := parseName(file.Name)
		if !ok {
			continue
		}
		if len(found) == 0 || found[len(found)-1].id != id.generationID {
			found = append(found, &generation{id: id.generationID})
		}
		g := found[len(found)-1]
		g.names, g.bytes = append(g.names, file.Name), g.bytes+file.Bytes
		g.segments, g.hasOpen = max(g.segments, id.sequence), g.hasOpen || isOpen
	}
	slices.SortStableFunc(found, func(x, y *generation) int { return cmp.Compare(x.id.number, y.id.number) })
	return found, nil
}

// adopt takes the cluster's identity from a generation.
func (a *Archive) adopt(g *generation) error {
	switch h := g.header; {
	case h.cluster == 0:
	case a.Cluster != 0 && h.cluster != a.Cluster:
		return fmt.Errorf("the directory mixes the archives of clusters %016x and %016x; move the files %06d-%08x-* elsewhere",
			a.Cluster, h.cluster, g.id.number, g.id.tag)
	default:
		a.Cluster, a.Name = h.cluster, h.name
	}
	return nil
}

// read follows the segments of a generation to their end, or to the first problem.
func (g *generation) read(files Files) {
	for id := (segmentID{g.id, 1}); id.sequence <= g.segments && g.problem == nil; id.sequence++ {
		if g.isOpen { // the directory is a copy, which was made while this segment was being completed
			g.problem = &FileError{segmentID{g.id, id.sequence - 1}.name(completeExtension), ErrMissing}
			return
		}
		g.problem = g.readSegment(files, id)
	}
}

func (g *generation) readSegment(files Files, id segmentID) error {
	s, err := openSegment(files, id)
	if err != nil {
		return err
	}
	defer s.Close()
	if h, summary, ok := s.readEnds(); ok {
		g.header, g.state = h, summary
	} else {
		g.state.flushes = nil
		g.intact, err = s.scan(&g.state, func(r *record) (err error) {
			if r.kind == headerRecord {
				g.header, err = decodeHeader(r.body)
			}
			if err != nil {
				return s.damaged(r.offset, err)
			}
			return nil
		})
	}
	g.isOpen, g.flushes = s.isOpen, append(g.flushes, g.state.flushes...)
	g.sizes, g.cuts = append(g.sizes, s.size), append(g.cuts, g.state.last.cut)
	return err
}

// Bytes returns the size of all generations.
func (a *Archive) Bytes() (bytes int64) {
	for _, g := range a.generations {
		bytes += g.bytes
	}
	return bytes
}

// usable returns the generations that have a complete base.
func (a *Archive) usable() []*generation {
	return slices.DeleteFunc(slices.Clone(a.generations), func(g *generation) bool { return g.state.start == 0 })
}

// Bases returns the number of complete bases.
func (a *Archive) Bases() int { return len(a.usable()) }

// HasLeftovers reports whether the directory holds files that are of no use yet or any more, such as an incomplete base.
func (a *Archive) HasLeftovers() bool { return len(a.leftovers) > 0 }

// Problems returns what is known to be missing or damaged.
func (a *Archive) Problems() []error {
	var problems []error
	for i := range a.generations {
		if err := a.problemAfter(i); err != nil {
			problems = append(problems, err)
		}
	}
	return problems
}

// problemAfter returns what is wrong with a generation, or between it and the next.
func (a *Archive) problemAfter(i int) error {
	g := a.generations[i]
	if g.problem != nil || i == len(a.generations)-1 {
		return g.problem
	}
	switch next := a.generations[i+1]; {
	case g.state.ending == notEnded && !g.hasOpen && (next.state.start == 0 || next.state.start > g.state.last.cut):
		return &FileError{segmentID{g.id, g.segments + 1}.name(completeExtension), ErrMissing}
	case next.id.number > g.id.number+1:
		return &FileError{fmt.Sprintf("%06d-*", g.id.number+1), ErrMissing}
	}
	return nil
}
