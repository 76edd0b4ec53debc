package store

import (
	"bytes"
	"slices"

	"github.com/understudy-kv/understudy/raft/field"
)

// compareField marks a command without operations, after which the replicas compare their data. For the store, that command
// is an ordinary tick.
const compareField = 22

var compareCommand = field.AppendBool(nil, compareField, true)

// CompareCommand returns the encoded command that begins a comparison, or nil below [FidelityLevel]. The caller must not
// change it.
func (s *Store) CompareCommand() []byte {
	if s.level < FidelityLevel {
		return nil
	}
	return compareCommand
}

// BeginsComparison reports whether a logged command is the result of [Store.CompareCommand].
func (s *Store) BeginsComparison(command []byte) bool {
	return s.level >= FidelityLevel && bytes.HasPrefix(command, compareCommand)
}

// UsesData reports whether a command or a query reads, writes or moves the data of clients. Other commands only keep the cluster
// working, for example by ending a round.
func (s *Store) UsesData(command []byte) bool {
	c := &s.inspected
	defer c.release()
	return c.decode(command) == nil && slices.ContainsFunc(c.Ops, func(o Op) bool {
		return !o.Kind.IsControl() || o.Kind.is(carriesKeys) || o.Kind == Export || o.Kind == Import
	})
}
