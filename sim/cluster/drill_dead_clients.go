package cluster

import (
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

const (
	// deadClientsBudget is a memory budget whose largest command is a little longer than deadClientBytes.
	deadClientsBudget = 8 << 20
	// deadClientBytes is the length of a value that travels in pieces if the plan has short messages.
	deadClientBytes = 600_000
	// sweepTime is how long a leader may take to free a session's memory, once the session has been idle for long enough.
	sweepTime = 3 * time.Second
)

// killClients kills the first client again and again, each time while a partition holds a long value for it: as the pieces of
// a write, or as the reply to a pop. The second client must still be able to push and pop such values.
func (d *drill) killClients() {
	if message := d.run.plan.Limits.Message; !d.needs(message > 0 && message <= deadClientBytes/8, "sizes.message of at most 75000") {
		return
	}
	const kills = 4 // what they leave behind exceeds the working memory
	chance, victim, value := d.run.plan.Seed.Stream("dead clients"), d.run.clients[0], make([]byte, deadClientBytes)
	push, pop := store.DoOp([][]byte{[]byte("LPUSH"), d.key("queue"), value}), d.op("RPOP $queue")
	doomed, limit := push, store.AbandonedPiecesTime+sweepTime
	if chance.Chance(0.5) {
		doomed, limit = pop, store.AbandonedRepliesTime+sweepTime
	}
	transferred := 0
	d.run.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if e.From == victim || e.To == victim {
			transferred += e.Size
		}
	})
	for range kills {
		d.succeedWithin(limit, push)
		transferred = 0
		d.submit(victim, d.newRequest(doomed))
		d.run.waitFor(func() bool { return transferred > deadClientBytes*3/4 }, healLimit)
		d.run.crashClient(nil, victim.Node)()
		if chance.Chance(0.3) {
			d.changeLeader(d.followers()[0])
		}
		d.succeedWithin(limit, push)
		d.succeedWithin(limit, pop)
	}
}

// succeedWithin makes the second client repeat a command until it succeeds. A pop that has no memory for its reply fails
// without effect.
func (d *drill) succeedWithin(limit time.Duration, op store.Op) {
	for deadline := d.run.world.Now() + limit; !d.ended && !d.run.over(); d.sleep(time.Second) {
		q := d.newRequest(op)
		d.submit(d.run.clients[1], q)
		d.run.waitFor(func() bool { return q.done }, max(deadline-d.run.world.Now(), promptly))
		if q.done && q.Err == nil && q.Results[0].Code == store.OK {
			return
		}
		d.require(d.run.world.Now() < deadline, check.DeadClients,
			"%s has not succeeded for %v after another client died", op.Args[0], limit)
	}
}
