package functions

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
)

// A Set is all libraries of a cluster. The zero value has never had a library.
type Set struct {
	version   uint64
	libraries []*Library          // in the order of their names
	callees   map[string]location // by the name of the function in lower case
	deleted   []string            // the names of the last libraries that were deleted: see [Change.Repeatable]
	bytes     int
	digest    [DigestBytes]byte
}

type location struct{ library, function int }

// DigestBytes is the length of a [Set.Digest].
const DigestBytes = 16

// maxDeleted limits [Set.deleted].
const maxDeleted = 16

// memoryFactor is about how many times the length of its text a library takes in memory, together with its compiled code.
const memoryFactor = 8

// newSet takes over some libraries with distinct names. The text of an error is the reply for the client.
func newSet(version uint64, libraries []*Library, deleted []string) (Set, error) {
	slices.SortFunc(libraries, func(a, b *Library) int { return strings.Compare(a.Name, b.Name) })
	s := Set{version: version, libraries: libraries, deleted: deleted, callees: make(map[string]location, len(libraries))}
	hashes := binary.LittleEndian.AppendUint64(nil, version)
	for i, l := range libraries {
		s.bytes += l.bytes()
		hashes = append(hashes, l.hash[:]...)
		for j, f := range l.Functions {
			name := strings.ToLower(f.Name)
			if _, exists := s.callees[name]; exists {
				return Set{}, functionExists(f)
			}
			s.callees[name] = location{i, j}
		}
	}
	if s.bytes > MaxBytes {
		return Set{}, fmt.Errorf("ERR libraries of %d bytes in total exceed the limit of %d: delete a library first", s.bytes, MaxBytes)
	}
	sum := sha256.Sum256(hashes)
	copy(s.digest[:], sum[:])
	return s, nil
}

func functionExists(f lua.Function) error {
	return fmt.Errorf("ERR Function %s already exists", f.Name)
}

// Version counts the changes that have led to the set.
func (s *Set) Version() uint64 { return s.version }

// Digest identifies the version and the texts.
func (s *Set) Digest() [DigestBytes]byte { return s.digest }

// Libraries returns the libraries in the order of their names. The caller must not change them.
func (s *Set) Libraries() []*Library { return s.libraries }

// Texts returns the texts of the libraries.
func (s *Set) Texts() (texts [][]byte) {
	for _, l := range s.libraries {
		texts = append(texts, l.Text)
	}
	return texts
}

// Bytes is about the length of the encoded libraries.
func (s *Set) Bytes() int { return s.bytes }

// MemoryBytes estimates the memory of the libraries once they are compiled.
func (s *Set) MemoryBytes() int { return memoryFactor * s.bytes }

// Find returns the function with a name, whatever its case, and its library. The library is nil if there is no such function.
func (s *Set) Find(name []byte) (*Library, lua.Function) {
	var scratch [64]byte
	lower := append(scratch[:0], name...)
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	at, found := s.callees[string(lower)]
	if !found {
		return nil, lua.Function{}
	}
	l := s.libraries[at.library]
	return l, l.Functions[at.function]
}

// library returns the library with a name, or nil.
func (s *Set) library(name string) *Library {
	i, found := slices.BinarySearchFunc(s.libraries, name, func(l *Library, name string) int { return strings.Compare(l.Name, name) })
	if !found {
		return nil
	}
	return s.libraries[i]
}

// same returns the set's own copy of a library, or nil if it has none with that text.
func (s *Set) same(l *Library) *Library {
	if own := s.library(l.Name); own != nil && own.hash == l.hash {
		return own
	}
	return nil
}
