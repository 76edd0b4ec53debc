package importer

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/understudy-kv/understudy/kv/internal/rdb"
)

// A File is an RDB file, which may be compressed with gzip.
type File struct {
	name string
	// Exactly one of these is set. A stream can be read only once.
	section *io.SectionReader
	stream  *bufio.Reader
}

// OpenFile checks that r begins like an RDB file, and otherwise tries to say what it is. The name is for messages.
// If r is not a regular file, reading it stops when ctx ends.
func OpenFile(ctx context.Context, name string, r io.Reader) (*File, error) {
	f := &File{name: name}
	if file, is := r.(*os.File); is {
		info, err := file.Stat()
		switch {
		case err != nil:
			return nil, err
		case info.IsDir():
			return nil, explainDirectory(name)
		case info.Mode().IsRegular():
			at, err := file.Seek(0, io.SeekCurrent)
			if err != nil {
				return nil, err
			}
			f.section = io.NewSectionReader(file, at, info.Size()-at)
		}
	}
	var start []byte
	var err error
	if f.section != nil {
		start, err = bufio.NewReader(f.reader()).Peek(sniffBytes)
	} else {
		f.stream = bufio.NewReaderSize(interruptible(ctx, r), readBufferBytes)
		start, err = f.stream.Peek(sniffBytes)
	}
	switch {
	case ctx.Err() != nil:
		return nil, ErrInterrupted
	case err != nil && err != io.EOF:
		return nil, fmt.Errorf("%s: %w", name, err)
	case bytes.HasPrefix(start, gzipMagic):
		return f, nil
	}
	if err := recognize(start); err != nil {
		return nil, fmt.Errorf("%s %w", name, err)
	}
	return f, nil
}

// interruptible returns a reader whose reads end with ctx, even if r blocks.
func interruptible(ctx context.Context, r io.Reader) io.Reader {
	out, in := io.Pipe()
	context.AfterFunc(ctx, func() { in.CloseWithError(ErrInterrupted) })
	go func() {
		_, err := io.Copy(in, r)
		in.CloseWithError(err)
	}()
	return out
}

func (f *File) reader() io.Reader {
	if f.section == nil {
		return f.stream
	}
	return io.NewSectionReader(f.section, 0, f.section.Size())
}

const (
	sniffBytes = 512
	aofAdvice  = "only RDB data can be imported. Start Redis on it, and then run SAVE or import from redis://"
)

var gzipMagic = []byte{0x1f, 0x8b}

// recognize returns nil if data begins like an RDB file. Otherwise the error completes a sentence about the data.
func recognize(start []byte) error {
	has := func(prefixes ...string) bool {
		for _, prefix := range prefixes {
			if bytes.HasPrefix(start, []byte(prefix)) {
				return true
			}
		}
		return false
	}
	for _, c := range []struct{ magic, format, tool string }{
		{"\x28\xb5\x2f\xfd", "zstd", "zstd -dc"}, {"\xfd7zXZ\x00", "xz", "xz -dc"}, {"BZh", "bzip2", "bzip2 -dc"},
		{"\x04\x22\x4d\x18", "lz4", "lz4 -dc"}, {"PK\x03\x04", "zip", "unzip -p"}, {string(gzipMagic), "gzip twice", "gzip -dc"},
	} {
		if has(c.magic) {
			return fmt.Errorf("is compressed with %s; use '%s FILE | understudy import -'", c.format, c.tool)
		}
	}
	switch {
	case has("REDIS", "VALKEY"):
		return nil
	case len(start) == 0:
		return errors.New("is empty; an RDB file has a header and a checksum even if it holds no keys")
	case len(start) > 262 && string(start[257:262]) == "ustar":
		return errors.New("is a tar archive; extract the RDB file from it")
	case beginsWithCommand(start):
		return errors.New("is an append-only file (AOF) or another list of commands; " + aofAdvice)
	case has("file ") && bytes.Contains(start, []byte(" seq ")):
		return errors.New("is the manifest of an append-only directory (AOF); " + aofAdvice)
	case has("age-encryption.org/", "-----BEGIN ", "Salted__"):
		return errors.New("is encrypted; decrypt it into 'understudy import -'")
	case has("user "):
		return errors.New("is a file of users; give it to --users, together with the RDB file")
	}
	return fmt.Errorf("is not an RDB file: at offset 0 it has %q instead of REDIS or VALKEY", start[:min(len(start), 16)])
}

func beginsWithCommand(b []byte) bool {
	return bytes.HasPrefix(b, []byte("#TS:")) || len(b) > 1 && b[0] == '*' && '1' <= b[1] && b[1] <= '9'
}

