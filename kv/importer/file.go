package importer

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
)

// A File is an RDB file, which may be compressed with gzip.
type File struct {
	name string
	// Exactly one of these is set. A stream can be read only once.
	section *io.SectionReader
	stream  *bufio.Reader
	// path is set for a regular file.
	path string
	// manifest is set if the file is the base of an append-only directory that holds no further commands.
	manifest string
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
			return nil, explainDirectory(file.Name())
		case info.Mode().IsRegular():
			at, err := file.Seek(0, io.SeekCurrent)
			if err != nil {
				return nil, err
			}
			f.section = io.NewSectionReader(file, at, info.Size()-at)
			f.path = file.Name()
			if f.manifest, err = checkManifest(f.path); err != nil {
				return nil, err
			}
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
	case f.manifest != "" && beginsWithCommand(start):
		return nil, fmt.Errorf("%s is the base of an append-only directory (AOF), written as commands; %s", name, adviceForManifest(f.manifest))
	}
	if err := recognize(start, f.path); err != nil {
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
	zstdMagic  = "\x28\xb5\x2f\xfd"
)

var gzipMagic = []byte{0x1f, 0x8b}

// recognize returns nil if data begins like an RDB file. Otherwise the error's text continues a sentence whose subject
// is the data, as in "is empty". The path is empty unless the data comes from a regular file.
func recognize(start []byte, path string) error {
	has := func(prefixes ...string) bool {
		for _, prefix := range prefixes {
			if bytes.HasPrefix(start, []byte(prefix)) {
				return true
			}
		}
		return false
	}
	// pzstd and other tools begin with a skippable frame, which has one of 16 magic numbers.
	if len(start) >= 4 && start[0]&0xf0 == 0x50 && string(start[1:4]) == "\x2a\x4d\x18" {
		start = []byte(zstdMagic)
	}
	for _, c := range []struct{ magic, format, tool string }{
		{zstdMagic, "zstd", "zstd -dc"}, {"\xfd7zXZ\x00", "xz", "xz -dc"}, {"BZh", "bzip2", "bzip2 -dc"},
		{"\x04\x22\x4d\x18", "lz4", "lz4 -dc"}, {"PK\x03\x04", "zip", "unzip -p"}, {string(gzipMagic), "gzip twice", "gzip -dc"},
		{"\x02\x21\x4c\x18", "lz4", "lz4 -dc"}, {"\x89LZO", "lzop", "lzop -dc"}, {"LZIP", "lzip", "lzip -dc"},
		{"7z\xbc\xaf", "7-Zip", "7z x -so"}, {"\x5d\x00\x00", "lzma", "xz -dc"},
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
		return errors.New("is an append-only file (AOF) or another list of commands; " + adviceForAOF(path))
	case has("file ") && bytes.Contains(start, []byte(" seq ")):
		return errors.New("is the manifest of an append-only directory (AOF); " + adviceForManifest(path))
	case has("age-encryption.org/", "-----BEGIN ", "Salted__"):
		return errors.New("is encrypted; decrypt it into 'understudy import -'")
	case has("user ", "\ufeffuser "):
		return errors.New("is a file of users; give it to --users")
	}
	return fmt.Errorf("is not an RDB file: at offset 0 it has %q instead of REDIS or VALKEY", start[:min(len(start), 16)])
}

func beginsWithCommand(b []byte) bool {
	return bytes.HasPrefix(b, []byte("#TS:")) || (len(b) > 1 && b[0] == '*' && '1' <= b[1] && b[1] <= '9')
}

func explainDirectory(path string) error {
	entries, _ := os.ReadDir(path) // without them, the message is only less specific
	hint := ""
	for _, e := range entries {
		switch name := e.Name(); {
		case strings.HasSuffix(name, ".manifest"):
			return fmt.Errorf("%s is an append-only directory (AOF); %s", path, adviceForManifest(filepath.Join(path, name)))
		case strings.HasSuffix(name, ".rdb"):
			hint = fmt.Sprintf(", such as %q", filepath.Join(path, name))
		}
	}
	return fmt.Errorf("%s is a directory; name an RDB file%s", path, hint)
}

// File imports a file. Unless that is a stream, it is checked completely before anything is written.
func (im *Importer) File(ctx context.Context, f *File) (Report, error) { return im.Files(ctx, f) }

// Files imports the files of several shards, which must have no key in common. All files that are not streams are
// checked completely before anything is written.
func (im *Importer) Files(ctx context.Context, files ...*File) (Report, error) {
	err := im.prepare(ctx)
	if err == nil {
		err = im.readFiles(ctx, files)
	}
	return im.report(), err
}

func (im *Importer) readFiles(ctx context.Context, files []*File) error {
	var owners *keyOwners
	if len(files) > 1 {
		owners = newKeyOwners(files)
	}
	if im.options.Cluster == nil {
		return im.pass(ctx, files, Checking, owners)
	}
	regular := slices.DeleteFunc(slices.Clone(files), func(f *File) bool { return f.section == nil })
	if err := im.pass(ctx, regular, Checking, owners); err != nil {
		return err
	}
	if len(regular) == len(files) {
		owners = nil // all keys have been compared
	}
	if err := im.beforeKeys(); err != nil {
		return err
	}
	return im.pass(ctx, files, Loading, owners)
}

