package realfiles

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/tidwall/wal"

	production "github.com/understudy-kv/understudy/actors/disk"
)

// A recordedWAL wraps a real WAL. The library writes its files directly, so the recorder inspects the files to find out
// what each call did.
type recordedWAL struct {
	production.WAL
	recorder *recorder
	tail     string // the path of the last segment
	end      int    // the offset at which the frames in that segment end
	last     uint64 // the number of the last frame
	buffer   []byte
}

// WrapWAL implements [production.WALWrapper].
func (r *recorder) WrapWAL(w production.WAL, dir string) (production.WAL, error) {
	return r.record(w, dir)
}

// record starts recording a WAL that was just opened. Its segments must exist, and must have no preallocated space.
func (r *recorder) record(w production.WAL, dir string) (*recordedWAL, error) {
	all, err := segmentsIn(dir)
	if err != nil {
		return nil, err
	}
	tail := all[len(all)-1]
	info, err := os.Stat(tail)
	if err != nil {
		return nil, err
	}
	last, err := w.LastIndex()
	return &recordedWAL{WAL: w, recorder: r, tail: tail, end: int(info.Size()), last: last, buffer: make([]byte, 4<<10)}, err
}

// WriteBatch records the new frames. If they fill the segment, the library has synced it and created
// the next one.
func (w *recordedWAL) WriteBatch(b *wal.Batch) error {
	w.recorder.mu.Lock()
	defer w.recorder.mu.Unlock()
	if err := w.WAL.WriteBatch(b); err != nil {
		return err
	}
	frames, next, err := w.written()
	if err != nil {
		return err
	}
	w.recorder.tell(change{kind: writes, path: w.tail, at: w.end, data: frames})
	w.end += len(frames)
	if next != "" {
		w.recorder.tell(change{kind: syncs, path: w.tail})
		w.recorder.tell(change{kind: creates, path: next})
		w.tail, w.end = next, 0
	}
	return nil
}

// written returns the frames of the last batch, which always lie in one segment, and the next segment if the library
// has begun one.
func (w *recordedWAL) written() (frames []byte, next string, err error) {
	if w.last, err = w.LastIndex(); err != nil {
		return nil, "", err
	}
	next = filepath.Join(filepath.Dir(w.tail), fmt.Sprintf("%0*d", segmentDigits, w.last+1))
	if _, err := os.Lstat(next); err != nil {
		next = ""
	}
	file, err := os.Open(w.tail)
	if err != nil {
		return nil, "", err
	}
	defer file.Close() // the file was only read, so the error does not matter
	for ; ; w.buffer = make([]byte, 4*len(w.buffer)) {
		n, err := file.ReadAt(w.buffer, int64(w.end))
		found := framesOf(w.buffer[:n])
		if i := len(found) - 1; i >= 0 && found[i].number == w.last {
			return bytes.Clone(w.buffer[:found[i].at+found[i].size]), next, nil
		}
		if errors.Is(err, io.EOF) {
			return nil, "", fmt.Errorf("frame %d is not in %s", w.last, w.tail)
		} else if err != nil {
			return nil, "", err
		}
	}
}

func (w *recordedWAL) Sync() error { return w.recorder.note(change{kind: syncs, path: w.tail}, done) }

// Close records the sync that the library makes before it closes its file.
func (w *recordedWAL) Close() error {
	return w.recorder.note(change{kind: syncs, path: w.tail}, w.WAL.Close)
}
