package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/store"
)

// A Script is a Lua script for [Client.Eval]. It is safe for concurrent use, and is usually a package-level variable.
// It needs no loading: the client sends its hash, and the text only when a partition does not have it.
type Script struct{ script *store.Script }

// NewScript returns the script with the given text. A syntax error is reported when the script runs.
func NewScript(text string) *Script { return &Script{store.NewScript([]byte(text))} }

// Hash returns the SHA-1 hash by which Redis clients know the script.
func (s *Script) Hash() string { return s.script.Hash() }

// Eval runs a script atomically and at most once, and returns its reply. The script gets the keys as KEYS and the
// arguments as ARGV. Arguments are converted as for [Client.Command].
//
// The script may use any keys, also ones that it does not declare. It is fastest if they are all in one partition.
//
// If the script raises or returns an error, the error wraps a [*RedisError], and the script's earlier writes remain, as
// in Redis. That includes a call that fails with [ErrPermission]. A script that exceeds a budget has no effect.
func (c *Client) Eval(ctx context.Context, s *Script, keys []string, args ...any) (Reply, error) {
	return c.NewBatch().Eval(s, keys, args...).run(ctx)
}

// EvalReadOnly is like [Client.Eval] for a script that does not write. It needs no log entry, and in a [Session] any
// replica may run it.
func (c *Client) EvalReadOnly(ctx context.Context, s *Script, keys []string, args ...any) (Reply, error) {
	return c.NewBatch().EvalReadOnly(s, keys, args...).run(ctx)
}

// Eval queues [Client.Eval].
func (b *Batch) Eval(s *Script, keys []string, args ...any) *Result[Reply] {
	return b.eval("EVAL", s, keys, args)
}

// EvalReadOnly queues [Client.EvalReadOnly].
func (b *Batch) EvalReadOnly(s *Script, keys []string, args ...any) *Result[Reply] {
	return b.eval("EVAL_RO", s, keys, args)
}

func (b *Batch) eval(name string, s *Script, keys []string, args []any) *Result[Reply] {
	words, mistake := commandWords(name, args)
	all := append(append([]string{strconv.Itoa(len(keys))}, keys...), words[1:]...)
	return result(b.add(newScriptCommand(mistake, name, s.script, all)), asReply)
}

// isEval reports whether a command is one that takes the text of a script.
func isEval(name string) bool {
	return strings.EqualFold(name, "eval") || strings.EqualFold(name, "eval_ro")
}

// newEvalCommand is [newCommand] for the words of an EVAL or EVAL_RO.
func newEvalCommand(mistake error, words []string) *command {
	name := strings.ToUpper(words[0])
	if len(words) < 3 {
		arity := redisError(fmt.Sprintf("ERR wrong number of arguments for '%s' command", strings.ToLower(name)))
		return newScriptCommand(errors.Join(mistake, arity), name, nil, nil)
	}
	return newScriptCommand(mistake, name, store.NewScript([]byte(words[1])), words[2:])
}

// newScriptCommand is [newCommand] for a script. The arguments begin with the number of keys.
func newScriptCommand(mistake error, name string, s *store.Script, args []string) *command {
	cmd := &command{name: name, script: true}
	if mistake != nil {
		cmd.fail(Invalid, mistake)
		return cmd
	}
	words := make([][]byte, len(args))
	for i, arg := range args {
		words[i], cmd.bytes = []byte(arg), cmd.bytes+len(arg)
	}
	if problem := cmd.translation.TranslateScript(s, words, name == "EVAL_RO", true); problem != "" {
		cmd.fail(Invalid, redisError(problem))
		return cmd
	}
	op := &cmd.translation.Ops[0]
	cmd.key, cmd.write = string(op.Key), op.IsWrite()
	return cmd
}
