package client

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/store"
)

// A spool holds the complete input of an upload, so that an input that breaks off never replaces a value, and so that the upload can
// begin again.
type spool struct {
	parts []*io.SectionReader // the input, in order
	size  int64
	file  *os.File // a temporary file, or nil
	filed int64    // how many bytes are in that file
}

// fill reads r to its end, unless r is already stored completely. It stops once size exceeds the longest value, or ctx ends.
// The first piece stays in memory, and so does whatever the temporary file cannot take.
func (s *spool) fill(ctx context.Context, r io.Reader) error {
	if rest := takeStored(r); rest != nil {
		s.parts, s.size = []*io.SectionReader{rest}, rest.Size()
		return nil
	}
	for more := true; more && s.size <= store.MaxLongBytes && ctx.Err() == nil; {
		piece, err := readPiece(r, pieceBytes)
		if err != nil {
			return err
		}
		more, s.size = len(piece) == pieceBytes, s.size+int64(len(piece))
		isFiled := len(s.parts) == 1 && more && s.appendToFile(piece)
		if !isFiled {
			s.parts = append(s.parts, sectionOf(piece))
		}
	}
	if s.filed > 0 {
		s.parts = slices.Insert(s.parts, 1, io.NewSectionReader(s.file, 0, s.filed))
	}
	return nil
}

func sectionOf(b []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))
}

// readAt fills b with the bytes at an offset of the input.
func (s *spool) readAt(b []byte, offset int64) error {
	for _, part := range s.parts {
		n := max(min(int64(len(b)), part.Size()-offset), 0)
		if _, err := io.ReadFull(io.NewSectionReader(part, offset, n), b[:n]); err != nil {
			return fmt.Errorf("client: cannot read all %d bytes of the upload: %w", s.size, err)
		}
		b, offset = b[n:], max(offset-part.Size(), 0)
	}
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

// takeStored returns the rest of a reader whose bytes are in memory or in a regular file, and advances the reader to its end. It
// returns nil for any other reader.
func takeStored(r io.Reader) *io.SectionReader {
	switch r := r.(type) {
	case *bytes.Buffer:
		return sectionOf(r.Next(r.Len()))
	case *bytes.Reader:
		return takeRest(r, r.Size())
	case *strings.Reader:
		return takeRest(r, r.Size())
	case *os.File:
		info, err := r.Stat()
		if err == nil && info.Mode().IsRegular() && info.Size() > pieceBytes { // files in /proc and /sys have no real size
			return takeRest(r, info.Size())
		}
	}
	return nil
}

// A storedReader can be read more than once.
type storedReader interface {
	io.ReaderAt
	io.Seeker
}

// takeRest is takeStored for a reader with a known size.
func takeRest(r storedReader, size int64) *io.SectionReader {
	offset, err := r.Seek(0, io.SeekCurrent)
	if err == nil {
		_, err = r.Seek(size, io.SeekStart)
	}
	if err != nil {
		return nil
	}
	return io.NewSectionReader(r, offset, max(size-offset, 0))
}

// readPiece reads limit bytes, or fewer if r returns [io.EOF]. Unlike [io.ReadFull], it does not confuse that end with the
// reader's own [io.ErrUnexpectedEOF], and it allocates only as much as arrives.
func readPiece(r io.Reader, limit int) ([]byte, error) {
	return io.ReadAll(io.LimitReader(r, int64(limit)))
}
