package reply

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
)

// A Value is a decoded reply of either version of the protocol.
type Value struct {
	// Kind is the first byte of the encoding, such as '$' for a bulk string.
	Kind byte
	// Null is set for the null of version 3, and for the null string and null array of version 2.
	Null bool
	// Len is the number of bytes in a bulk string, or of items in an aggregate.
	Len int
	// Text holds a string, an error, or the digits of a number.
	Text []byte
	// Items holds the elements of an aggregate. The keys and values of a map alternate.
	Items []Value
}

// IsError reports whether v is an error reply.
func (v Value) IsError() bool { return v.Kind == '-' || v.Kind == '!' }

// IsAggregate reports whether v is an array, a set, a map or a push message, and is not null.
func (v Value) IsAggregate() bool {
	return !v.Null && (v.Kind == '*' || v.Kind == '~' || v.Kind == '%' || v.Kind == '>' || v.Kind == attribute)
}

func (v Value) hasBody() bool { return !v.Null && (v.Kind == '$' || v.Kind == '=' || v.Kind == '!') }

// attribute is the kind of a map that describes the value after it. Readers drop it.
const attribute = '|'

// The limits of a reply. Whatever lengths a reply announces, memory is allocated only in proportion to the bytes
// that have arrived.
const (
	MaxDepth       = 32
	MaxLineBytes   = 320 << 10 // an error may quote the longest key
	MaxStringBytes = 512 << 20
	MaxItems       = 1 << 29
)

var (
	// ErrIncomplete is returned by [Parse] if its input ends inside the reply.
	ErrIncomplete = errors.New("incomplete Redis reply")
	// ErrMalformed is wrapped by the error for input that violates the protocol or exceeds a limit.
	ErrMalformed = errors.New("malformed Redis reply")

	errLongLine = fmt.Errorf("%w: a line exceeds %d bytes", ErrMalformed, MaxLineBytes)
	errTooDeep  = fmt.Errorf("%w: more than %d levels of nesting", ErrMalformed, MaxDepth)
	errNoEnd    = fmt.Errorf("%w: a string is longer than announced", ErrMalformed)
)

const lineEnd = "\r\n"

// header decodes the first line of a value, which includes its line end.
func header(line []byte) (Value, error) {
	text, ended := bytes.CutSuffix(line, []byte(lineEnd))
	if !ended || len(text) == 0 {
		return Value{}, malformed(line)
	}
	v, limit := Value{Kind: text[0]}, MaxItems
	text = text[1:len(text):len(text)]
	switch v.Kind {
	case '+', '-', ':', ',', '#', '(':
		v.Text = text
		return v, nil
	case '_':
		v.Null = true
		return v, nil
	case '$', '=', '!':
		limit = MaxStringBytes
	case '*', '~', '>', '%', attribute:
	default:
		return Value{}, malformed(line)
	}
	switch n, err := strconv.Atoi(string(text)); {
	case n == -1 && (v.Kind == '$' || v.Kind == '*'):
		v.Null = true
	case err != nil || n < 0 || n > limit:
		return Value{}, malformed(line)
	case v.Kind == '%' || v.Kind == attribute:
		v.Len = 2 * n
	default:
		v.Len = n
	}
	return v, nil
}

func malformed(line []byte) error {
	return fmt.Errorf("%w: %q", ErrMalformed, line[:min(len(line), 64)])
}

// Parse decodes the first reply in b and returns the bytes after it. The value refers to the memory of b.
func Parse(b []byte) (v Value, rest []byte, err error) {
	// Reject incomplete input first, so that every announced item is known to exist before it is allocated.
	if _, err := Size(b); err != nil {
		return Value{}, nil, err
	}
	return parse(b, 0, true)
}

// Size returns the length of the first reply in b. It does not allocate.
func Size(b []byte) (int, error) {
	_, rest, err := parse(b, 0, false)
	if err != nil {
		return 0, err
	}
	return len(b) - len(rest), nil
}

