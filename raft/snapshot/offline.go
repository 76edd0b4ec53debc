package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A FileReader reads the sealed files of a stopped node.
type FileReader interface {
	Read(name string, piece int) actors.FileRead
}

// A FileWriter writes the files of a stopped node.
type FileWriter interface {
	Write(name string, piece []byte) (pieces int, err error)
	Seal(name string) (pieces int, err error)
}

// ByGroup returns the names of each group's snapshots among files, newest first.
func ByGroup(files []string) map[raft.GroupID][]string {
	var keys []key
	for _, name := range files {
		if k, ok := parseName(name); ok {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, func(a, b key) int { return cmp.Compare(b.index, a.index) })
	groups := map[raft.GroupID][]string{}
	for _, k := range keys {
		groups[k.group] = append(groups[k.group], k.name())
	}
	return groups
}

// ReadFile calls add with each piece of the state in a snapshot file. The error for a damaged file wraps
// [actors.ErrCorrupt].
func ReadFile(files FileReader, name string, add func(piece []byte) error) (raft.Snapshot, error) {
	first := files.Read(name, 0)
	if first.Err != nil {
		return raft.Snapshot{}, first.Err
	}
	k, _ := parseName(name)
	h, err := checkHeader(k, first.Data)
	if err != nil && !errors.Is(err, errVersion) {
		err = fmt.Errorf("%w: %w", actors.ErrCorrupt, err)
	}
	for piece := 1; piece < first.Pieces && err == nil; piece++ {
		read := files.Read(name, piece)
		if err = read.Err; err == nil {
			err = add(read.Data)
		}
	}
	return h.snapshot, err
}

// WriteFile writes and seals a snapshot file with the pieces that next returns. random distinguishes this file from
// other copies of the same snapshot.
func WriteFile(files FileWriter, g raft.GroupID, s raft.Snapshot, random uint64, next func(limit int) ([]byte, bool)) error {
	h := header{group: g, copy: random | 1, snapshot: s}
	name := h.key().name()
	_, err := files.Write(name, h.appendTo(nil))
	for more := true; more && err == nil; {
		var piece []byte
		if piece, more = next(PieceBytes); len(piece) > 0 {
			_, err = files.Write(name, piece)
		}
	}
	if err == nil {
		_, err = files.Seal(name)
	}
	return err
}
