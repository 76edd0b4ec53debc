package functions

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"math"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/raft/field"
)

// docs/internals/wire.proto specifies the encoding as the message Libraries.

// MaxEncodedBytes limits the encoding of a set.
const MaxEncodedBytes = MaxBytes + (1+maxDeleted)*(entryBytes+lua.MaxNameBytes)

// ErrOtherBase means that an encoding is the difference from another set than the receiver's.
var ErrOtherBase = errors.New("functions: the difference applies to other libraries")

// Encode returns the whole set.
func (s *Set) Encode() []byte { return s.EncodeFor(&Set{}) }

// EncodeFor returns the difference between the set and the set of a receiver. Any receiver accepts the difference from the zero value.
func (s *Set) EncodeFor(base *Set) []byte {
	b := field.AppendNumber(nil, 1, s.version)
	var entry []byte
	for _, l := range s.libraries {
		if base.same(l) == nil {
			entry = l.appendTo(entry[:0])
			b = field.AppendElement(b, 2, entry)
		}
	}
	for _, name := range s.deleted {
		b = field.AppendElement(b, 3, []byte(name))
	}
	if base.version != 0 {
		b = field.AppendBytes(b, 4, base.digest[:])
	}
	for _, l := range base.libraries {
		if s.library(l.Name) == nil {
			b = field.AppendElement(b, 5, []byte(l.Name))
		}
	}
	return b
}

// Adds reports whether s has a text that base lacks.
func (s *Set) Adds(base *Set) bool {
	for _, l := range s.libraries {
		if base.same(l) == nil {
			return true
		}
	}
	return false
}

func (l *Library) appendTo(b []byte) []byte {
	b = field.AppendBytes(b, 1, []byte(l.Name))
	b = field.AppendBytes(b, 2, l.Text)
	var entry []byte
	for _, f := range l.Functions {
		entry = field.AppendBytes(entry[:0], 1, []byte(f.Name))
		entry = field.AppendNumber(entry, 2, uint64(f.Flags))
		if f.HasDescription {
			entry = field.AppendElement(entry, 3, []byte(f.Description))
		}
		b = field.AppendElement(b, 3, entry)
	}
	return b
}

// Decode is the inverse of [Set.EncodeFor]. The result shares the libraries that base has too, and nothing with b.
func Decode(b []byte, base *Set) (Set, error) {
	if len(b) > MaxEncodedBytes+base.bytes {
		return Set{}, errors.New("functions: the encoded libraries are too long")
	}
	var version uint64
	var libraries []*Library
	var deleted []string
	var baseDigest []byte
	isGone := map[string]bool{} // the libraries of base that are removed or replaced
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			version = uint64(r.Int(math.MaxInt))
		case 2:
			l, ok := decodeLibrary(r.Bytes())
			r.Check(ok && !isGone[l.Name] && len(libraries) < MaxBytes/entryBytes)
			libraries, isGone[l.Name] = append(libraries, cmp.Or(base.same(l), l)), true
		case 3:
			r.Check(len(deleted) < maxDeleted)
			deleted = append(deleted, r.Text(lua.MaxNameBytes))
		case 4:
			baseDigest = r.Bytes()
		case 5:
			name := r.Text(lua.MaxNameBytes)
			r.Check(base.library(name) != nil)
			isGone[name] = true
		}
	}
	r.Check(version > 0 || len(b) == 0)
	if baseDigest != nil && !bytes.Equal(baseDigest, base.digest[:]) {
		return Set{}, ErrOtherBase
	}
	if err := r.Err("function libraries"); err != nil || version == 0 {
		return Set{}, err
	}
	if baseDigest != nil {
		kept := slices.DeleteFunc(slices.Clone(base.libraries), func(l *Library) bool { return isGone[l.Name] })
		libraries = append(kept, libraries...)
	}
	return newSet(version, libraries, deleted)
}

func decodeLibrary(b []byte) (l *Library, ok bool) {
	l = new(Library)
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			l.Name = r.Text(lua.MaxNameBytes)
		case 2:
			l.Text = bytes.Clone(r.Bytes())
		case 3:
			f, ok := decodeFunction(r.Bytes())
			r.Check(ok && len(l.Functions) < MaxBytes/entryBytes)
			l.Functions = append(l.Functions, f)
		}
	}
	l.hash = sha256.Sum256(l.Text)
	isComplete := len(l.Text) > 0 && len(l.Functions) > 0
	return l, !r.Failed() && isComplete && lua.CheckName(l.Name) == nil && len(l.Text) <= MaxLibraryBytes
}

func decodeFunction(b []byte) (f lua.Function, ok bool) {
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			f.Name = r.Text(lua.MaxNameBytes)
		case 2:
			f.Flags = lua.Flags(r.Byte())
		case 3:
			f.Description, f.HasDescription = r.Text(MaxBytes), true
		}
	}
	return f, !r.Failed() && lua.CheckName(f.Name) == nil && f.Flags&lua.Shebang != 0
}
