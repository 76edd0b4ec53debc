package twins

import (
	"slices"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// guessing is a script that discards some replies. The coordinator guesses that such commands succeed, and runs the
// script again if one has failed.
const guessing driver.Way = "guessing script"

// A scriptCall is a way in which twinScript calls a command.
type scriptCall int

const (
	usedCall    scriptCall = iota // the reply is returned
	raisingCall                   // the reply is discarded, and an error ends the script
	ignoredCall                   // the reply is discarded, even if it is an error
)

// twinScript calls the commands in ARGV. Each command is preceded by its scriptCall and its number of words.
const twinScript = `
local replies, i = {}, 1
while i <= #ARGV do
	local call, last, reply = ARGV[i], i + 1 + tonumber(ARGV[i + 1]), 0
	if call == '0' then
		reply = redis.pcall(unpack(ARGV, i + 2, last))
	elseif call == '1' then
		redis.call(unpack(ARGV, i + 2, last))
	else
		redis.pcall(unpack(ARGV, i + 2, last))
	end
	if type(reply) == 'table' and reply.err and (reply.err:find('^OOM') or reply.err:find('^MISCONF')) then
		return reply
	end
	replies[#replies + 1] = reply
	i = last + 1
end
return replies`

// sendGuessing chooses how twinScript calls each command, and runs it on the subject.
func (t *twins) sendGuessing(commands []twinCommand) []driver.Result {
	c := t.subject
	calls := []scriptCall{usedCall, raisingCall, ignoredCall}
	if c.AvoidsPartialRefusals() {
		calls = calls[:2] // an ignored refusal would leave the client unaware of it
	}
	sent := twinCommandsOn(commands, t.subjectPrefix)
	keys := []string{driver.FirstKey(sent[0])}[:c.Rand.IntN(2)]
	arguments := driver.Together(sent, len(keys), keys)
	for i, one := range sent {
		commands[i].call = driver.Pick(c.Rand, calls)
		arguments.Words = append(arguments.Words, driver.Write(commands[i].call, len(one.Words), one.Words).Words...)
	}
	c.Connect()
	whole := c.Eval(twinScript, arguments)
	if !whole.OK() || len(whole.Items) != len(sent) {
		return c.Unpack(sent, whole)
	}
	// The replies are not counted as successes, because most are placeholders.
	results := slices.Repeat([]driver.Result{whole}, len(sent))
	for i := range results {
		results[i].Value = whole.Items[i]
	}
	return results
}

// replayUntilError replays a script that has raised an error. It keeps its earlier writes (docs/use/scripts.md).
func (t *twins) replayUntilError(commands []twinCommand, subject driver.Result) bool {
	var record twinReply
	for _, c := range commands {
		r, ok := t.persist(c.on(t.referencePrefix))
		if !ok {
			return false
		}
		record = twinReply{command: c, subject: subject.Value, reference: r.Value}
		if c.call == raisingCall && r.IsError() {
			break
		}
	}
	t.record(record, guessing, subject)
	return true
}
