package lua

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The limits of a script. All replicas must agree on them, and on the steps and bytes that this package charges, so
// a change needs a new feature level.
const (
	// MaxTextBytes is the length of the longest script.
	MaxTextBytes = 1 << 20
	// MaxMemoryBytes is how much memory one run may use, including its arguments and its reply.
	MaxMemoryBytes = 64 << 20

	maxNesting    = 200   // of blocks, brackets and right-associative operators in a text
	maxCalls      = 20000 // functions in progress
	maxCallbacks  = 200   // calls in progress that a library function or an operator has made
	maxRecursion  = 2000  // recursion depth within a codec or a pattern
	maxLibResults = 8000  // results of one library function
)

// An Edition is a version of the interpreter's limits and behavior, which the feature level selects. A logged script
// replays in the edition in which it first ran.
type Edition uint8

const (
	// FirstEdition counts garbage against [MaxMemoryBytes]. It also limits texts to 128 KiB, and refuses some long
	// expressions that Redis accepts.
	FirstEdition Edition = iota
	// SecondEdition counts only the memory that is in use.
	SecondEdition
	// ThirdEdition passes numbers to commands with the fewest digits that identify them, as Redis 7.4 does.
	ThirdEdition
	// FourthEdition has function libraries, and the global server as an alias of redis, as Valkey does.
	FourthEdition
	// FifthEdition raises the memory limit for a script that has received a long array.
	FifthEdition
)

// MaxTextBytes returns the length of the longest script.
func (e Edition) MaxTextBytes() int {
	if e == FirstEdition {
		return 128 << 10
	}
	return MaxTextBytes
}

// Flags are the properties that a script declares in its first line, such as "#!lua flags=no-writes".
type Flags uint8

// The flags. The host enforces them.
const (
	// Shebang is set if the script has such a line, even without flags.
	Shebang Flags = 1 << iota
	NoWrites
	AllowOOM
	AllowStale
	NoCluster
	AllowCrossSlotKeys
)

// flagNames is in the order of the flags, beginning with NoWrites.
var flagNames = []string{"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"}

// Names returns the flags as a script declares them.
func (f Flags) Names() (names []string) {
	for i, name := range flagNames {
		if f&(NoWrites<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// A Script is a compiled text. It is immutable, so machines may share it.
type Script struct {
	Flags   Flags
	Edition Edition

	hash string
	main *prototype
}

// Bytes estimates the memory of the compiled code. Its strings may also keep a copy of the text alive.
func (s *Script) Bytes() int { return s.main.bytes() }

// Hash returns the name of a script: its SHA-1 in lowercase hexadecimal.
func Hash(text []byte) string {
	sum := sha1.Sum(text)
	return hex.EncodeToString(sum[:])
}

// CompileSteps is the cost of compiling a typical text of the given length.
func CompileSteps(textBytes int) int { return 500 + 16*textBytes }

// Compile compiles the text of a script. The text of an error is the reply for the client. Unless pace is nil, it is
// called with the steps of work as they are done, and its panics pass through.
func Compile(text []byte, edition Edition, pace func(steps int)) (*Script, error) {
	if limit := edition.MaxTextBytes(); len(text) > limit {
		return nil, fmt.Errorf("ERR script of %d bytes exceeds the limit of %d", len(text), limit)
	}
	flags, err := ParseFlags(text)
	if err != nil {
		return nil, err
	}
	body := text
	if flags != 0 {
		body = text[bytes.IndexByte(text, '\n'):]
	}
	if pace == nil {
		pace = func(int) {}
	}
	main, err := compile(string(body), "@user_script", edition, librariesOf(edition), pace)
	if err != nil {
		return nil, fmt.Errorf("ERR Error compiling script (new function): %s", oneLine(err.Error()))
	}
	return &Script{Flags: flags, Edition: edition, hash: Hash(text), main: main}, nil
}

// ParseFlags reads the flags of a script. The text of an error is the reply for the client.
func ParseFlags(text []byte) (Flags, error) {
	if !bytes.HasPrefix(text, []byte("#!")) {
		return 0, nil
	}
	line, _, found := bytes.Cut(text, []byte("\n"))
	if !found {
		return 0, errors.New("ERR Invalid script shebang")
	}
	words := strings.FieldsFunc(string(line), func(r rune) bool { return r < 128 && isSpace(byte(r)) })
	if words[0] != "#!lua" {
		return 0, fmt.Errorf("ERR Unexpected engine in script shebang: %s", words[0])
	}
	flags := Shebang
	for _, option := range words[1:] {
		names, ok := strings.CutPrefix(option, "flags=")
		if !ok {
			return 0, fmt.Errorf("ERR Unknown lua shebang option: %s", option)
		}
		if names == "" {
			continue
		}
		for name := range strings.SplitSeq(names, ",") {
			at := slices.Index(flagNames, name)
			if at < 0 {
				return 0, fmt.Errorf("ERR Unexpected flag in script shebang: %s", name)
			}
			flags |= NoWrites << at
		}
	}
	return flags, nil
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

func oneLine(s string) string { return lineBreaks.Replace(s) }
