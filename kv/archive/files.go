package archive

import (
	"fmt"
	"io"
	"regexp"
	"strconv"
)

// Files is the flat directory that holds an archive.
type Files interface {
	// List returns all files, in any order.
	List() ([]FileInfo, error)
	// Open opens a file for reading, and returns its present size. The error for a missing file is [io/fs.ErrNotExist].
	Open(name string) (r Reader, size int64, err error)
	// Append opens a file for writing after its first bytes, and discards the rest. It creates a missing file. The file's
	// name and size are durable when it returns.
	Append(name string, bytes int64) (Writer, error)
	// Rename durably renames a file.
	Rename(from, to string) error
	// Remove removes a file, unless it is missing.
	Remove(name string) error
}

// FileInfo describes one of the [Files].
type FileInfo struct {
	Name  string
	Bytes int64
}

// A Reader reads one of the [Files].
type Reader interface {
	io.ReaderAt
	io.Closer
}

// A Writer appends to one of the [Files].
type Writer interface {
	io.WriteCloser
	Sync() error
}

// A generationID is part of the name of each file. The random tag distinguishes the attempts to take one base, so that no
// name is ever used for two contents.
type generationID struct{ number, tag uint32 }

// pattern matches the names of all files of a generation.
func (g generationID) pattern() string { return fmt.Sprintf("%06d-%08x-*", g.number, g.tag) }

// A segmentID identifies one file. The segments of a generation are numbered from 1.
type segmentID struct {
	generationID
	sequence uint32
}

// The extensions of segments. A complete segment never changes.
const (
	completeExtension = ".seg"
	openExtension     = ".open"
)

func (s segmentID) name(extension string) string {
	return fmt.Sprintf("%06d-%08x-%06d%s", s.number, s.tag, s.sequence, extension)
}

// names returns the names that the files of a generation may have, if s is its last segment.
func (s segmentID) names() []string {
	var names []string
	for id := (segmentID{s.generationID, 1}); id.sequence <= s.sequence; id.sequence++ {
		names = append(names, id.name(completeExtension), id.name(openExtension))
	}
	return names
}

var segmentName = regexp.MustCompile(`^(\d{6,9})-([0-9a-f]{8})-(\d{6,9})(\.seg|\.open)$`)

// parseName reports false for a file that is not part of an archive.
func parseName(name string) (id segmentID, open, ok bool) {
	parts := segmentName.FindStringSubmatch(name)
	if parts == nil {
		return segmentID{}, false, false
	}
	number, _ := strconv.ParseUint(parts[1], 10, 32) // the pattern admits only valid numbers
	tag, _ := strconv.ParseUint(parts[2], 16, 32)
	sequence, _ := strconv.ParseUint(parts[3], 10, 32)
	id = segmentID{generationID{uint32(number), uint32(tag)}, uint32(sequence)}
	return id, parts[4] == openExtension, sequence > 0 && id.name(parts[4]) == name
}
