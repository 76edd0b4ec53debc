package store

import (
	"bytes"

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
