package driver

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// A Command is a Redis command, together with what its sender expects.
type Command struct {
	Words []string
	// ReadOnly is set if the command changes no data, so that its outcome cannot be unknown.
	ReadOnly bool
	// ExpectsErrors is set if the command itself may cause an error. The workload must then check that error.
	ExpectsErrors bool
	// Blocks is how long the command may wait by design.
	Blocks time.Duration
}

// Write returns a command that may change data. A word is a string, a slice of strings or a number.
func Write(words ...any) Command {
	var c Command
	for _, word := range words {
		switch word := word.(type) {
		case string:
			c.Words = append(c.Words, word)
		case []string:
			c.Words = append(c.Words, word...)
		default:
			c.Words = append(c.Words, fmt.Sprint(word))
		}
	}
	return c
}

// Read returns a command that changes no data.
func Read(words ...any) Command {
	c := Write(words...)
	c.ReadOnly = true
	return c
}

// MayFail returns c with ExpectsErrors set.
func (c Command) MayFail() Command {
	c.ExpectsErrors = true
	return c
}

// Blocking returns c as a command that may block for d.
func (c Command) Blocking(d time.Duration) Command {
	c.Blocks = d
	return c
}

// Name returns the command's name in upper case.
func (c Command) Name() string { return strings.ToUpper(c.Words[0]) }

// containers are the commands that have subcommands.
var containers = strings.Fields(`ACL CLIENT CLUSTER COMMAND CONFIG FUNCTION LATENCY MEMORY MODULE OBJECT PUBSUB SCRIPT SLOWLOG
	XGROUP XINFO`)

// FullName includes the subcommand, as in "CLIENT LIST".
func (c Command) FullName() string {
	if len(c.Words) > 1 && slices.Contains(containers, c.Name()) {
		return c.Name() + " " + strings.ToUpper(c.Words[1])
	}
	return c.Name()
}

// String returns the start of the command, for the text of a violation.
func (c Command) String() string { return Shorten(strings.Join(c.Words, " ")) }

// Shorten quotes a text for a violation, and truncates it if it is long.
func Shorten(text string) string {
	const shown = 200
	if len(text) > shown {
		return fmt.Sprintf("%q… (%d bytes)", text[:shown], len(text))
	}
	return strconv.Quote(text)
}

// Encode returns commands in the Redis protocol.
func Encode(commands []Command) []byte {
	var w reply.Writer
	for _, c := range commands {
		w.Array(len(c.Words))
		for _, word := range c.Words {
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

// A Result is the reply to a command and its meaning. The command took effect after Began. Unless the outcome is
// unknown, it took effect before Ended.
type Result struct {
	reply.Value  // the zero value if no reply arrived
	Outcome      Outcome
	Began, Ended time.Duration
}

// OK reports whether the command succeeded.
func (r Result) OK() bool { return r.Outcome == Succeeded }

// MayHaveRun reports whether the command took effect or may still do so.
func (r Result) MayHaveRun() bool { return r.Outcome == Succeeded || r.Outcome == Unknown }
