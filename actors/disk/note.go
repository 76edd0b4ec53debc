package disk

import (
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// A Note is a small file at the top of a data directory, in which a process leaves named values for the next start. It
// survives [Offline.Replace], and older releases ignore it.
type Note struct {
	Values map[string]string
	// Latest reports that the note was written by the last process that opened the directory.
	Latest bool
}

// ReadNote returns a note of a data directory, which is empty if it was never written. Like [Peek] it changes nothing.
func ReadNote(dir, name string) (Note, error) {
	path := filepath.Join(dir, name)
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return Note{}, nil
	} else if err != nil {
		return Note{}, err
	}
	heading, values, ok := decodeNote(string(text))
	if !ok {
		return Note{}, fmt.Errorf("%s is damaged", path)
	}
	l, err := readLabel(filepath.Join(dir, identityFile))
	return Note{Values: values, Latest: err == nil && heading == l.noteHeading()}, nil
}

// WriteNote replaces a note atomically and durably, also on a full disk. The names of the values must be single words.
// It is for use before the first actor runs.
func (s *Store) WriteNote(name string, values map[string]string) error {
	d := s.directory
	d.registry.mu.Lock()
	heading := d.registry.label.noteHeading()
	d.registry.mu.Unlock()
	err := replaceFile(reservedVolume{d.volume, d.reserve, forStart}, filepath.Join(d.path, name), encodeNote(heading, values))
	return explainNoSpace(d.path, err)
}

func (l label) noteHeading() string {
	return fmt.Sprintf("written by understudy in directory %08x, incarnation %d; do not edit", l.directory, l.incarnation)
}

func encodeNote(heading string, values map[string]string) []byte {
	b := []byte(heading + "\n")
	for _, name := range slices.Sorted(maps.Keys(values)) {
		b = fmt.Appendf(b, "%s %q\n", name, values[name])
	}
	return fmt.Appendf(b, "crc32c %08x\n", crc32.Checksum(b, castagnoli))
}

// decodeNote parses a note, and reports whether it is exactly what encodeNote writes.
func decodeNote(text string) (heading string, values map[string]string, ok bool) {
	heading, rest, _ := strings.Cut(text, "\n")
	values = map[string]string{}
	for line := range strings.SplitSeq(rest, "\n") {
		name, quoted, _ := strings.Cut(line, " ")
		if value, err := strconv.Unquote(quoted); err == nil {
			values[name] = value
		}
	}
	return heading, values, string(encodeNote(heading, values)) == text
}
