// Package panics turns a panic during an offline replay into an error. Nothing is rolled back, so the caller must discard
// the state machine that panicked.
package panics

import (
	"fmt"
	"strings"

	"github.com/understudy-kv/understudy/raft"
)

// An Error describes a panic.
type Error struct {
	// Index and Stamp identify the log entry that was being applied. They are zero for any other work.
	Index raft.Index
	Stamp raft.Stamp
	value any
}

func (e *Error) Error() string {
	text, _, _ := strings.Cut(fmt.Sprint(e.value), "\n") // a stack may follow
	if e.Index == 0 {
		return fmt.Sprintf("a bug caused a panic: %v", text)
	}
	return fmt.Sprintf("a bug caused a panic at log entry %d: %v", e.Index, text)
}

// Catch returns the result of work, or an [*Error] if work panics.
func Catch(work func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = &Error{value: value}
		}
	}()
	return work()
}

// CatchEntry calls a function that applies the entry e, and returns an [*Error] if it panics.
func CatchEntry(e raft.Entry, apply func()) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = &Error{Index: e.Index, Stamp: e.Stamp, value: value}
		}
	}()
	apply()
	return nil
}
