package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
)

// Every store holds all function libraries, so that a call names only its function, and replays with the code that it first ran.
// A single partition runs a [ChangeLibraries] itself. With more partitions, a [Program] computes the new libraries, and gives them
// to all stores in one round: see program_libraries.go.

// ChangeLibrariesOp returns the [ChangeLibraries] of a subcommand.
func ChangeLibrariesOp(c functions.Change) Op {
	return Op{Kind: ChangeLibraries, Limit: int(c.Action), Offset: int64(c.Policy), Value: c.Argument, KeepTTL: c.Repeatable, Until: c.MemoryLimit}
}

// libraryChange is the inverse of [ChangeLibrariesOp]. Numbers that are out of range give an invalid change.
func (o *Op) libraryChange() functions.Change {
	action, policy := min(uint64(o.Limit), 255), min(uint64(o.Offset), 255)
	return functions.Change{
		Action: functions.Action(action), Policy: functions.Policy(policy), Argument: o.Value, Repeatable: o.KeepTTL, MemoryLimit: o.Until,
	}
}

// GetLibrariesOp returns a [GetLibraries]. Without withTexts, the result has only the digest.
func GetLibrariesOp(withTexts bool) Op { return Op{Kind: GetLibraries, WithValues: withTexts} }

// LibrariesDigest returns the digest in the result of a [GetLibraries]. It is equal in stores that have the same libraries.
func (r *Result) LibrariesDigest() []byte { return r.Next }

// EncodedLibraries returns the libraries in the result of a [GetLibraries] with texts, in the form of [functions.Set.Encode].
func (r *Result) EncodedLibraries() []byte { return r.Value }

// ImportLibrariesOp returns the [ImportLibraries] of some [Result.EncodedLibraries].
func ImportLibrariesOp(encoded []byte) Op { return Op{Kind: ImportLibraries, Args: chunksOf(encoded)} }

// setLibrariesOp returns the [SetLibraries] for a store that has the libraries of base.
func setLibrariesOp(next, base *functions.Set) Op {
	return Op{Kind: SetLibraries, Args: chunksOf(next.EncodeFor(base)), WithValues: next.Adds(base)}
}

// addsLibrary reports whether a [ChangeLibraries] or a [SetLibraries] may add data.
func (o *Op) addsLibrary() bool {
	if o.Kind == ChangeLibraries {
		return o.libraryChange().Grows()
	}
	return o.WithValues
}

// Libraries returns the function libraries of the store.
func (s *Store) Libraries() functions.Set { return s.libraries }

// replaceLibraries makes a change that can be undone.
func (k *keyspace) replaceLibraries(next functions.Set) {
	k.mustWrite()
	k.formerLibraries = append(k.formerLibraries, k.libraries)
	k.libraries = next
}

// undoLibraries keeps the first n changes since the last commit.
func (k *keyspace) undoLibraries(n int) {
	if n < len(k.formerLibraries) {
		k.libraries, k.formerLibraries = k.formerLibraries[n], k.formerLibraries[:n]
	}
}

// getLibraries runs a [GetLibraries].
func (s *Store) getLibraries(o *Op) Result {
	digest := s.libraries.Digest()
	result := Result{Code: OK, Next: digest[:]}
	if !o.WithValues {
		return result
	}
	if s.libraries.Bytes() > min(s.env.ReplyBytes, s.valueBytes) {
		return Result{Code: TooLarge}
	}
	s.copied(s.libraries.Bytes())
	result.Value = s.libraries.Encode()
	return result
}

// setLibraries runs a [SetLibraries] or an [ImportLibraries].
func (s *Store) setLibraries(o *Op) Result {
	encoded := o.imported(s.pacer)
	s.copied(len(encoded))
	next, err := functions.Decode(encoded, &s.libraries)
	if err != nil {
		return Result{Code: Mismatch}
	}
	s.replaceLibraries(next)
	return Result{Code: OK}
}

// changeLibraries runs a [ChangeLibraries].
func (s *Store) changeLibraries(o *Op) Result {
	next, result := s.planLibraries(o)
	if result.Code == OK {
		s.replaceLibraries(next)
	}
	return result
}

