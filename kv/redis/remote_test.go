package redis_test

import (
	"bytes"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// partitions simulates several partitions. It commits each operation of a program immediately, in a separate round.
type partitions struct {
	replicas []*replica
	rounds   uint64
}

const programTime = 1_000_000_000_000

func (ps *partitions) Run(partition int, o *store.Op, _ store.Need) store.Result {
	ps.rounds++
	r, step := ps.replicas[partition], store.StepHeader{ID: store.StepID{Epoch: 1, Round: ps.rounds, Attempt: 1}, Time: programTime}
	result := r.apply(step.Op(store.Step), *o)[1]
	r.apply(store.StepHeader{ID: store.StepID{Epoch: 1, Round: ps.rounds + 1}, Committed: step.ID}.Op(store.Step))
	return result
}

func (ps *partitions) run(t *testing.T, op store.Op) store.Result {
	result, outcome := runProgram(t, len(ps.replicas), ps, op)
	if outcome.Undone {
		t.Fatalf("%q was undone", op.Args)
	}
	return result
}

func runProgram(t *testing.T, partitions int, participants store.Participants, op store.Op) (store.Result, store.PartOutcome) {
	program, command := store.NewProgram(partitions, participants, nil), &store.Command{Ops: []store.Op{op}, Large: true}
	command.Scripts = store.ScriptTexts(command.Ops, true)
	program.BeginAttempt(programTime, true)
	program.BeginCall(command, 1)
	outcome := program.RunPart(command.Ops)
	reply, err := store.DecodeReply(program.EndCall(1, true))
	if bug := program.Bug(); err != nil || bug != nil {
		t.Fatalf("%.200q: %v, %v", op.Args, err, bug)
	}
	return reply.Results[0], outcome
}

// A firstAttempt imitates the first pass of a coordinator: it guesses every result that is not needed, and changes
// nothing.
type firstAttempt struct {
	*partitions
	steps map[int][]store.Op
}

func (a firstAttempt) Run(partition int, o *store.Op, need store.Need) store.Result {
	a.steps[partition] = append(a.steps[partition], *o)
	if need != store.Needed {
		return store.Guess(o)
	}
	ops := append([]store.Op{store.StepHeader{Time: programTime}.Op(store.Try)}, a.steps[partition]...)
	r := a.replicas[partition]
	return r.results(ops, r.store.Read(store.Command{Ops: ops, Large: true}.AppendTo(nil)))[len(ops)-1]
}

func newPartitions(t *testing.T, n int) *partitions {
	ps := new(partitions)
	for range n {
		ps.replicas = append(ps.replicas, newReplica(t))
	}
	return ps
}

// compare runs an operation with one partition and with many, and compares the replies and the keys. With many
// partitions, a [firstAttempt] runs first.
func compare(t *testing.T, one, many *partitions, op store.Op, keys iter.Seq[[]byte]) {
	runProgram(t, len(many.replicas), firstAttempt{many, map[int][]store.Op{}}, op)
	want, got := one.run(t, op), many.run(t, op)
	sameKeys := want.Keys == nil || slices.EqualFunc(got.Keys, want.Keys, bytes.Equal)
	if got.Code != want.Code || !bytes.Equal(got.Value, want.Value) || !sameKeys {
		t.Fatalf("%.200q: %v, but %v in one partition", op.Args, got, want)
	}
	for key := range keys {
		if !bytes.Equal(many.export(string(key)), one.export(string(key))) {
			t.Fatalf("%.200q has left another value at %s than in one partition", op.Args, key)
		}
	}
}

func (ps *partitions) export(key string) []byte {
	return ps.Run(ring.Partition(ring.Slot([]byte(key)), len(ps.replicas)), &store.Op{Kind: store.Export, Key: []byte(key)}, store.Needed).Value
}

// FuzzCommandsAcrossPartitions requires every command with several keys to have the same reply and the same effect in
// many partitions as in one.
func FuzzCommandsAcrossPartitions(f *testing.F) {
	f.Add(uint64(1))
	rows := slices.DeleteFunc(slices.Clone(redis.Commands()), func(row *redis.Command) bool {
		k := row.Keys
		return k.First == k.Last && k.CountAt == 0 && !k.Store && !k.Streams
	})
	f.Fuzz(func(t *testing.T, seed uint64) {
		g, one, many := newGenerator(seed, ""), newPartitions(t, 1), newPartitions(t, 16)
		for range 30 {
			commands := g.refill()
			for _, i := range g.Perm(len(rows)) {
				commands = append(commands, g.command(rows[i]))
			}
			for _, args := range commands {
				op := store.DoOp(args)
				op.RESP3 = g.IntN(2) == 0
				compare(t, one, many, op, op.Keys())
			}
		}
	})
}

// callers are scripts that run the command in their arguments. All but the last discard its reply.
var callers = []*store.Script{
	store.NewScript([]byte("redis.call(unpack(ARGV)) return 1")),
	store.NewScript([]byte("redis.setresp(3) redis.pcall(unpack(ARGV)) return 1")),
	store.NewScript([]byte("return {pcall(function() redis.call(unpack(ARGV)) end)}")),
	store.NewScript([]byte("return redis.call(unpack(ARGV))")),
}

// FuzzScriptsAcrossPartitions is [FuzzCommandsAcrossPartitions] for all commands, when a script calls them.
func FuzzScriptsAcrossPartitions(f *testing.F) {
	f.Add(uint64(1))
	f.Fuzz(func(t *testing.T, seed uint64) {
		g, one, many := newGenerator(seed, ""), newPartitions(t, 1), newPartitions(t, 16)
		for _, caller := range slices.Repeat(callers, 3) {
			for _, args := range g.refill() {
				compare(t, one, many, store.DoOp(args), new(store.DoOp(args)).Keys())
			}
			for _, i := range g.Perm(len(redis.Commands())) {
				row := redis.Commands()[i]
				args := g.command(row)
				compare(t, one, many, caller.Op(args, 0, false), row.Keys.In(args))
			}
		}
	})
}

// The replies of these commands are put together from the replies of several partitions.
func TestScriptDiscardsAssembledReply(t *testing.T) {
	one, many := newPartitions(t, 1), newPartitions(t, 16)
	manyKeys := strings.Repeat(" a b", store.MaxOps/2+1) // so that they are not typed operations
	for _, line := range []string{
		"XGROUP CREATE a g 0 MKSTREAM", "XGROUP CREATE b g 0 MKSTREAM", "XREAD STREAMS a b 0 0", "XADD a 1-1 f v", "XREAD STREAMS a b 0 0",
		"XREADGROUP GROUP g me STREAMS a b > >", "MGET" + manyKeys, "EXISTS" + manyKeys, "DEL" + manyKeys,
	} {
		for _, caller := range callers {
			compare(t, one, many, caller.Op(split(line), 0, false), slices.Values(split("a b")))
		}
	}
}
