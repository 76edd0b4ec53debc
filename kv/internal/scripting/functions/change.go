package functions

import (
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A Change is a subcommand of FUNCTION that may change the libraries.
type Change struct {
	Action Action
	// Policy applies to Load and Restore.
	Policy Policy
	// Argument is the text for Load, the name for Delete, and the payload for Restore.
	Argument []byte
	// Repeatable lets a change add a library that exists with the same text, or delete a library that was deleted recently. A cluster
	// client sends its change to every master, but the first of them changes the whole cluster.
	Repeatable bool
	// MemoryLimit, unless zero, is the [Set.MemoryBytes] beyond which the change may not grow the libraries.
	MemoryLimit int64
}

// An Action is a subcommand. The numbers are part of the format of the log.
type Action uint8

// The actions.
const (
	Load Action = iota + 1
	Delete
	Flush
	Restore
)

// A Policy says what becomes of the present libraries. The numbers are part of the format of the log.
type Policy uint8

// The policies.
const (
	// Append fails if a library has the name of a new library.
	Append Policy = iota
	// Replace removes such a library.
	Replace
	// ReplaceAll removes all libraries.
	ReplaceAll
)

// IsValid reports whether the action and the policy are known.
func (c Change) IsValid() bool {
	return Load <= c.Action && c.Action <= Restore && c.Policy <= ReplaceAll
}

// Grows reports whether the change may add data.
func (c Change) Grows() bool { return c.Action == Load || c.Action == Restore }

// A Registrar returns the functions that the top level of a library registers. The text of an error is the reply for the client.
type Registrar func(*Library) ([]lua.Function, error)

// Apply returns the set after a change, and writes the reply unless it fails. A change without an effect returns an equal set, and
// runs no Lua code. The text of an error is the reply for the client.
func (s *Set) Apply(c Change, register Registrar, w *reply.Writer) (next Set, err error) {
	switch c.Action {
	case Delete:
		next, err = s.without(string(c.Argument), c.Repeatable)
	case Flush:
		next, err = s.successor(nil, s.deleted)
	default:
		libraries, err := s.withNewLibraries(c, register)
		if err != nil {
			return Set{}, err
		}
		if next, err = s.successor(slices.Clone(libraries), s.deleted); err != nil {
			return Set{}, err
		}
		if err := s.checkMemory(&next, c.MemoryLimit); err != nil {
			return Set{}, err
		}
		if c.Action == Load {
			w.Text(libraries[len(libraries)-1].Name)
			return next, nil
		}
	}
	if err == nil {
		w.OK()
	}
	return next, err
}

// ErrNoMemory begins the error of a change that exceeds its [Change.MemoryLimit].
var ErrNoMemory = errors.New("OOM the libraries do not fit into memory, and were not changed")

// checkMemory refuses a successor that is larger than both the set and the [Change.MemoryLimit].
func (s *Set) checkMemory(next *Set, limit int64) error {
	needed := int64(next.MemoryBytes())
	if limit == 0 || needed <= max(limit, int64(s.MemoryBytes())) {
		return nil
	}
	return fmt.Errorf("%w: they would take %d bytes in each partition, but a node has room for only %d; "+
		"delete libraries or keys, or raise --max-memory or --memory-budget", ErrNoMemory, needed, limit)
}

// successor returns the set that takes over the given libraries. It has the next version, unless no library has changed.
func (s *Set) successor(libraries []*Library, deleted []string) (Set, error) {
	isNew := func(l *Library) bool { return s.same(l) == nil }
	if len(libraries) == len(s.libraries) && !slices.ContainsFunc(libraries, isNew) {
		return *s, nil
	}
	return newSet(s.version+1, libraries, deleted)
}

// without returns the set after a Delete.
func (s *Set) without(name string, isRepeatable bool) (Set, error) {
	isRepeated := isRepeatable && slices.Contains(s.deleted, name)
	if s.library(name) == nil && !isRepeated {
		return Set{}, errors.New("ERR Library not found")
	}
	kept := slices.DeleteFunc(slices.Clone(s.libraries), func(l *Library) bool { return l.Name == name })
	recent := s.deleted[max(len(s.deleted)+1-maxDeleted, 0):]
	return s.successor(kept, append(slices.Clone(recent), name))
}

// withNewLibraries returns the libraries that a Load or a Restore keeps, followed by the libraries that it brings.
func (s *Set) withNewLibraries(c Change, register Registrar) ([]*Library, error) {
	texts, err := c.texts()
	if err != nil {
		return nil, err
	}
	var added []*Library
	isAdded := map[string]bool{}
	for _, text := range texts {
		l, err := newLibrary(text)
		if err != nil {
			return nil, err
		}
		own := s.same(l)
		collides := c.Policy == Append && s.library(l.Name) != nil && (own == nil || !c.Repeatable)
		switch {
		case isAdded[l.Name] || (collides && c.Action == Load):
			return nil, fmt.Errorf("ERR Library '%s' already exists", l.Name)
		case collides:
			return nil, fmt.Errorf("ERR Library %s already exists", l.Name)
		case own != nil:
			l = own
		default:
			if l.Functions, err = register(l); err != nil {
				return nil, err
			}
		}
		if len(l.Functions) == 0 {
			return nil, errors.New("ERR No functions registered")
		}
		added, isAdded[l.Name] = append(added, l), true
	}
	isReplaced := func(l *Library) bool { return c.Policy == ReplaceAll || isAdded[l.Name] }
	for _, l := range added {
		for _, f := range l.Functions {
			if owner, _ := s.Find([]byte(f.Name)); owner != nil && !isReplaced(owner) {
				return nil, functionExists(f)
			}
		}
	}
	return append(slices.DeleteFunc(slices.Clone(s.libraries), isReplaced), added...), nil
}

// texts returns the texts that a Load or a Restore brings.
func (c Change) texts() ([][]byte, error) {
	if c.Action == Load {
		return [][]byte{c.Argument}, nil
	}
	texts, err := rdb.ReadFunctionsPayload(c.Argument, MaxBytes)
	if errors.Is(err, rdb.ErrFooter) {
		return nil, errors.New("ERR DUMP payload version or checksum are wrong")
	}
	if err != nil {
		return nil, fmt.Errorf("ERR the payload cannot be restored: %w", err)
	}
	return texts, nil
}