func explainDirectory(path string) error {
	entries, _ := os.ReadDir(path) // without them, the message is only less specific
	hint := ""
	for _, e := range entries {
		switch name := e.Name(); {
		case strings.HasSuffix(name, ".manifest"):
			return fmt.Errorf("%s is an append-only directory (AOF); %s", path, aofAdvice)
		case strings.HasSuffix(name, ".rdb"):
			hint = fmt.Sprintf(", such as %q", filepath.Join(path, name))
		}
	}
	return fmt.Errorf("%s is a directory; name an RDB file%s", path, hint)
}

// File imports a file. Unless that is a stream, it is checked completely before anything is written.
func (im *Importer) File(ctx context.Context, f *File) (Report, error) {
	err := im.prepare(ctx)
	if err == nil && (f.section != nil || im.options.Cluster == nil) {
		err = im.readFile(ctx, f, Checking, nil)
	}
	if err == nil && im.options.Cluster != nil {
		err = im.readFile(ctx, f, Loading, im.newWriter(1))
	}
	return im.report(), err
}

// readFile makes one pass over a file.
func (im *Importer) readFile(ctx context.Context, f *File, phase Phase, w *writer) error {
	size := int64(-1)
	if f.section != nil {
		size = f.section.Size()
	}
	im.begin(phase, size)
	in, name, err := f.decompressed(&im.read)
	if err != nil {
		return err
	}
	l := loader{tally: &im.tally, writer: w}
	end, err := l.readRDB(ctx, in)
	if _, malformed := errors.AsType[*rdb.Error](err); malformed {
		return fmt.Errorf("cannot read %s %w", name, err)
	} else if err != nil {
		return err
	}
	if l.aux["aof-base"] == "1" || l.aux["aof-preamble"] == "1" {
		im.tally.warn("This is the base of an append-only file (AOF). Writes that Redis logged in other files after it are not included.")
	}
	if err := l.readTrailer(in, end); ctx.Err() != nil && err != nil {
		return ErrInterrupted
	} else if err != nil {
		return fmt.Errorf("%s %w", name, err)
	}
	return nil
}

// decompressed returns the RDB data, and the name to which offsets in it refer.
func (f *File) decompressed(read *atomic.Int64) (in *bufio.Reader, name string, err error) {
	in = bufio.NewReaderSize(countingReader{f.reader(), read}, readBufferBytes)
	if start, _ := in.Peek(len(gzipMagic)); !bytes.Equal(start, gzipMagic) {
		return in, f.name, nil
	}
	unzipped, err := gzip.NewReader(in)
	if err != nil {
		return nil, "", fmt.Errorf("cannot decompress %s at offset 0: %w", f.name, err)
	}
	in, name = bufio.NewReaderSize(gzipReader{unzipped}, readBufferBytes), "the decompressed content of "+f.name
	start, err := in.Peek(sniffBytes)
	if err != nil && err != io.EOF {
		return nil, "", fmt.Errorf("cannot read %s at offset %d: %w", name, len(start), err)
	}
	if err := recognize(start); err != nil {
		return nil, "", fmt.Errorf("%s %w", name, err)
	}
	return in, name, nil
}

// A gzipReader names the layer that an error comes from.
type gzipReader struct{ io.Reader }

func (r gzipReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if err == io.ErrUnexpectedEOF {
		err = errors.New("the gzip data is truncated")
	}
	return n, err
}

// readTrailer reads what follows the RDB data, which also verifies the checksum of gzip. Redis ignores such bytes, but
// some of them are data that would be lost silently. The error completes a sentence about the file.
func (l *loader) readTrailer(in *bufio.Reader, end int64) error {
	start, _ := in.Peek(markBytes + 1) // an error recurs below
	switch {
	case beginsWithCommand(start):
		return fmt.Errorf("is an append-only file (AOF): commands follow its RDB preamble at offset %d; %s", end, aofAdvice)
	case recognize(start) == nil:
		return fmt.Errorf("has a second RDB file at offset %d; import the files one by one, with --replace", end)
	}
	// "redis-cli --rdb -" cannot remove the mark that ends a diskless transfer.
	isMark := len(start) == markBytes && len(bytes.Trim(start, "0123456789abcdef")) == 0
	n, err := io.Copy(io.Discard, in)
	if err != nil {
		return fmt.Errorf("cannot be read at offset %d: %w", end+n, err)
	}
	if n > 0 && !isMark {
		l.tally.warn(fmt.Sprintf("The RDB data ends at offset %d. What follows (%s) was ignored.", end, Count(n, "byte")))
	}
	return nil
}
