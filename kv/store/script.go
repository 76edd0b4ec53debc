package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/redis"
)

// The limits of scripts. They are part of the format of the log.
const (
	// MaxScriptBytes is the longest text of a script. Below [CorrectionLevel], the limit is 128 KiB.
	MaxScriptBytes = lua.MaxTextBytes
	// MaxScriptSteps is the budget of one run, including the commands that it calls. From [LimitsLevel] on, a script refills
	// it by removing data, until it has used [redis.MaxLargeSteps].
	MaxScriptSteps = 1 << 27
	// maxAttachedBytes limits [Command.Scripts].
	maxAttachedBytes = 16 << 20
	// maxScriptReplyBytes limits the reply to a command that a script calls.
	maxScriptReplyBytes = lua.MaxMemoryBytes
	// maxScriptWriteBytes limits the data that all scripts of one command write.
	maxScriptWriteBytes = 256 << 20
	// maxScriptRoundBytes limits the arguments and replies of the commands that they call in a round.
	maxScriptRoundBytes = 256 << 20
)

// scriptHashBytes is the length of a SHA-1 hash in hexadecimal digits.
const scriptHashBytes = 40

// A Script is the text of a Lua script and its hash. It is immutable.
type Script struct {
	text, hash []byte
	readOnly   bool // it declares the flag no-writes

	countsSubscribers bool
	namesFlush        bool
	infoSections      [][]byte
}

// NewScript returns the script with a copy of the text. A syntax error is reported when the script runs.
func NewScript(text []byte) *Script {
	flags, _ := lua.ParseFlags(text)
	lower := bytes.ToLower(text)
	return &Script{
		text: bytes.Clone(text), hash: []byte(lua.Hash(text)), readOnly: flags&lua.NoWrites != 0,
		countsSubscribers: bytes.Contains(lower, []byte("numsub")),
		infoSections:      findInfoSections(lower),
		namesFlush:        bytes.Contains(lower, []byte("flushall")) || bytes.Contains(lower, []byte("flushdb")),
	}
}

// Hash returns the SHA-1 hash of the text, in lowercase hexadecimal digits.
func (s *Script) Hash() string { return string(s.hash) }

// Len returns the length of the text in bytes.
func (s *Script) Len() int { return len(s.text) }

// NamesFlush reports whether the text contains FLUSHALL or FLUSHDB. Only [Result.Flushed] shows what a run has done.
func (s *Script) NamesFlush() bool { return s.namesFlush }

// Op returns the operation that runs the script. The first keys arguments become KEYS, and the others ARGV. It is a
// read if readOnly is set, or if the script declares the flag no-writes.
func (s *Script) Op(args [][]byte, keys int, readOnly bool) Op {
	o := Op{Kind: Eval, Script: s, Value: s.hash, Args: args, Limit: keys}
	if readOnly || s.readOnly {
		o.Kind = EvalReadOnly
	}
	o.Key = o.firstKey()
	return o
}

// FindScriptOp returns the [FindScript] for the hash of a script.
func FindScriptOp(hash []byte) Op { return Op{Kind: FindScript, Value: hash} }

// ScriptHash returns the hash of the script that an operation runs or finds.
func (o *Op) ScriptHash() []byte { return o.Value }

// ScriptKeys returns the KEYS of an operation that runs a script.
func (o *Op) ScriptKeys() [][]byte { return o.Args[:min(max(o.Limit, 0), len(o.Args))] }

// ScriptArgs returns the ARGV of an operation that runs a script.
func (o *Op) ScriptArgs() [][]byte { return o.Args[len(o.ScriptKeys()):] }

// TranslateScript is [Translation.Translate] for EVAL and its variants. The arguments begin with the number of keys.
func (t *Translation) TranslateScript(s *Script, args [][]byte, readOnly, resp3 bool) (problem string) {
	*t = Translation{Ops: t.Ops[:0]}
	keys, problem := parseKeyCount(args)
	if problem != "" {
		return problem
	}
	op := s.Op(slices.Clone(args[1:]), keys, readOnly)
	op.RESP3 = resp3
	t.add(op, renderEncoded)
	return ""
}

