package realfiles

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/understudy-kv/understudy/sim/disk"
)

// A tree models a directory of a file system. For each file and directory it tracks what is visible, and what survives
// any crash.
type tree struct {
	names   map[string]any // the visible entries by name; each is a *tree or a *blob
	durable map[string]any
	pending []map[string]any // the entries after each change since the directory was last synced
}

// A blob is the content of a file.
type blob struct {
	content []byte // the visible content
	synced  []byte // the content at the last sync
	shared  bool   // content and synced share their underlying array
}

func newTree() *tree { return &tree{names: map[string]any{}, durable: map[string]any{}} }

// apply applies one change to the tree below t.
func (t *tree) apply(c change) {
	dir, name := t.find(c.path)
	switch c.kind {
	case makes:
		dir.set(func(names map[string]any) { names[name] = newTree() })
	case creates:
		dir.set(func(names map[string]any) { names[name] = &blob{} })
	case writes:
		dir.names[name].(*blob).write(c.at, c.data)
	case cuts:
		b := dir.names[name].(*blob)
		b.content = slices.Clip(b.content[:c.at])
	case syncs:
		b := dir.names[name].(*blob)
		b.synced, b.shared = slices.Clip(b.content), true
	case renames: // only within a directory
		to := filepath.Base(c.to)
		dir.set(func(names map[string]any) {
			names[to] = names[name]
			delete(names, name)
		})
	case removes:
		dir.set(func(names map[string]any) { delete(names, name) })
	case syncsNames:
		if name != "" {
			dir = dir.names[name].(*tree)
		}
		dir.durable, dir.pending = dir.names, nil
	}
}

// write writes data at an offset.
func (b *blob) write(at int, data []byte) {
	if b.shared && at < len(b.synced) {
		b.content, b.shared = bytes.Clone(b.content), false
	}
	whole := len(b.content)
	b.content = append(b.content[:at], data...)
	if len(b.content) < whole {
		b.content = b.content[:whole]
	}
}

// find returns the directory that contains a path, and the last element of the path.
func (t *tree) find(path string) (dir *tree, name string) {
	parent, name := filepath.Split(path)
	if parent == "" {
		return t, name
	}
	dir, below := t.find(filepath.Clean(parent))
	return dir.names[below].(*tree), name
}

func (t *tree) set(change func(names map[string]any)) {
	t.names = maps.Clone(t.names)
	change(t.names)
	t.pending = append(t.pending, t.names)
}

// A fate decides which unsynced changes survive a crash.
type fate interface {
	// names returns how many of a directory's pending changes survive.
	names(pending int) int
	// content returns a file's content after the crash.
	content(b *blob) []byte
}

// crash returns the tree that a crash leaves of t. All of the result is durable.
func (t *tree) crash(f fate) *tree {
	names := t.durable
	if kept := f.names(len(t.pending)); kept > 0 {
		names = t.pending[kept-1]
	}
	left := newTree()
	for _, name := range slices.Sorted(maps.Keys(names)) {
		switch n := names[name].(type) {
		case *tree:
			left.names[name] = n.crash(f)
		case *blob:
			content := f.content(n)
			left.names[name] = &blob{content: content, synced: slices.Clip(content), shared: true}
		}
	}
	left.durable = left.names
	return left
}

// store writes the visible content of t into the directory path.
func (t *tree) store(path string) error {
	if err := os.MkdirAll(path, 0o750); err != nil {
		return err
	}
	for name, n := range t.names {
		var err error
		below := filepath.Join(path, name)
		switch n := n.(type) {
		case *tree:
			err = n.store(below)
		case *blob:
			err = os.WriteFile(below, n.content, 0o640)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// These are the two extreme fates: everything keeps all written data, and nothing keeps only the synced data.
type (
	everything struct{}
	nothing    struct{}
)

func (everything) names(pending int) int  { return pending }
func (everything) content(b *blob) []byte { return b.content }
func (nothing) names(int) int             { return 0 }
func (nothing) content(b *blob) []byte    { return b.synced }

// chance is a random fate. It keeps any prefix of the changes to each directory, and any subset of the written sectors
// of each file. The other sectors hold their old content or garbage, and the last sector may be torn.
type chance struct{ disk.Random }

// sector is the sector size. It is small, so that even short files have many sectors.
const sector = 16

func (c chance) names(pending int) int { return c.IntN(pending + 1) }

func (c chance) content(b *blob) []byte {
	from, to := difference(b.synced, b.content)
	if from == to {
		return b.content
	}
	whole := max(len(b.synced), len(b.content))
	before, left := stretched(b.synced, whole), stretched(b.content, whole)
	switch c.IntN(6) {
	case 0:
		return b.content
	case 1:
		return b.synced
	case 2: // a prefix of the new data survives
		end := from + c.IntN(to-from+1)
		copy(left[end:], before[end:])
		return left[:max(end, len(b.synced))]
	case 3: // the file has grown or kept its length, but the data was never written
		at := from + c.IntN(to-from)
		copy(left[at:], before[at:])
		return append(left, make([]byte, c.IntN(2*sector))...)
	}
	for at := from; at < to; {
		next := min(at-at%sector+sector, to) // sectors are aligned to the start of the file
		switch c.IntN(4) {
		case 0:
			copy(left[at:next], before[at:next])
		case 1:
			for i := at; i < next; i++ {
				left[i] = byte(c.IntN(1 << 8))
			}
		}
		at = next
	}
	return left[:whole-c.IntN(2)*c.IntN(whole-min(len(b.synced), whole-1))]
}

// difference returns the range in which two contents differ, as if the shorter content were padded with zeros. They are
// equal from the offset to onward.
func difference(a, b []byte) (from, to int) {
	if len(a) > len(b) {
		a, b = b, a
	}
	for from < len(a) && a[from] == b[from] {
		from++
	}
	if from == len(b) {
		return from, from
	}
	to = len(b)
	if len(a) == len(b) {
		for to > from && a[to-1] == b[to-1] {
			to--
		}
	}
	return from, to
}

// stretched returns a copy of b with the given length, padded with zeros.
func stretched(b []byte, length int) []byte {
	return append(append(make([]byte, 0, length), b...), make([]byte, length-len(b))...)
}
