package simtest

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	protocol "github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/report"
)

// A value is a RESP value, prepared for display. Long values are truncated.
type value struct {
	kind  byte // the RESP type byte, or 0 for an inline command
	text  string
	items []value // the first items of an aggregate
	count int     // the total number of items
	whole []byte  // the complete content of a string
}

// Limits of what is shown.
const (
	maxShownBytes = 40 // per string
	maxShownItems = 12 // per list or pipeline
)

// errPartial is returned by readValue until the whole value has arrived.
var errPartial = protocol.ErrIncomplete

// readValue reads the first command or reply in b, and returns the bytes after it.
func readValue(b []byte) (value, []byte, error) {
	v, rest, err := protocol.Parse(b)
	if err == nil {
		return shown(v), rest, nil
	}
	if line, rest, found := bytes.Cut(b, []byte("\r\n")); found && unicode.IsLetter(rune(b[0])) {
		return value{text: string(line)}, rest, nil // an inline command
	}
	return value{}, nil, err
}

// shown converts v, and truncates it for display.
func shown(v protocol.Value) value {
	s := value{kind: v.Kind}
	switch {
	case v.Null:
		s.text = "nil"
	case v.IsAggregate():
		s.items, s.count = []value{}, len(v.Items)
		for _, item := range v.Items[:min(len(v.Items), maxShownItems)] {
			s.items = append(s.items, shown(item))
		}
	case v.Kind == '$' || v.Kind == '=':
		s.text, s.whole = readable(v.Text), v.Text
	default:
		s.text = string(v.Text)
	}
	return s
}

// readable formats a string for display. It quotes the string if it would otherwise be ambiguous, and truncates it if
// it is long.
func readable(b []byte) string {
	more := ""
	if n := len(b); n > maxShownBytes {
		b, more = b[:maxShownBytes], fmt.Sprintf("…(%d bytes)", n)
		for cut := 1; cut < utf8.UTFMax && !utf8.Valid(b); cut++ { // do not cut inside a character
			b = b[:maxShownBytes-cut]
		}
	}
	text := string(b)
	odd := func(r rune) bool { return r == utf8.RuneError || r == '"' || r == ' ' || !unicode.IsPrint(r) }
	if text == "" || strings.ContainsFunc(text, odd) {
		text = strconv.Quote(text)
	}
	return text + more
}

// String formats a reply.
func (v value) String() string {
	if v.items == nil {
		return v.text
	}
	return "[" + v.list() + "]"
}

// list prints the items of a list.
func (v value) list() string { return join(v.items, v.count, " ", value.String) }

// command formats a command.
func (v value) command() string {
	if len(v.items) == 0 {
		return v.text
	}
	v.items[0].text = strings.ToUpper(v.items[0].text)
	return v.list()
}

// join formats the given values, which are the first of count values.
func join(values []value, count int, between string, text func(value) string) string {
	var texts []string
	for _, v := range values[:min(len(values), maxShownItems)] {
		texts = append(texts, text(v))
	}
	if more := count - maxShownItems; more > 0 {
		texts = append(texts, fmt.Sprintf("… %d more", more))
	}
	return strings.Join(texts, between)
}

// keyless lists the commands whose first argument is not a key.
var keyless = []string{
	"AUTH", "CLIENT", "CLUSTER", "COMMAND", "CONFIG", "DBSIZE", "DISCARD", "ECHO", "EVAL", "EVALSHA", "EXEC", "FLUSHALL",
	"FLUSHDB", "HELLO", "INFO", "MULTI", "PING", "QUIT", "READONLY", "READWRITE", "RESET", "SCAN", "SELECT", "UNWATCH", "WAIT",
}

// key returns the first key of a command, or nil.
func (v value) key() []byte {
	if len(v.items) < 2 || slices.Contains(keyless, strings.ToUpper(v.items[0].text)) {
		return nil
	}
	return slices.Clone(v.items[1].whole)
}

// outcome classifies a reply as answered, failed or unknown. Package kv/server/resp defines the errors.
func (v value) outcome() report.Outcome {
	switch {
	case v.kind != '-' && v.kind != '!':
		return report.Answered
	case strings.HasPrefix(v.text, "UNKNOWN "):
		return report.Unknown
	}
	return report.Failed
}
