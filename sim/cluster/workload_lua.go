package cluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
)

// endings lists the endings of [check.TransferScript] that the workload uses.
var endings = []string{"return", "return", "return", "return", "return", "raise", "exhaust", "stray"}

// memoryEndings is the fraction of transfers that make their store measure its memory. They take much longer than other
// transfers.
const memoryEndings = 0.02

// besideTransfers are other commands on the hashes of scripts. A command that replaces a hash with a string makes a
// script fail halfway.
var besideTransfers = []string{
	"HGETALL key", "HGETALL key", "HINCRBY key name number", "HINCRBY key name number", "DEL key", "DEL key", "DEL key", "SET key unique",
}

// drawScripted generates a script, a transaction with scripts, or another command on their keys.
func (t *thread) drawScripted() *operation {
	chance := t.chance
	if chance.Chance(0.5) { // so that the commands of one pipeline often share their keys
		chance = t.world.Stream("account", uint64(t.client.Node), uint64(t.number), uint64(t.pipeline))
	}
	e, commands := drawTag(t.keys.accounts, chance), 1
	if t.chance.Chance(0.2) {
		e.ops, commands = []store.Op{t.drawCommand(e, "MULTI key")}, 2+t.chance.IntN(2)
	}
	for range commands {
		if t.chance.Chance(0.25) {
			e.ops = append(e.ops, t.drawCommand(e, pick(t, besideTransfers)))
		} else {
			e.ops = append(e.ops, t.drawTransfer(e))
		}
	}
	e.pipelined = true
	return e
}

func (t *thread) drawTransfer(e *operation) store.Op {
	ending, foreign := pick(t, endings), "none"
	if t.chance.Chance(memoryEndings) {
		ending = pick(t, []string{"hoard", "litter"})
	}
	if ending == "litter" && t.firstLevel < store.CorrectionLevel {
		ending = "litter-early"
	}
	if t.chance.Chance(t.plan.Work.Reads) {
		ending = "read"
	}
	widest := ring.Layout{Count: t.plan.MostPartitions()}
	for i := 0; ending == "stray" && (i == 0 || widest.Locate([]byte(foreign)) == widest.Locate(e.name)); i++ {
		foreign = fmt.Sprint("foreign-", i)
		if widest.Count == 1 {
			ending = "return"
		}
	}
	words := t.expand(e, "key other "+ending+" name number "+foreign+" unique")
	op := t.drawScriptText(check.TransferScript).Op(doOp(words...).Args, 2, ending == "read")
	op.RESP3 = t.clientNumber()%2 == 0
	return op
}

// drawScriptText returns one of a few variants of a script. The variants change over time, so that stores keep getting
// scripts that they have not cached, or that another client has just sent.
func (t *thread) drawScriptText(script string) *store.Script {
	const variants, lifetime = 4, 300 * time.Millisecond
	text := fmt.Sprint(script, "-- ", int(t.world.Now()/lifetime)+t.chance.IntN(variants))
	if t.chance.Chance(t.plan.Work.Long) { // a few dozen of these fill the cache of a store
		length := 128<<10 - 100
		if t.firstLevel >= store.CorrectionLevel && t.chance.Chance(0.2) {
			length += 200 // above the limit of lower feature levels, and too long for a batch
		}
		text += fmt.Sprint(" ", t.stem, t.turns, strings.Repeat(" ", length-len(text)))
	}
	return store.NewScript([]byte(text))
}
