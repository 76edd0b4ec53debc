// Package longstring lets Redis replies refer to long strings instead of copying them, while a store runs a command.
//
// A reference takes the place of a bulk string, and is written as "&INDEX\r\n". It can be moved within a reply like any other
// value. References never leave the store, which replaces them when it encodes the reply of the whole command.
package longstring

import (
	"bytes"
	"iter"
	"strconv"
)

// Mark is the first byte of a reference. The Redis protocol does not use it.
const Mark = '&'

// A Table holds the strings that references name. A nil table accepts no string.
type Table struct {
	// MinBytes is the length from which a string is worth a reference.
	MinBytes int

	strings []string
}

// Accepts reports whether a string of that length is written as a reference.
func (t *Table) Accepts(length int) bool { return t != nil && length >= t.MinBytes }

// AppendReference appends a reference to s. It also returns how much longer the bulk string would be.
func (t *Table) AppendReference(b []byte, s string) (extended []byte, savedBytes int) {
	extended = appendLine(b, Mark, len(t.strings))
	t.strings = append(t.strings, s)
	return extended, bulkBytes(len(s)) - (len(extended) - len(b))
}

// At returns the string that a reference names.
func (t *Table) At(index int) string { return t.strings[index] }

// Len returns the number of strings.
func (t *Table) Len() int { return len(t.strings) }

// Truncate keeps only the first n strings. No reference to the others may remain in use.
func (t *Table) Truncate(n int) {
	clear(t.strings[n:])
	t.strings = t.strings[:n]
}

// Expand yields valid replies in consecutive parts, with a bulk string for each reference. A part is some bytes of the
// protocol and the long string that follows them, which may be empty. Expand calls pace for each value.
func (t *Table) Expand(replies []byte, pace func(steps int)) iter.Seq2[[]byte, string] {
	return func(yield func([]byte, string) bool) {
		start := 0
		for at := 0; at < len(replies); {
			pace(1)
			end := at + bytes.IndexByte(replies[at:], '\n') + 1
			switch replies[at] {
			case '$', '=':
				if length := numberIn(replies[at:end]); length >= 0 {
					end += length + len(lineEnd)
				}
			case Mark:
				s := t.strings[numberIn(replies[at:end])]
				if !yield(replies[start:at], "") || !yield(appendLine(nil, '$', len(s)), s) {
					return
				}
				start = end - len(lineEnd) // the end of the reference also ends the bulk string
			}
			at = end
		}
		yield(replies[start:], "")
	}
}

const lineEnd = "\r\n"

func appendLine(b []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(b, kind), int64(n), 10), lineEnd...)
}

// numberIn is the inverse of appendLine.
func numberIn(line []byte) int {
	n, err := strconv.Atoi(string(line[1 : len(line)-len(lineEnd)]))
	if err != nil {
		panic("longstring: a store has written an invalid reply: " + err.Error())
	}
	return n
}

// bulkBytes returns the length of a bulk string with its framing.
func bulkBytes(length int) int {
	var header [24]byte
	return len(appendLine(header[:0], '$', length)) + length + len(lineEnd)
}