// errNoBudget means that loading needs more than the command has, although it is within the limits of libraries.
var errNoBudget = errors.New("kv: the command's budget is used up")

var errLoadTimeout = fmt.Errorf("ERR FUNCTION LOAD timeout: the top level exceeds the limit of %d steps, and must only define functions",
	functions.MaxLoadSteps)

// planLibraries returns the result of a [ChangeLibraries], and the new libraries if that result is [OK]. It changes nothing.
func (s *Store) planLibraries(o *Op) (functions.Set, Result) {
	loader := libraryLoader{store: s, steps: functions.MaxLoadSteps}
	w, code := s.replies, OK
	w.Buf = nil
	s.copied(len(o.Value))
	change := o.libraryChange()
	if s.level < LimitsLevel {
		change.MemoryLimit = 0
	}
	next, err := s.libraries.Apply(change, loader.register, &w)
	if err != nil {
		code = Failed
		w.Error(err.Error())
	}
	if errors.Is(err, functions.ErrNoMemory) { // like any lack of memory, it aborts a transaction
		code = OutOfMemory
	}
	if errors.Is(err, errNoBudget) || len(w.Buf) > s.env.ReplyBytes {
		return functions.Set{}, Result{Code: TooLarge}
	}
	return next, Result{Code: code, Value: w.Buf}
}

// A libraryLoader is the [lua.Host] of the top levels that one operation loads. They cannot reach its other methods.
type libraryLoader struct {
	lua.Host
	store *Store
	steps int // what is left of [functions.MaxLoadSteps]
}

// register implements [functions.Registrar].
func (l *libraryLoader) register(library *functions.Library) ([]lua.Function, error) {
	program, err := l.store.compileLibrary(library)
	if err != nil {
		return nil, err
	}
	machine := lua.Machine{MemoryLimit: l.store.scriptMemory()}
	registered, err := machine.Register(program, l)
	switch {
	case machine.NeededBytes > 0:
		return nil, errors.New(l.store.abortOverAllowance(machine.NeededBytes / 2).text)
	case errors.Is(err, lua.ErrSteps) && l.steps < 0:
		return nil, errLoadTimeout
	case errors.Is(err, lua.ErrSteps):
		return nil, errNoBudget
	}
	return registered, err
}

// Charge implements [lua.Host].
func (l *libraryLoader) Charge(steps int) bool {
	l.steps -= steps
	return l.store.chargeSteps(steps) && l.steps >= 0
}

// Log implements [lua.Host]. It drops the message, as a script does.
func (l *libraryLoader) Log(int, string) {}

// compileLibrary is [Store.compile] for a library.
func (s *Store) compileLibrary(l *functions.Library) (*lua.Script, error) {
	program, steps, err := l.Program(scriptEdition(s.level), s.pacer)
	s.steps += uint64(steps)
	return program, err
}

// librarySection returns the snapshot section with the libraries, which is empty if there has never been one.
func (s *Store) librarySection() section {
	if s.libraries.Version() == 0 {
		return new(encodedSection)
	}
	return &libraryItem{libraries: new(s.libraries)}
}

// A libraryItem encodes the libraries only when the snapshot reaches them.
type libraryItem struct {
	libraries *functions.Set // nil once they are written
}

func (item *libraryItem) appendTo(b []byte, _ int) []byte {
	if item.libraries != nil {
		b = appendSized(binary.AppendUvarint(b, librarySection), item.libraries.Encode())
		item.libraries = nil
	}
	return b
}

func (l *Loader) takeLibraries(r *stateReader) {
	encoded := r.sized(functions.MaxEncodedBytes)
	if !r.whole() {
		return
	}
	libraries, err := functions.Decode(encoded, &functions.Set{})
	if err != nil || libraries.Version() == 0 || l.store.level < FidelityLevel || l.section == librarySection {
		l.fail("its function libraries are invalid or repeated")
		return
	}
	l.store.libraries = libraries
}
