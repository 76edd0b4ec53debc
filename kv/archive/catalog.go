package archive

import (
	"cmp"
	"errors"
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// An Archive is the table of contents of a directory at the time of [Open]. Reading the data may reveal damage, which
// then shortens its ranges.
type Archive struct {
	// Cluster and Name identify the cluster. They are zero if no file can be read.
	Cluster uint64
	Name    string

	files       Files
	generations []*generation // by number, which is not the order of time if the directory mixes histories
	leftovers   []string      // the files of generations that were being removed, and of abandoned bases
	conflicts   []error       // that [Archive.Verify] has found
}

// A generation is a base and the logs that follow it.
type generation struct {
	id       generationID
	names    []string
	bytes    int64
	segments uint32 // the highest sequence number
	hasOpen  bool   // a name has the extension of an open segment
	header   header
	// began and reached are the first and the last cut that any file names, even behind damage. They are zero if unknown.
	began, reached raft.Stamp

	// These fields describe the generation up to its problem, if it has one.
	state   state
	flushes []store.Flush
	sizes   []int64      // of each segment
	cuts    []raft.Stamp // the last cut at the end of each segment
	problem error

	isOpen bool  // the last segment is not complete
	intact int64 // the bytes of that segment that a writer keeps
}

// Open reads the table of contents of an archive. It reads only the two ends of each complete file, so it does not find
// all damage. An empty directory is an archive without ranges.
func Open(files Files) (*Archive, error) {
	const mostAttempts = 10
	for attempt := 1; ; attempt++ {
		a, err := readCatalog(files)
		if err != nil || attempt == mostAttempts || len(a.Problems()) == 0 || !a.hasLostFiles() {
			return a, err
		}
	}
}

func readCatalog(files Files) (*Archive, error) {
	found, err := listGenerations(files)
	if err != nil {
		return nil, err
	}
	a := &Archive{files: files}
	for _, g := range found {
		g.read(files)
	}
	if err := a.identify(found); err != nil {
		return nil, err
	}
	usable := usableOf(found)
	for _, g := range found {
		if g.isLeftover(usable) {
			a.leftovers = append(a.leftovers, g.names...)
			continue
		}
		if g.state.start == 0 && g.problem == nil {
			g.problem = g.missingEnd()
		}
		a.generations = append(a.generations, g)
	}
	return a, nil
}

// hasLostFiles reports whether files were removed or renamed since they were listed, as a running follower does.
func (a *Archive) hasLostFiles() bool {
	list, _ := a.files.List() // the next attempt reports the error
	present := map[string]bool{}
	for _, file := range list {
		present[file.Name] = true
	}
	isLost := func(name string) bool { return !present[name] }
	return slices.ContainsFunc(a.generations, func(g *generation) bool { return slices.ContainsFunc(g.names, isLost) })
}

// isLeftover reports whether g is an unfinished base, or the rest of an expired generation. Only a later generation can
// show that a damaged generation is of no use, because the numbers of an earlier history say nothing about it.
func (g *generation) isLeftover(usable []*generation) bool {
	if g.state.start != 0 {
		return false
	}
	hasSuccessor := false
	for _, other := range usable {
		isRepeated := other.id.number == g.id.number && g.began == 0
		isObsolete := isRepeated || other.state.last.oldest > g.id.number
		if isObsolete && (g.problem == nil || g.precedes(other)) {
			return true
		}
		hasSuccessor = hasSuccessor || (other.id.number > g.id.number && g.precedes(other))
	}
	return g.problem == nil && !hasSuccessor
}

// precedes reports whether g began before another generation, by the best evidence that their files hold.
func (g *generation) precedes(other *generation) bool {
	hasHeaders := g.header.cluster != 0 && other.header.cluster != 0
	switch {
	case g.began != 0 && other.began != 0 && g.began != other.began:
		return g.began < other.began
	case hasHeaders && !g.header.created.Equal(other.header.created):
		return g.header.created.Before(other.header.created)
	}
	return g.id.number < other.id.number
}

func (g *generation) missingEnd() error {
	return &FileError{segmentID{g.id, g.segments + 1}.name(completeExtension), ErrMissing}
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

// read follows the segments of a generation to their end, or to the first problem.
func (g *generation) read(files Files) {
	for id := (segmentID{g.id, 1}); id.sequence <= g.segments && g.problem == nil; id.sequence++ {
		if g.isOpen { // the directory is a copy, which was made while this segment was being completed
			g.problem = &FileError{segmentID{g.id, id.sequence - 1}.name(completeExtension), ErrMissing}
			break
		}
		g.problem = g.readSegment(files, id)
	}
	g.began, g.reached = g.state.start, g.state.last.cut
	if g.problem != nil {
		g.readBehindProblem(files)
	}
}

// readBehindProblem finds out from the last intact files to which cluster and period a damaged generation belongs.
func (g *generation) readBehindProblem(files Files) {
	for _, name := range slices.Backward(g.names) {
		id, _, _ := parseName(name)
		s, err := openSegment(files, id)
		if err != nil {
			continue
		}
		if h, ok := s.readHeader(); ok {
			g.header = h
		}
		_, summary, ok := s.readEnds()
		s.Close()
		if ok {
			g.began, g.reached = cmp.Or(g.began, summary.start), max(g.reached, summary.last.cut)
			return
		}
	}
}

func (g *generation) readSegment(files Files, id segmentID) error {
	s, err := openSegment(files, id)
	if err != nil {
		return err
	}
	defer s.Close()
	if h, summary, ok := s.readEnds(); ok {
		if !g.state.isContinuedBy(h) || !g.state.mayBecome(&summary) {
			return &FileError{s.name, ErrSpliced}
		}
		g.header, g.state = h, summary
	} else {
		before := g.state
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
		if errors.Is(err, ErrSpliced) {
			g.state.start, g.state.last = before.start, before.last
		}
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

func (a *Archive) usable() []*generation { return usableOf(a.generations) }

// usableOf returns the generations that have a complete base, in the order of time.
func usableOf(all []*generation) []*generation {
	usable := slices.DeleteFunc(slices.Clone(all), func(g *generation) bool { return g.state.start == 0 })
	slices.SortStableFunc(usable, func(x, y *generation) int {
		return cmp.Or(cmp.Compare(x.state.start, y.state.start), x.header.created.Compare(y.header.created))
	})
	return usable
}

// Bases returns the number of complete bases.
func (a *Archive) Bases() int { return len(a.usable()) }

// HasLeftovers reports whether the directory holds files that are of no use yet or any more, such as an incomplete base.
func (a *Archive) HasLeftovers() bool { return len(a.leftovers) > 0 }

// Problems returns what is known to be missing, damaged or contradictory.
func (a *Archive) Problems() []error {
	var problems []error
	for _, g := range a.generations {
		if g.problem != nil {
			problems = append(problems, g.problem)
		}
	}
	for _, r := range a.Ranges() {
		if errors.Is(r.Gap, ErrMissing) && !slices.Contains(problems, r.Gap) {
			problems = append(problems, r.Gap)
		}
	}
	return append(problems, a.conflicts...)
}

// firstProblem returns the first problem among some generations, or nil.
func (a *Archive) firstProblem(among func(*generation) bool) error {
	for _, g := range a.generations {
		if g.problem != nil && among(g) {
			return g.problem
		}
	}
	return nil
}
