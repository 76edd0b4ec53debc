package driver

import (
	"crypto/sha1"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A Way is a way to send a group of commands.
type Way string

// The ways to send commands.
const (
	Plain       Way = "plain"       // each command waits for the previous reply
	Pipelined   Way = "pipeline"    // the commands are sent at once
	Transaction Way = "transaction" // MULTI and EXEC
	Scripted    Way = "script"      // a Lua script calls the commands, and returns their replies as in RESP2
	Large       Way = "large"       // a transaction that is padded until it travels in pieces
)

// These two further ways follow from the commands and their keys. They cannot be chosen, and appear only in
// [Report.Met].
const (
	spanning = "round"    // an atomic group with several hash tags, which the coordinator runs if their partitions differ
	blocked  = "blocking" // a command that can block
)

// Ways returns the names of all ways to write, as in [Meeting].
func Ways() []string {
	return []string{string(Plain), string(Pipelined), string(Transaction), string(Scripted), spanning, blocked, string(Large)}
}

// Atomic reports whether the commands of a group take effect together or not at all.
func (w Way) Atomic() bool { return w != Plain && w != Pipelined }

// CheapLargeBytes is the size up to which a workload may send large commands often.
const CheapLargeBytes = 64 << 10

// DrawWay returns a random way. It draws [Large] less often the larger [Conditions.LargeBytes] is, because such
// commands are expensive.
func (c *Client) DrawWay() Way {
	const bytesPerOperation = 4 << 10
	if c.Rand.IntN(max(10, c.Conditions.LargeBytes/bytesPerOperation)) == 0 {
		return Large
	}
	return Pick(c.Rand, []Way{Plain, Pipelined, Transaction, Scripted})
}

// DrawAtomicWay returns a way in which the commands take effect together.
func (c *Client) DrawAtomicWay() Way {
	for {
		if w := c.DrawWay(); w.Atomic() {
			return w
		}
	}
}

// Send runs commands in the given way, and returns one result for each. In an atomic way, all results have the same
// times, and either all or none are refused or unknown. In the other ways, the commands take effect in order unless an
// outcome is unknown.
func (c *Client) Send(w Way, commands ...Command) []Result {
	results := c.sendUncounted(w, commands)
	c.CountWays(w, commands, results)
	return results
}

func (c *Client) sendUncounted(w Way, commands []Command) (results []Result) {
	c.Connect()
	switch w {
	case Plain:
		for _, one := range commands {
			results = append(results, c.Exchange(one)...)
		}
	case Pipelined:
		results = c.Exchange(commands...)
	case Transaction:
		results = c.Transact(commands...)
	case Scripted:
		results = c.callFromScript(commands)
	case Large:
		padding := Read("LPOS", FirstKey(commands[0])+":padding", strings.Repeat("p", c.Conditions.LargeBytes+1))
		padding.ExpectsErrors = commands[0].ExpectsErrors
		results = c.Transact(append(slices.Clip(commands), padding)...)[:len(commands)]
	}
	return results
}

// FirstKey returns the first argument, which is the key of most commands.
func FirstKey(one Command) string { return one.Words[min(1, len(one.Words)-1)] }

// CountWays adds the writes among the commands to [Report.Met].
func (c *Client) CountWays(w Way, commands []Command, results []Result) {
	tag := func(one Command) string { return string(ring.Tag([]byte(FirstKey(one)))) }
	spans := w.Atomic() && slices.ContainsFunc(commands, func(one Command) bool { return tag(one) != tag(commands[0]) })
	for i, one := range commands {
		condition := c.Workload.Name
		if results[i].IsError() {
			condition = ErrorCode(results[i].Value)
		} else if !results[i].OK() {
			continue
		}
		if one.ReadOnly {
			continue
		}
		c.Report.Met[Meeting{string(w), condition}]++
		if spans {
			c.Report.Met[Meeting{spanning, condition}]++
		}
		if one.Blocks > 0 && !w.Atomic() {
			c.Report.Met[Meeting{blocked, condition}]++
		}
	}
}

// Together returns a command with the given words that represents an atomic group. It is read-only if all commands are,
// and expects errors if any command does.
func Together(commands []Command, words ...any) Command {
	all := Read(words...)
	for _, one := range commands {
		all.ReadOnly = all.ReadOnly && one.ReadOnly
		all.ExpectsErrors = all.ExpectsErrors || one.ExpectsErrors
	}
	return all
}

// Transact runs commands in a transaction on the open connection. If a watched key has changed, the commands are
// refused and their replies are null.
func (c *Client) Transact(commands ...Command) []Result {
	all := InTransaction(commands)
	split := len(all)
	if c.Rand.IntN(4) == 0 { // most libraries send a transaction at once, but some wait before EXEC
		split--
	}
	replies := c.Exchange(all[:split]...)
	if split < len(all) {
		replies = append(replies, c.Exchange(all[split:]...)...)
	}
	return c.UnpackTransaction(all, replies)
}

// TransactWithLongReply runs a transaction with a padded reply, which exceeds the size limits for batched and retained
// results.
func (c *Client) TransactWithLongReply(commands []Command) []Result {
	const maxPadding = 256 << 10
	padding := Read("EVAL_RO", "return string.rep('p', ARGV[1])", 1, FirstKey(commands[0]), min(2*c.Conditions.LargeBytes, maxPadding))
	c.Connect()
	return c.Transact(append(slices.Clip(commands), padding)...)[:len(commands)]
}

// InTransaction puts commands between MULTI and EXEC.
func InTransaction(commands []Command) []Command {
	all := []Command{Together(commands, "MULTI")}
	all[0].ReadOnly = true
	for _, one := range commands {
		one.Blocks = 0
		all = append(all, one)
	}
	return append(all, Together(commands, "EXEC"))
}

// UnpackTransaction takes the commands and replies from MULTI to EXEC, and returns the results of the commands between.
func (c *Client) UnpackTransaction(all []Command, replies []Result) []Result {
	queued, exec := all[:len(all)-1], replies[len(all)-1]
	if problem := queuedProperly(queued, replies); problem != "" {
		c.Failf(RepliesWellFormed, "%s", problem)
	}
	if exec.Null {
		exec.Outcome = Refused
	}
	return c.Unpack(queued[1:], exec)
}

// queuedProperly checks the replies from MULTI to EXEC. No command may run before EXEC, and EXEC must fail if a command
// was not queued.
func queuedProperly(queued []Command, replies []Result) (problem string) {
	exec := replies[len(queued)]
	for i, r := range replies[:len(queued)] {
		switch {
		case i > 0 && r.OK() && string(r.Text) != "QUEUED":
			return queued[i].String() + " returned " + Show(r.Value) + " after MULTI, instead of being queued"
		case r.IsError() && exec.OK():
			return "EXEC returned " + Show(exec.Value) + ", although " + queued[i].String() + " had returned " + Show(r.Value)
		}
	}
	return ""
}

// Unpack returns the results of the commands in a transaction or script.
func (c *Client) Unpack(commands []Command, whole Result) []Result {
	if whole.OK() && len(whole.Items) != len(commands) {
		c.Failf(RepliesWellFormed, "%d commands, beginning with %s, returned %s", len(commands), commands[0], Show(whole.Value))
		whole.Outcome = Unknown
	}
	results := make([]Result, len(commands))
	for i, one := range commands {
		results[i] = whole
		if !whole.OK() {
			continue
		}
		results[i].Value = whole.Items[i]
		results[i].Outcome = c.Judge(one, whole.Items[i])
		// A script in a transaction may catch a refusal with pcall, and return it as its own error.
		caught := results[i].Outcome == Refused && c.Excuses(exempt.CaughtRefusal, strings.HasPrefix(one.Name(), "EVAL"))
		if (results[i].Outcome == Refused && !caught) || results[i].Outcome == Unknown {
			c.Failf(ErrorsDocumented, "%s returned %s inside an atomic group that took effect", one, Show(whole.Items[i]))
		}
		c.Count(one, results[i])
	}
	return results
}

// GroupScript calls the commands in ARGV. Each command is preceded by its number of words. A full store refuses
// commands only until the script's first write (docs/use/scripts.md), so a script that stops at such a refusal has no
// effect.
const GroupScript = `
local replies, i = {}, 1
while i <= #ARGV do
	local last = i + tonumber(ARGV[i])
	local reply = redis.pcall(unpack(ARGV, i + 1, last))
	if type(reply) == 'table' and reply.err and (reply.err:find('^OOM') or reply.err:find('^MISCONF')) then
		return reply
	end
	replies[#replies + 1] = reply
	i = last + 1
end
return replies`

// callFromScript runs commands from a script.
func (c *Client) callFromScript(commands []Command) []Result {
	return c.Unpack(commands, c.Eval(GroupScript, c.GroupArguments(commands)))
}

// GroupArguments returns the arguments of [GroupScript]. It declares the first key in most calls, and no key in the
// others.
func (c *Client) GroupArguments(commands []Command) Command {
	var keys []string
	if c.Rand.IntN(4) > 0 {
		keys = []string{FirstKey(commands[0])}
	}
	return ScriptArguments(keys, commands)
}

// ScriptArguments returns the number of declared keys, those keys, and the commands in the form that [GroupScript]
// expects.
func ScriptArguments(declared []string, commands []Command) Command {
	arguments := Together(commands, len(declared), declared)
	for _, one := range commands {
		arguments.Words = append(arguments.Words, Write(len(one.Words), one.Words).Words...)
	}
	return arguments
}

// AsScript returns one command that runs others with [GroupScript], for use inside a pipeline or a transaction.
func AsScript(declared []string, commands ...Command) Command {
	script := ScriptArguments(declared, commands)
	name := "EVAL"
	if script.ReadOnly {
		name = "EVAL_RO"
	}
	script.Words = append([]string{name, GroupScript}, script.Words...)
	return script
}

// Eval runs a script on the open connection. The words of arguments begin with the number of keys. Like a client
// library, Eval may try EVALSHA first.
func (c *Client) Eval(script string, arguments Command) Result {
	suffix := ""
	if arguments.ReadOnly {
		suffix = "_RO"
	}
	call := arguments
	if c.Rand.IntN(4) > 0 {
		sum := sha1.Sum([]byte(script))
		call.Words = append([]string{"EVALSHA" + suffix, hex.EncodeToString(sum[:])}, arguments.Words...)
		r := c.Exchange(call.MayFail())[0]
		if r.Outcome != Rejected {
			return r
		}
		if ErrorCode(r.Value) != "NOSCRIPT" {
			c.Judge(call, r.Value)
			return r
		}
	}
	call.Words = append([]string{"EVAL" + suffix, script}, arguments.Words...)
	return c.Exchange(call)[0]
}
