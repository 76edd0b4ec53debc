package node

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/raft/field"
)

// Each change of the users starts an epoch, and so a map file. So that a change does not rewrite all users, a file may
// hold only the difference from an older file that has all of them, its base.

// The fields that such a file has in addition to the map's fields. The base's epoch comes first in the file.
const (
	baseEpochField  = 100
	usersDeltaField = 101
)

// A mapBase is a file with all users that later files refer to. The zero value means no base.
type mapBase struct {
	epoch uint64
	users directory.Users
	// credit is the encoded size of the users, minus the size of all deltas that were written since. Each delta repeats
	// the earlier changes, so once the credit is used up, writing a new base is cheaper.
	credit int
}

// encode returns the file for s, and the base that is in use once that file is durable.
func (base mapBase) encode(s directory.State) ([]byte, mapBase) {
	if s.Map.Level < directory.UsersDeltaLevel || len(s.Users.List) == 0 {
		return s.AppendTo(nil), mapBase{}
	}
	if base.credit > 0 {
		delta := s.Users.Since(base.users).AppendTo(nil)
		base.credit -= len(delta)
		if base.credit > 0 {
			file := s.Map.AppendTo(field.AppendNumber(nil, baseEpochField, base.epoch))
			return field.AppendBytes(file, usersDeltaField, delta), base
		}
	}
	return s.AppendTo(nil), mapBase{epoch: s.Map.Epoch, users: s.Users, credit: s.Users.Size()}
}

// baseEpochOf returns the epoch of a file's base, or zero if it has none. The file's first piece is enough.
func baseEpochOf(file []byte) uint64 {
	r := field.NewReader(file)
	if r.Next() && r.Number == baseEpochField {
		return r.Uint()
	}
	return 0
}

// readState returns the map and the users of an epoch. A file is unreadable if its base is.
func readState(files FileReader, epoch uint64) (directory.State, error) {
	b, err := readFile(files, mapName(epoch))
	if err != nil {
		return directory.State{}, err
	}
	s, err := directory.DecodeState(b)
	baseEpoch := baseEpochOf(b)
	if err != nil || baseEpoch == 0 {
		return s, err
	}
	var delta directory.UsersDelta
	r := field.NewReader(b)
	r.Check(baseEpoch < epoch)
	for r.Next() {
		if r.Number == usersDeltaField {
			delta = directory.ReadUsersDelta(&r)
		}
	}
	if err := r.Err("users"); err != nil {
		return directory.State{}, err
	}
	base, err := readState(files, baseEpoch)
	if err != nil {
		return directory.State{}, fmt.Errorf("its users are in file %s: %w", mapName(baseEpoch), err)
	}
	users, applies := delta.ApplyTo(base.Users)
	if !applies {
		return directory.State{}, fmt.Errorf("file %s has version %d of the users instead of %d", mapName(baseEpoch), base.Users.Version, delta.Base)
	}
	s.Users = users
	return s, nil
}
