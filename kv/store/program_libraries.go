package store

import (
	"bytes"

	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
)

// A program keeps a copy of the function libraries in its own store. Every use compares the copy's digest with partition 0, in the
// round's step there. That locks nothing, and the texts travel only if the copy is outdated. No lock is needed, because another
// round cannot change the libraries meanwhile, and a direct change of a single partition waits for the locks of this round's keys.

// checkLibraries brings the program's libraries up to date. If it reports false, the operation ends with the returned result.
func (p *Program) checkLibraries() (_ Result, ok bool) {
	s := p.store
	result := p.send(0, new(GetLibrariesOp(false)), Unneeded)
	if result.Code != OK {
		return result.failure(), false
	}
	own := s.libraries.Digest()
	isGuess := len(result.LibrariesDigest()) == 0
	if isGuess || bytes.Equal(result.LibrariesDigest(), own[:]) {
		return Result{}, true
	}
	result = p.send(0, new(GetLibrariesOp(true)), Unneeded)
	if result.Code != OK {
		return result.failure(), false
	}
	if len(result.LibrariesDigest()) == 0 { // the next attempt has the texts
		return Result{Code: OK, Value: guessedReply}, false
	}
	libraries, err := functions.Decode(result.EncodedLibraries(), &s.libraries)
	if err != nil {
		panic(err)
	}
	s.libraries = libraries
	return Result{}, true
}

// changeLibraries runs a [ChangeLibraries]. It locks the partitions only if the libraries really change.
func (p *Program) changeLibraries(o *Op) Result {
	if result, ok := p.checkLibraries(); !ok {
		return result
	}
	s := p.store
	next, result := s.planLibraries(o)
	if result.Code != OK || next.Digest() == s.libraries.Digest() {
		return result
	}
	difference := setLibrariesOp(&next, &s.libraries)
	for partition := range p.layout.Span() {
		sent := p.send(partition, &difference, Unneeded)
		if sent.Code == Mismatch { // it has other libraries than partition 0
			sent = p.send(partition, new(setLibrariesOp(&next, &functions.Set{})), Unneeded)
		}
		if sent.Code != OK {
			p.torn = sent.failure()
			return p.torn
		}
	}
	s.libraries = next
	return result
}