// parseKeyCount reads the first argument, which says how many of the others are keys.
func parseKeyCount(args [][]byte) (_ int, problem string) {
	switch keys, ok := redis.ParseInt(args[0]); {
	case !ok:
		return 0, redis.NotAnInteger
	case keys < 0:
		return 0, "ERR Number of keys can't be negative"
	case keys >= int64(len(args)):
		return 0, "ERR Number of keys can't be greater than number of args"
	default:
		return int(keys), ""
	}
}

// IsScript reports whether o runs a script.
func (o *Op) IsScript() bool { return o.Kind.is(runsScript) }

// HasScript reports whether one of the operations runs a script.
func HasScript(ops []Op) bool { return hasFlag(ops, runsScript) }

// UsesOtherPartition reports whether the results of one caller say that a script was undone, because it needs keys of
// another partition, or a [Result.MissingCount].
func UsesOtherPartition(results []Result) bool {
	return slices.ContainsFunc(results, func(r Result) bool { return r.Code == Elsewhere })
}

// ScriptTexts returns the [Command.Scripts] for some operations. The texts of read-only scripts are always included,
// because a read cannot add a text to a store. The others are included if all is set.
func ScriptTexts(ops []Op, all bool) (texts [][]byte) {
	var included map[string]bool
	for i := range ops {
		s := ops[i].Script
		if s == nil || (!all && ops[i].Kind != EvalReadOnly) || included[string(s.hash)] {
			continue
		}
		if included == nil {
			included = map[string]bool{}
		}
		included[string(s.hash)], texts = true, append(texts, s.text)
	}
	return texts
}

func (o *Op) validateScript() error {
	if err := o.validateScriptName(); err != nil {
		return err
	}
	switch {
	case o.Limit > len(o.Args):
		return fmt.Errorf("kv: %d keys exceed the %d arguments of the script", o.Limit, len(o.Args))
	case o.Refusal != 0 && o.Refusal != OutOfMemory && o.Refusal != DiskFull:
		return fmt.Errorf("kv: unknown refusal %d", uint8(o.Refusal))
	case len(o.Rules) > acl.MaxBytes:
		return fmt.Errorf("kv: rules of %d bytes exceed the limit of %d", len(o.Rules), acl.MaxBytes)
	case o.Script != nil && len(o.Script.text) > MaxScriptBytes:
		return scriptTooLong(o.Script.text)
	}
	return o.validateKeys()
}

func scriptTooLong(text []byte) error {
	return fmt.Errorf("kv: script of %d bytes exceeds the limit of %d", len(text), MaxScriptBytes)
}

var errScriptNotAlone = errors.New("kv: a script must be the only operation of its caller, or part of a transaction")

// validateScripts checks the texts of a command whose parts are valid. It also makes sure that undoing a script means
// undoing everything since the last commit, which is all that [collection.Undo] can do once it has merged marks.
func (c *Command) validateScripts() error {
	size := 0
	for _, text := range c.Scripts {
		size += len(text)
		if len(text) > MaxScriptBytes {
			return scriptTooLong(text)
		}
	}
	if size > maxAttachedBytes {
		return fmt.Errorf("kv: %d bytes of scripts in one command exceed the limit of %d", size, maxAttachedBytes)
	}
	mixed := func(ops []Op) bool { return len(ops) > 1 && ops[0].Kind != Begin && HasScript(ops) }
	rest := c.Ops
	for _, n := range c.Parts {
		if mixed(rest[:n]) {
			return errScriptNotAlone
		}
		rest = rest[n:]
	}
	if mixed(rest) {
		return errScriptNotAlone
	}
	return nil
}
