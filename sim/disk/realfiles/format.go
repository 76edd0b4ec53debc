package realfiles

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
)

// These constants describe as much of the data directory's format as is needed to damage synced data. See
// docs/internals/storage-format.md.
const (
	segmentDigits = 20
	frameHeader   = 28
	unsealed      = ".tmp" // the suffix of an unsealed file
)

func (r *Disk) logPath(name string) string { return filepath.Join(r.volume.root, "logs", name) }

func (r *Disk) filePath(name string) string { return filepath.Join(r.volume.root, "files", name) }

// segmentsIn returns the paths of the segments in the directory of a log, in order.
func segmentsIn(dir string) (paths []string, err error) {
	files, err := os.ReadDir(dir) // ReadDir sorts by name
	for _, file := range files {
		if name := file.Name(); len(name) == segmentDigits {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths, err
}

// A frame is an intact frame in a segment.
type frame struct {
	at, size int // the frame's offset and size, excluding its length prefix
	isRecord bool
	number   uint64
	claim    uint64 // every frame up to this number was synced before this frame was written
}

// cutFrame returns the frame at the start of b, and its size including the length prefix. The size is zero if the frame
// is incomplete. The last frame is followed by zeros.
func cutFrame(b []byte) (f frame, size int) {
	length, n := binary.Uvarint(b)
	if n <= 0 || length < frameHeader || length > uint64(len(b)-n) {
		return frame{}, 0
	}
	head := b[n:]
	f = frame{
		at: n, size: int(length), isRecord: head[3] == 'r',
		number: binary.LittleEndian.Uint64(head[4:]), claim: binary.LittleEndian.Uint64(head[12:]),
	}
	return f, n + int(length)
}

// framesOf returns the frames in the content of a segment.
func framesOf(content []byte) (frames []frame) {
	for at := 0; ; {
		f, size := cutFrame(content[at:])
		if size == 0 {
			return frames
		}
		f.at += at
		frames = append(frames, f)
		at += size
	}
}

// FlipBit permanently flips a bit of the byte at an offset in a sealed file.
func (r *Disk) FlipBit(name string, at, bit int) error {
	return r.plain(r.flip(r.filePath(name), int64(at), bit))
}

// FlipRecord permanently flips a bit in a record of an open log, and reports whether it did. It leaves a record alone
// if recovery could mistake the damage for a torn write, because neither the floor nor a later frame of the segment
// shows yet that the record was synced.
func (r *Disk) FlipRecord(name string, record, bit int) (flipped bool, err error) {
	if r.logs[name] == nil {
		return false, nil
	}
	floor, err := os.ReadFile(filepath.Join(r.logPath(name), "floor"))
	if err != nil {
		return false, r.plain(err)
	}
	synced := binary.LittleEndian.Uint64(floor[16:])
	segments, err := segmentsIn(r.logPath(name))
	for _, path := range segments {
		content, err := os.ReadFile(path)
		if err != nil {
			return false, r.plain(err)
		}
		frames := framesOf(content)
		for i, f := range frames {
			if !f.isRecord {
				continue
			}
			if record > 0 {
				record--
				continue
			}
			claimed := slices.ContainsFunc(frames[i:], func(later frame) bool { return later.claim >= f.number })
			if f.number > synced && !claimed {
				return false, nil
			}
			return true, r.plain(r.flip(path, int64(f.at+bit/8%f.size), bit))
		}
	}
	return false, r.plain(err)
}

// flip flips a bit of the byte at an offset in a file. All earlier changes count as completed afterwards.
func (r *Disk) flip(path string, at int64, bit int) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0o640)
	if err != nil {
		return err
	}
	defer f.Close() // the file is never synced, so the error does not matter
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		return err
	}
	b[0] ^= 1 << (bit % 8)
	if _, err := f.WriteAt(b, at); err != nil {
		return err
	}
	name, err := filepath.Rel(r.volume.root, path)
	if err != nil {
		return err
	}
	r.see(change{kind: writes, path: name, at: int(at), data: b})
	r.see(change{kind: syncs, path: name})
	r.Promise(r.Moment())
	return nil
}
