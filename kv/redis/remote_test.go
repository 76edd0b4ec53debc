package redis_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/ring"
)

// partitions commit each operation of a program at once, in a round of its own.
type partitions struct {
	replicas []*replica
	rounds   uint64
}

const programTime = 1_000_000_000_000

func (ps *partitions) Run(partition int, o *kv.Op, _ kv.Need) kv.Result {
	ps.rounds++
	r, step := ps.replicas[partition], kv.StepHeader{ID: kv.StepID{Epoch: 1, Round: ps.rounds, Attempt: 1}, Time: programTime}
	result := r.apply(step.Op(kv.Step), *o)[1]
	r.apply(kv.StepHeader{ID: kv.StepID{Epoch: 1, Round: ps.rounds + 1}, Committed: step.ID}.Op(kv.Step))
	return result
}

func (ps *partitions) run(t *testing.T, op kv.Op) kv.Result {
	program, command := kv.NewProgram(len(ps.replicas), ps, nil), &kv.Command{Ops: []kv.Op{op}, Large: true}
	program.BeginAttempt(programTime, true)
	program.BeginCall(command, 1)
	outcome := program.RunPart(command.Ops)
	reply, err := kv.DecodeReply(program.EndCall(1, true))
	if bug := program.Bug(); err != nil || bug != nil || outcome.Undone {
		t.Fatalf("%q: %v, %v, %+v", op.Args, err, bug, outcome)
	}
	return reply.Results[0]
}

func (ps *partitions) export(key string) []byte {
	return ps.Run(ring.Partition(ring.Slot([]byte(key)), len(ps.replicas)), &kv.Op{Kind: kv.Export, Key: []byte(key)}, kv.Needed).Value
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
		g, one, many := newGenerator(seed, ""), &partitions{replicas: []*replica{newReplica(t)}}, new(partitions)
		for range 16 {
			many.replicas = append(many.replicas, newReplica(t))
		}
		for range 30 {
			commands := g.refill()
			for _, i := range g.Perm(len(rows)) {
				commands = append(commands, g.command(rows[i]))
			}
			for _, args := range commands {
				op := kv.DoOp(args)
				op.RESP3 = g.IntN(2) == 0
				want, got := one.run(t, op), many.run(t, op)
				if got.Code != want.Code || !bytes.Equal(got.Value, want.Value) || want.Keys != nil && !slices.EqualFunc(got.Keys, want.Keys, bytes.Equal) {
					t.Fatalf("%q: %v, but %v in one partition", args, got, want)
				}
				for key := range op.Keys() {
					if !bytes.Equal(many.export(string(key)), one.export(string(key))) {
						t.Fatalf("%q has left another value at %s than in one partition", args, key)
					}
				}
			}
		}
	})
}
