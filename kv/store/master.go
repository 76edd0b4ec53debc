package store

import (
	"encoding/binary"
	"math"
)

// A client library may abandon a command at the Sentinel master, and repeat it at the next master. The first copy must not
// run after that. Each master therefore marks the commands of its clients with a fencing token, the master epoch. A store
// keeps the highest master epoch in its log, and refuses commands with a lower one. docs/internals/membership.md has the protocol.

// masterEpochField holds [Command.MasterEpoch].
const masterEpochField = 19

// MasterEpoch returns the highest master epoch that the store has applied, or zero.
func (s *Store) MasterEpoch() uint64 { return s.masterEpoch }

// lacksMasterEpoch reports whether the store would still accept the commands of a master before the given epoch, although
// its feature level has fencing.
func (s *Store) lacksMasterEpoch(epoch uint64) bool {
	return epoch > s.masterEpoch && s.level >= FencingLevel
}

// raiseMasterEpoch fences all earlier masters.
func (s *Store) raiseMasterEpoch(epoch uint64) {
	if s.lacksMasterEpoch(epoch) {
		s.masterEpoch = epoch
	}
}

// IsFencedBy reports whether c comes from a master before the given master epoch.
func (c *Command) IsFencedBy(epoch uint64) bool { return c.MasterEpoch != 0 && c.MasterEpoch < epoch }

// SetMasterEpoch makes a [Step] raise the store's master epoch. A step is never [Fenced], because its round may hold the calls
// of any clients. It returns [Result.MasterEpoch] instead, by which the coordinator refuses calls before it decides.
func (o *Op) SetMasterEpoch(epoch uint64) { o.Version = epoch }

// masterEpoch is the inverse of [Op.SetMasterEpoch].
func (o *Op) masterEpoch() uint64 { return o.Version }

// stepResult returns the result of a [Step] that has locked its keys.
func stepResult(masterEpoch uint64) Result { return Result{Code: OK, Version: masterEpoch} }

// MasterEpoch returns the master epoch that a store had when a [Step] locked its keys.
func (r *Result) MasterEpoch() uint64 { return r.Version }

// masterSection returns the snapshot section with the master epoch, which is empty if that is zero.
func (s *Store) masterSection() encodedSection {
	if s.masterEpoch == 0 {
		return nil
	}
	return binary.AppendUvarint([]byte{masterSection}, s.masterEpoch)
}

func (l *Loader) takeMasterEpoch(r *stateReader) {
	switch epoch := r.uvarint(math.MaxUint64); {
	case !r.whole():
	case epoch == 0 || l.store.level < FencingLevel || l.section == masterSection:
		l.fail("its master epoch is zero, premature or repeated")
	default:
		l.store.masterEpoch = epoch
	}
}