// pass reads each file once.
func (im *Importer) pass(ctx context.Context, files []*File, phase Phase, owners *keyOwners) error {
	var size int64
	for _, f := range files {
		if f.section == nil {
			size = -1
			break
		}
		size += f.section.Size()
	}
	im.begin(phase, size)
	validateOnly := phase != Loading && im.options.Cluster != nil
	slots, isFromRedis := new(slotSet), false
	for i, f := range files {
		var w *writer
		if phase == Loading {
			w = im.newWriter(1)
		}
		l := im.newLoader(w)
		l.validateOnly, l.slots = validateOnly, slots
		if im.options.KeepExisting && f.section == nil {
			// The commands would be found only after the outdated keys were written, and another import would keep those.
			l.ifAOF = fmt.Errorf("%s begins an append-only file (AOF), so commands that change its keys may follow; %s",
				f.name, adviceForAOF(""))
		}
		if owners != nil {
			l.claim = owners.claimsOf(f)
		}
		if err := im.readFile(ctx, f, l); err != nil {
			return err
		}
		if !validateOnly {
			im.copier.note(i, l.libraries)
		}
		isFromRedis = isFromRedis || l.isFromRedis()
	}
	if evidence := missingShards(files, slots); evidence != "" && isFromRedis {
		im.tally.miss(evidence)
	}
	return im.copier.update(ctx) // only now, when the checksums have been verified
}

func (im *Importer) readFile(ctx context.Context, f *File, l *loader) error {
	in, name, err := f.decompressed(&im.read)
	if err != nil {
		return err
	}
	end, err := l.readRDB(ctx, in)
	if _, malformed := errors.AsType[*rdb.Error](err); malformed {
		return badFile{fmt.Errorf("cannot read %s %w", name, err)}
	} else if err != nil {
		return err
	}
	if l.aux["aof-base"] == "1" && f.manifest == "" {
		im.tally.omit(commandsAfterBase, 0, []byte(f.name))
		im.tally.warn("The base of an append-only directory (AOF) lacks the writes that Redis logged in other files after it. " +
			"Name the file in its directory, so that the import can check for such writes.")
	}
	if newer := newerAOF(f.path, l.aux["ctime"]); newer != "" && f.manifest == "" && l.isFromRedis() {
		im.tally.miss(fmt.Sprintf("%s is newer than %s, so the import lacks the latest writes. Import from the running Redis, or run SAVE "+
			"there and import the new file.", newer, f.name))
	}
	plainPath := f.path
	if name != f.name { // Redis cannot load the compressed file, so no advice may name it
		plainPath = ""
	}
	if err := l.readTrailer(in, end, plainPath); ctx.Err() != nil && err != nil {
		return ErrInterrupted
	} else if err != nil {
		return badFile{fmt.Errorf("%s %w", name, err)}
	}
	return nil
}

// ErrBadFile matches the errors about a file that turns out to be damaged or not a plain RDB file. Some keys of a stream
// may have been written by then.
var ErrBadFile = errors.New("the file is not a valid RDB file")

type badFile struct{ error }

func (e badFile) Unwrap() []error { return []error{e.error, ErrBadFile} }

// keyOwners finds keys that occur in two files. One of the two values would be lost, and nothing says which is newer.
type keyOwners struct {
	files []*File
	seed  maphash.Seed
	owner map[uint64]int32 // the index of a file, by the hash of a key
}

func newKeyOwners(files []*File) *keyOwners {
	return &keyOwners{files: files, seed: maphash.MakeSeed(), owner: map[uint64]int32{}}
}

// claimsOf returns a function that records a key of the file f, and fails if another file has the same key.
func (o *keyOwners) claimsOf(f *File) func(*rdb.Item) error {
	index := int32(slices.Index(o.files, f))
	return func(it *rdb.Item) error {
		hash := maphash.Bytes(o.seed, it.Key) + uint64(it.DB)
		if other, taken := o.owner[hash]; taken && other != index {
			return fmt.Errorf("the key %s of database %d is in both %s and %s; name one file for each shard, or import the files "+
				"one by one: the last one wins with --replace, and the first one with --keep-existing",
				quote(it.Key), it.DB, o.files[other].name, f.name)
		}
		o.owner[hash] = index
		return nil
	}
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
	if err := recognize(start, ""); err != nil {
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
func (l *loader) readTrailer(in *bufio.Reader, end int64, path string) error {
	start, _ := in.Peek(markBytes + 1) // an error recurs below
	switch {
	case beginsWithCommand(start):
		return fmt.Errorf("is an append-only file (AOF): commands follow its RDB preamble at offset %d; %s", end, adviceForAOF(path))
	case recognize(start, "") == nil:
		return fmt.Errorf("has a second RDB file at offset %d; name the files separately", end)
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
