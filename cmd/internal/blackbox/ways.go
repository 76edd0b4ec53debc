package blackbox

import (
	"crypto/sha1"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/ring"
)

// A way is a way to send a group of commands.
type way string

const (
	plain       way = "plain"       // each command waits for the previous reply
	pipelined   way = "pipeline"    // the commands are sent at once
	transaction way = "transaction" // MULTI and EXEC
	scripted    way = "script"      // a Lua script calls the commands, and returns their replies as in RESP2
	large       way = "large"       // a transaction that is padded until it travels in pieces
)

// Two further ways to write follow from the commands and their keys, and are only counted.
const (
	spanning = "round"    // an atomic group with several hash tags, which the coordinator runs if their partitions differ
	blocked  = "blocking" // a command that can block
)

// Ways returns the names of all ways to write, as in [Meeting].
func Ways() []string {
	return []string{string(plain), string(pipelined), string(transaction), string(scripted), spanning, blocked, string(large)}
}

// atomic reports whether the commands of a group take effect together or not at all.
func (w way) atomic() bool { return w != plain && w != pipelined }

// cheapLargeBytes is the size up to which a workload may send large commands often.
const cheapLargeBytes = 64 << 10

// drawWay returns any way. Large commands are expensive at their production size, and so are rare there.
func (c *client) drawWay() way {
	const bytesPerOperation = 4 << 10
	if c.rand.IntN(max(10, c.Conditions.LargeBytes/bytesPerOperation)) == 0 {
		return large
	}
	return pick(c.rand, []way{plain, pipelined, transaction, scripted})
}

// drawAtomicWay returns a way in which the commands take effect together.
func (c *client) drawAtomicWay() way {
	for {
		if w := c.drawWay(); w.atomic() {
			return w
		}
	}
}

// send runs commands in some way, and returns one result for each. In an atomic way, they all share their times, and
// either all or none are refused or unknown. In the other ways, they take effect in order unless an outcome is unknown.
func (c *client) send(w way, commands ...command) []result {
	results := c.sendUncounted(w, commands)
	c.countWays(w, commands, results)
	return results
}

func (c *client) sendUncounted(w way, commands []command) (results []result) {
	c.connect()
	switch w {
	case plain:
		for _, one := range commands {
			results = append(results, c.exchange(one)...)
		}
	case pipelined:
		results = c.exchange(commands...)
	case transaction:
		results = c.transact(commands...)
	case scripted:
		results = c.callFromScript(commands)
	case large:
		padding := read("LPOS", firstKey(commands[0])+":padding", strings.Repeat("p", c.Conditions.LargeBytes+1))
		padding.expectsErrors = commands[0].expectsErrors
		results = c.transact(append(slices.Clip(commands), padding)...)[:len(commands)]
	}
	return results
}

// firstKey returns the first argument, which is the key of most commands.
func firstKey(one command) string { return one.words[min(1, len(one.words)-1)] }

// countWays notes which ways to write this workload has used, and which errors they met.
func (c *client) countWays(w way, commands []command, results []result) {
	tag := func(one command) string { return string(ring.Tag([]byte(firstKey(one)))) }
	spans := w.atomic() && slices.ContainsFunc(commands, func(one command) bool { return tag(one) != tag(commands[0]) })
	for i, one := range commands {
		condition := c.workload.name
		if results[i].IsError() {
			condition = errorCode(results[i].Value)
		} else if !results[i].ok() {
			continue
		}
		if one.readOnly {
			continue
		}
		c.report.Met[Meeting{string(w), condition}]++
		if spans {
			c.report.Met[Meeting{spanning, condition}]++
		}
		if one.blocks > 0 && !w.atomic() {
			c.report.Met[Meeting{blocked, condition}]++
		}
	}
}

// together returns a command that stands for an atomic group.
func together(commands []command, words ...any) command {
	all := read(words...)
	for _, one := range commands {
		all.readOnly = all.readOnly && one.readOnly
		all.expectsErrors = all.expectsErrors || one.expectsErrors
	}
	return all
}

// transact runs commands in a transaction on the open connection. If a watched key has changed, the commands are
// refused and their replies are null.
func (c *client) transact(commands ...command) []result {
	all := inTransaction(commands)
	split := len(all)
	if c.rand.IntN(4) == 0 { // most libraries send a transaction at once, but some wait before EXEC
		split--
	}
	replies := c.exchange(all[:split]...)
	if split < len(all) {
		replies = append(replies, c.exchange(all[split:]...)...)
	}
	return c.unpackTransaction(all, replies)
}

// transactWithLongReply pads the reply of a transaction. It then exceeds the limits on results that are batched or kept.
func (c *client) transactWithLongReply(commands []command) []result {
	const maxPadding = 256 << 10
	padding := read("EVAL_RO", "return string.rep('p', ARGV[1])", 1, firstKey(commands[0]), min(2*c.Conditions.LargeBytes, maxPadding))
	c.connect()
	return c.transact(append(slices.Clip(commands), padding)...)[:len(commands)]
}

