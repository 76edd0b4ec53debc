package check

import (
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/store"
)

// TransferScript is the Lua script that simulated clients run. It moves an amount from a field of one hash to the same
// field of another, and first adds 100 to a source that has too little. Its arguments are the ending, which selects
// what it does after the transfer, the field, the amount, and a key of another partition. If the ending is "read", it
// only returns both fields.
//
// Three endings load code that is charged more memory than a script may use, which costs little real time and memory.
// "hoard" keeps the code. "litter" drops it, and so does "litter-early", which may run below [store.CorrectionLevel].
const TransferScript = `local ending, field, amount = ARGV[1], ARGV[2], ARGV[3]
if ending == 'read' then
  return {redis.call('HGET', KEYS[1], field), redis.call('HGET', KEYS[2], field)}
end
local left = redis.call('HINCRBY', KEYS[1], field, -amount)
if left < 0 then left = redis.call('HINCRBY', KEYS[1], field, 100) end
local total = redis.call('HINCRBY', KEYS[2], field, amount)
if ending == 'raise' then error('raised') end
if ending == 'exhaust' then pcall(string.rep, 'x', 2^30) end
if ending == 'hoard' or ending:find('litter') then
  local text, kept = (' '):rep(4e4), {}
  for i = 1, 30 do kept[ending == 'hoard' and i or 1] = loadstring(text) end
end
if ending == 'stray' then pcall(redis.pcall, 'GET', ARGV[4]) end
return {left, total}
`

// UndeclaredTransferScript is [TransferScript] with both hashes as its last arguments, so that it need not declare them.
const UndeclaredTransferScript = "local KEYS = {ARGV[#ARGV-1], ARGV[#ARGV]}\n" + TransferScript

// A transferCall holds the arguments of either transfer script.
type transferCall struct {
	keys          []string
	ending, field string
	amount        int
}

// parseTransfer returns the arguments of a script. For a script that is not a transfer, only the declared keys are set.
func parseTransfer(op *store.Op) (t transferCall) {
	const undeclaredArgs = 7
	keys, args := op.ScriptKeys(), op.ScriptArgs()
	if len(args) == undeclaredArgs {
		keys = args[undeclaredArgs-2:]
	}
	for _, key := range keys {
		t.keys = append(t.keys, string(key))
	}
	if len(args) >= 3 {
		t.ending, t.field = string(args[0]), string(args[1])
		t.amount, _ = strconv.Atoi(string(args[2]))
	}
	return t
}

// undoingEndings maps each ending that can undo a transfer to the result code that it causes.
var undoingEndings = map[string]store.Code{
	"exhaust": store.TooLarge, "hoard": store.TooLarge, "litter-early": store.TooLarge, "stray": store.Elsewhere,
}

// undoneWith reports whether op is a transfer whose ending undoes it with that code.
func undoneWith(op *store.Op, code store.Code) bool {
	return op.IsScript() && undoingEndings[parseTransfer(op).ending] == code
}

// applyScript returns the states in which a [TransferScript] may leave s, given its answer.
func (c *call) applyScript(s cells, op *store.Op, answer *store.Result) (after states) {
	var told words
	if answer != nil {
		told = parseReply(string(answer.Value))
		// Both keys have the same permissions, so the first call is the denied one. [UsersServed] checks the denial.
		if _, _, isDenied := answer.DeniedCall(); isDenied && len(op.ScriptKeys()) == 0 && len(c.ops) == 1 {
			after.add(s)
			return after
		}
	}
	e := evaluation{call: c, state: s, kind: hashKey}
	t := parseTransfer(op)
	keys, ending, field := t.keys, t.ending, t.field
	if ending == "read" {
		if answer == nil || slices.Equal(told, e.readFields(keys, field)) {
			after.add(s)
		}
		return after
	}
	if (c.mayRefuse && (answer == nil || slices.Equal(told, words{"-OOM"}))) ||
		(c.mayBeFull && (answer == nil || slices.Equal(told, words{"-MISCONF"}))) {
		after.add(s)
	}
	want, complete := e.transfer(keys, element{name: field, number: t.amount})
	if code, undoes := undoingEndings[ending]; complete && undoes {
		if answer == nil || (answer.Code == code && c.ops[0].Kind != store.Begin) { // inside a transaction, the script must abort the transaction instead
			after.add(s)
		}
		// The script may also complete. In a round it may use any partition, a move may bring the other key into its
		// partition, and at the newest level garbage does not count toward its memory limit.
		if mayComplete := (ending == "stray" && (c.inRound || c.keysMove)) || ending == "litter-early"; !mayComplete {
			return after
		}
	}
	if complete && ending == "raise" {
		want = words{"-ERR"}
	}
	if answer == nil || slices.Equal(told, want) {
		after.add(e.state)
	}
	return after
}

func (e *evaluation) readFields(keys []string, field string) (values words) {
	for _, key := range keys {
		c := e.get(key)
		if !c.fits(hashKey) {
			return wrongType
		}
		if i := find(c.elements, field); i >= 0 {
			values = append(values, decimal(c.elements[i].number)...)
		} else {
			values = append(values, null...)
		}
	}
	return values
}

// transfer runs the writes of a script. It reports false if a key of another type ends them early.
func (e *evaluation) transfer(keys []string, amount element) (reply words, complete bool) {
	if e.key = keys[0]; !e.get(e.key).fits(hashKey) {
		return wrongType, false
	}
	left := e.increment(element{name: amount.name, number: -amount.number})
	if integer(left[0]) < 0 {
		left = e.increment(element{name: amount.name, number: 100})
	}
	if e.key = keys[1]; !e.get(e.key).fits(hashKey) {
		return wrongType, false
	}
	return append(left, e.increment(amount)...), true
}
