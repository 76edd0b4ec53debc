package client

import (
	"bytes"
	"context"
	"io"
	"os"
	"strings"

	"github.com/understudy-kv/understudy/kv/store"
)

// A spool holds the complete input of an upload, so that an input that breaks off never replaces a value.
type spool struct {
	io.Reader
	size  int64
	file  *os.File // a temporary file, or nil
	filed int64    // how many bytes are in that file
}

// fill reads r to its end, unless r is already stored completely. It stops once size exceeds the longest value, or ctx ends.
// The first piece stays in memory, and so does whatever the temporary file cannot take.
func (s *spool) fill(ctx context.Context, r io.Reader) error {
	if size, isStored := storedSize(r); isStored {
		s.Reader, s.size = r, size
		return nil
	}
	var inMemory []io.Reader
	for more := true; more && s.size <= store.MaxLongBytes && ctx.Err() == nil; {
		piece, err := readPiece(r, pieceBytes)
		if err != nil {
			return err
		}
		more, s.size = len(piece) == pieceBytes, s.size+int64(len(piece))
		isFiled := len(inMemory) == 1 && more && s.appendToFile(piece)
		if !isFiled {
			inMemory = append(inMemory, bytes.NewReader(piece))
		}
	}
	if s.filed > 0 {
		inMemory[0] = io.MultiReader(inMemory[0], io.NewSectionReader(s.file, 0, s.filed))
	}
	s.Reader = io.MultiReader(inMemory...)
	return nil
}

// appendToFile reports whether it has added a piece to the temporary file. The directory may be read-only or full.
func (s *spool) appendToFile(piece []byte) bool {
	if s.file == nil {
		file, err := os.CreateTemp("", "understudy-upload-")
		if err != nil {
			return false
		}
		s.file = file
		_ = os.Remove(file.Name()) // so that a crash leaves nothing behind; Windows allows it only after closing
	}
	if _, err := s.file.Write(piece); err != nil {
		return false
	}
	s.filed += int64(len(piece))
	return true
}

func (s *spool) close() {
	if s.file != nil {
		s.file.Close()
		_ = os.Remove(s.file.Name()) // see appendToFile
	}
}

// storedSize returns the remaining size of a reader whose bytes are in memory or in a regular file.
func storedSize(r io.Reader) (size int64, isStored bool) {
	switch r := r.(type) {
	case *bytes.Reader:
		return int64(r.Len()), true
	case *bytes.Buffer:
		return int64(r.Len()), true
	case *strings.Reader:
		return int64(r.Len()), true
	case *os.File:
		info, err := r.Stat()
		if err != nil || !info.Mode().IsRegular() {
			return 0, false
		}
		offset, err := r.Seek(0, io.SeekCurrent)
		return info.Size() - offset, err == nil && info.Size() > pieceBytes // files in /proc and /sys have no real size
	}
	return 0, false
}

// readPiece reads limit bytes, or fewer if r returns [io.EOF]. Unlike [io.ReadFull], it does not confuse that end with the
// reader's own [io.ErrUnexpectedEOF], and it allocates only as much as arrives.
func readPiece(r io.Reader, limit int) ([]byte, error) {
	return io.ReadAll(io.LimitReader(r, int64(limit)))
}