// inTransaction puts commands between MULTI and EXEC.
func inTransaction(commands []command) []command {
	all := []command{together(commands, "MULTI")}
	all[0].readOnly = true
	for _, one := range commands {
		one.blocks = 0
		all = append(all, one)
	}
	return append(all, together(commands, "EXEC"))
}

// unpackTransaction takes the commands and replies from MULTI to EXEC, and returns the results of the commands between.
func (c *client) unpackTransaction(all []command, replies []result) []result {
	queued, exec := all[:len(all)-1], replies[len(all)-1]
	if problem := queuedProperly(queued, replies); problem != "" {
		c.failf(RepliesWellFormed, "%s", problem)
	}
	if exec.Null {
		exec.outcome = Refused
	}
	return c.unpack(queued[1:], exec)
}

// queuedProperly checks the replies from MULTI to EXEC. No command may run before EXEC, and EXEC must fail if a command
// was not queued.
func queuedProperly(queued []command, replies []result) (problem string) {
	exec := replies[len(queued)]
	for i, r := range replies[:len(queued)] {
		switch {
		case i > 0 && r.ok() && string(r.Text) != "QUEUED":
			return queued[i].String() + " returned " + show(r.Value) + " after MULTI, instead of being queued"
		case r.IsError() && exec.ok():
			return "EXEC returned " + show(exec.Value) + ", although " + queued[i].String() + " had returned " + show(r.Value)
		}
	}
	return ""
}

// unpack returns the results of the commands in a transaction or script.
func (c *client) unpack(commands []command, whole result) []result {
	if whole.ok() && len(whole.Items) != len(commands) {
		c.failf(RepliesWellFormed, "%d commands, beginning with %s, returned %s", len(commands), commands[0], show(whole.Value))
		whole.outcome = Unknown
	}
	results := make([]result, len(commands))
	for i, one := range commands {
		results[i] = whole
		if !whole.ok() {
			continue
		}
		results[i].Value = whole.Items[i]
		results[i].outcome = c.judge(one, whole.Items[i])
		// A script in a transaction may catch a refusal with pcall, and return it as its own error.
		caught := results[i].outcome == Refused && strings.HasPrefix(one.name(), "EVAL")
		if (results[i].outcome == Refused && !caught) || results[i].outcome == Unknown {
			c.failf(ErrorsDocumented, "%s returned %s inside an atomic group that took effect", one, show(whole.Items[i]))
		}
		c.count(one, results[i])
	}
	return results
}

// groupScript calls the commands in ARGV, each of which follows its number of words. A full store refuses commands
// only until the script's first write (docs/scripts.md), so the script has no effect if it stops there.
const groupScript = `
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
func (c *client) callFromScript(commands []command) []result {
	return c.unpack(commands, c.eval(groupScript, c.groupArguments(commands)))
}

// groupArguments returns the arguments of groupScript, which may or may not declare the first key.
func (c *client) groupArguments(commands []command) command {
	var keys []string
	if c.rand.IntN(4) > 0 {
		keys = []string{firstKey(commands[0])}
	}
	return scriptArguments(keys, commands)
}

// scriptArguments returns the number of declared keys, those keys, and the commands as groupScript expects them.
func scriptArguments(declared []string, commands []command) command {
	arguments := together(commands, len(declared), declared)
	for _, one := range commands {
		arguments.words = append(arguments.words, write(len(one.words), one.words).words...)
	}
	return arguments
}

// asScript returns one command that runs others with groupScript, for use inside a pipeline or a transaction.
func asScript(declared []string, commands ...command) command {
	script := scriptArguments(declared, commands)
	name := "EVAL"
	if script.readOnly {
		name = "EVAL_RO"
	}
	script.words = append([]string{name, groupScript}, script.words...)
	return script
}

// eval runs a script on the open connection. The words of arguments begin with the number of keys. Like a library, eval
// may try the script's hash first.
func (c *client) eval(script string, arguments command) result {
	suffix := ""
	if arguments.readOnly {
		suffix = "_RO"
	}
	call := arguments
	if c.rand.IntN(4) > 0 {
		sum := sha1.Sum([]byte(script))
		call.words = append([]string{"EVALSHA" + suffix, hex.EncodeToString(sum[:])}, arguments.words...)
		r := c.exchange(call.mayFail())[0]
		if r.outcome != Rejected {
			return r
		}
		if errorCode(r.Value) != "NOSCRIPT" {
			c.judge(call, r.Value)
			return r
		}
	}
	call.words = append([]string{"EVAL" + suffix, script}, arguments.words...)
	return c.exchange(call)[0]
}
