package collection

import (
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/data/compact"
)

// A listEnd is a page at one end of a list. It may be empty.
type listEnd struct {
	page   page
	count  int
	buffer *endBuffer // holds the page, or is nil
}

// An endBuffer lets a page grow without a copy. Its used bytes never change, so earlier versions of the list stay valid. Only
// a version whose page has all used bytes may extend it.
type endBuffer struct {
	bytes [endBufferBytes]byte
	used  uint16
}

const endBufferBytes = maxPageBytes - 2 // so that the buffer fills one of Go's size classes

// leastBufferedBytes is the size from which the free parts of its buffers add little to the memory of a list.
const leastBufferedBytes = 16 << 10

// push adds an element, which is given in its two parts, to the page at one end of the list.
func (l *List) push(e *listEnd, head, element []byte) {
	atFront, isShort := e == &l.front, l.root.bytes < l.scale.Count(leastBufferedBytes)
	const leastElements = 4 // a buffer for fewer elements saves no work
	added := len(head) + len(element)
	used := len(e.page) + added
	e.count++
	if isShort || used > endBufferBytes || added > endBufferBytes/leastElements {
		if atFront {
			e.page = joinBetween("", head, element, nil, e.page)
		} else {
			e.page = joinBetween(e.page, head, element, nil, "")
		}
		e.buffer = nil
		return
	}
	pageAt, oldAt, newAt := 0, 0, len(e.page)
	if atFront {
		pageAt = endBufferBytes - used
		oldAt, newAt = pageAt+added, pageAt
	}
	if e.buffer == nil || int(e.buffer.used) != len(e.page) {
		e.buffer = new(endBuffer)
		copy(e.buffer.bytes[oldAt:], e.page)
	}
	b := e.buffer.bytes[:]
	copy(b[newAt:], head)
	copy(b[newAt+len(head):], element)
	e.buffer.used, e.page = uint16(used), page(compact.StringOf(b[pageAt:pageAt+used]))
}

// take empties the end, and returns its page in a form that wastes no memory.
func (e *listEnd) take() page {
	const smallerSizeClass = 480
	p := e.page
	if e.buffer != nil && len(p) <= smallerSizeClass {
		p = page(strings.Clone(string(p)))
	}
	*e = listEnd{}
	return p
}