// First is like [Parse], but decodes only the header of an aggregate. Then rest begins with the first item.
func First(b []byte) (v Value, rest []byte, err error) {
	end := bytes.IndexByte(b[:min(len(b), MaxLineBytes)], '\n') + 1
	switch {
	case end == 0 && len(b) >= MaxLineBytes:
		return Value{}, nil, errLongLine
	case end == 0:
		return Value{}, nil, ErrIncomplete
	}
	v, err = header(b[:end])
	switch rest = b[end:]; {
	case err != nil:
		return Value{}, nil, err
	case !v.hasBody():
		return v, rest, nil
	case len(rest) < v.Len+len(lineEnd):
		return Value{}, nil, ErrIncomplete
	case string(rest[v.Len:v.Len+len(lineEnd)]) != lineEnd:
		return Value{}, nil, errNoEnd
	}
	v.Text = rest[:v.Len:v.Len]
	return v, rest[v.Len+len(lineEnd):], nil
}

func parse(b []byte, depth int, keepItems bool) (v Value, rest []byte, err error) {
	if depth > MaxDepth {
		return Value{}, nil, errTooDeep
	}
	if v, rest, err = First(b); err != nil || !v.IsAggregate() {
		return v, rest, err
	}
	if keepItems {
		v.Items = make([]Value, v.Len)
	}
	for i := range v.Len {
		var item Value
		if item, rest, err = parse(rest, depth+1, keepItems); err != nil {
			return Value{}, nil, err
		}
		if keepItems {
			v.Items[i] = item
		}
	}
	if v.Kind == attribute {
		return parse(rest, depth+1, keepItems)
	}
	return v, rest, nil
}

// Read reads and decodes one reply. If the input ends inside the reply, the error is [io.ErrUnexpectedEOF].
func Read(in *bufio.Reader) (Value, error) {
	encoded, err := ReadEncoded(in)
	if err != nil {
		return Value{}, err
	}
	v, _, err := parse(encoded, 0, true)
	return v, err
}

// ReadEncoded reads one reply and returns its bytes.
func ReadEncoded(in *bufio.Reader) ([]byte, error) {
	s := stream{in: in, keep: true}
	_, err := s.value(0)
	return s.kept, err
}

// Skip reads one reply without allocating memory for it. The value has Text only if the reply is a single line, such
// as an error or an integer, and that text is valid until the next read. Items holds only the first error in an
// aggregate, if there is one.
func Skip(in *bufio.Reader) (Value, error) {
	s := stream{in: in}
	v, err := s.value(0)
	v.Items = s.nestedError
	return v, err
}

// A stream finds the end of a reply in a reader.
type stream struct {
	in   *bufio.Reader
	keep bool
	kept []byte

	nestedError []Value
}

func (s *stream) value(depth int) (Value, error) {
	if depth > MaxDepth {
		return Value{}, errTooDeep
	}
	line, err := s.line()
	if err == io.EOF && (depth > 0 || len(line) > 0) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return Value{}, err
	}
	v, err := header(line)
	switch {
	case v.Kind == '-' && depth > 0 && s.nestedError == nil:
		s.nestedError = []Value{{Kind: v.Kind, Text: slices.Clone(v.Text)}}
	case v.hasBody():
		if err = s.body(v.Len); err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
	case v.IsAggregate():
		for i := 0; i < v.Len && err == nil; i++ {
			_, err = s.value(depth + 1)
		}
		if v.Kind == attribute && err == nil {
			return s.value(depth + 1)
		}
	}
	return v, err
}

// line reads one line, which may be longer than the reader's buffer.
func (s *stream) line() ([]byte, error) {
	line, err := s.in.ReadSlice('\n')
	for err == bufio.ErrBufferFull && len(line) < MaxLineBytes {
		start := slices.Clone(line)
		line, err = s.in.ReadSlice('\n')
		line = append(start, line...)
	}
	if len(line) > MaxLineBytes || err == bufio.ErrBufferFull {
		return nil, errLongLine
	}
	if s.keep {
		s.kept = append(s.kept, line...)
	}
	return line, err
}

// body reads a string of n bytes and its line end.
func (s *stream) body(n int) error {
	for s.keep && n > 0 {
		start, step := len(s.kept), min(n, max(len(s.kept), MaxLineBytes))
		s.kept, n = slices.Grow(s.kept, step)[:start+step], n-step
		if _, err := io.ReadFull(s.in, s.kept[start:]); err != nil {
			return err
		}
	}
	if _, err := s.in.Discard(n); err != nil {
		return err
	}
	end, err := s.line()
	if err == nil && string(end) != lineEnd {
		return errNoEnd
	}
	return err
}
