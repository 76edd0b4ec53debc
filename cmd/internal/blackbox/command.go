package blackbox

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// A command is a Redis command, together with what its sender expects.
type command struct {
	words []string
	// readOnly is set if the command changes no data, so that its outcome cannot be unknown.
	readOnly bool
	// expectsErrors is set if the workload itself judges errors that the state of the cluster did not cause.
	expectsErrors bool
	// blocks is how long the command may wait by design.
	blocks time.Duration
}

// write returns a command that may change data. A word is a string, a slice of strings or a number.
func write(words ...any) command {
	var c command
	for _, word := range words {
		switch word := word.(type) {
		case string:
			c.words = append(c.words, word)
		case []string:
			c.words = append(c.words, word...)
		default:
			c.words = append(c.words, fmt.Sprint(word))
		}
	}
	return c
}

// read returns a command that changes no data.
func read(words ...any) command {
	c := write(words...)
	c.readOnly = true
	return c
}

func (c command) mayFail() command {
	c.expectsErrors = true
	return c
}

func (c command) blocking(d time.Duration) command {
	c.blocks = d
	return c
}

func (c command) name() string { return strings.ToUpper(c.words[0]) }

// containers are the commands that have subcommands.
var containers = strings.Fields(`ACL CLIENT CLUSTER COMMAND CONFIG FUNCTION LATENCY MEMORY MODULE OBJECT PUBSUB SCRIPT SLOWLOG
	XGROUP XINFO`)

// fullName includes the subcommand, as in "CLIENT LIST".
func (c command) fullName() string {
	if len(c.words) > 1 && slices.Contains(containers, c.name()) {
		return c.name() + " " + strings.ToUpper(c.words[1])
	}
	return c.name()
}

// String returns the start of the command, for the text of a violation.
func (c command) String() string { return shorten(strings.Join(c.words, " ")) }

func shorten(text string) string {
	const shown = 200
	if len(text) > shown {
		return fmt.Sprintf("%q… (%d bytes)", text[:shown], len(text))
	}
	return strconv.Quote(text)
}

func encode(commands []command) []byte {
	var w reply.Writer
	for _, c := range commands {
		w.Array(len(c.words))
		for _, word := range c.words {
			w.Text(word)
		}
	}
	return w.Buf
}

// An Outcome is what a client knows about the effect of a command.
type Outcome uint8

// The outcomes.
const (
	// Succeeded means that the command took effect and returned no error.
	Succeeded Outcome = iota + 1
	// Rejected means that the command itself caused an error, such as WRONGTYPE.
	Rejected
	// Refused means that the command has no effect, now or later, because of the state of the cluster. It is also the
	// outcome of a command that was not sent, and of a read whose reply was lost.
	Refused
	// Unknown means that a write may have taken effect, or may still do so, once.
	Unknown
)

// String returns the outcome as a word in lower case.
func (o Outcome) String() string {
	return [...]string{"none", "succeeded", "rejected", "refused", "unknown"}[o]
}

// A result is the reply to a command and its meaning. The command took effect after began. Unless the outcome is
// unknown, it took effect before ended.
type result struct {
	reply.Value  // the zero value if no reply arrived
	outcome      Outcome
	began, ended time.Duration
}

func (r result) ok() bool { return r.outcome == Succeeded }

// mayHaveRun reports whether the command took effect or may still do so.
func (r result) mayHaveRun() bool { return r.outcome == Succeeded || r.outcome == Unknown }

// number returns the integer in a reply of any type, or zero.
func number(v reply.Value) int64 {
	n, _ := strconv.ParseInt(string(v.Text), 10, 64)
	return n
}

// texts returns the elements of an aggregate reply.
func texts(v reply.Value) []string {
	list := make([]string, len(v.Items))
	for i, item := range v.Items {
		list[i] = string(item.Text)
	}
	return list
}

// show returns the start of a reply, for the text of a violation.
func show(v reply.Value) string {
	const shownItems = 20
	switch {
	case v.Null:
		return "null"
	case !v.IsAggregate():
		return shorten(string(v.Text))
	}
	var items []string
	for _, item := range v.Items[:min(len(v.Items), shownItems)] {
		items = append(items, show(item))
	}
	if len(v.Items) > shownItems {
		items = append(items, "…")
	}
	return "[" + strings.Join(items, " ") + "]"
}
