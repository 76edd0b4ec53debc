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
func (l *lane) drawScripted() *operation {
	chance := l.chance
	if chance.Chance(0.5) { // so that the commands of one pipeline often share their keys
		chance = l.world.Stream("account", uint64(l.client.Node), uint64(l.number), uint64(l.pipeline))
	}
	e, commands := drawTag(l.keys.accounts, chance), 1
	if l.chance.Chance(0.2) {
		e.ops, commands = []store.Op{l.drawCommand(e, "MULTI key")}, 2+l.chance.IntN(2)
	}
	for range commands {
		if l.chance.Chance(0.25) {
			e.ops = append(e.ops, l.drawCommand(e, pick(l, besideTransfers)))
		} else {
			e.ops = append(e.ops, l.drawTransfer(e))
		}
	}
	e.pipelined = true
	return e
}

func (l *lane) drawTransfer(e *operation) store.Op {
	ending, foreign := pick(l, endings), "none"
	if l.chance.Chance(memoryEndings) {
		ending = pick(l, []string{"hoard", "litter"})
	}
	if ending == "litter" && l.firstLevel < store.CorrectionLevel {
		ending = "litter-early"
	}
	if l.chance.Chance(l.plan.Work.Reads) {
		ending = "read"
	}
	widest := ring.Layout{Count: l.plan.MostPartitions()}
	for i := 0; ending == "stray" && (i == 0 || widest.Locate([]byte(foreign)) == widest.Locate(e.name)); i++ {
		foreign = fmt.Sprint("foreign-", i)
		if widest.Count == 1 {
			ending = "return"
		}
	}
	words := l.expand(e, "key other "+ending+" name number "+foreign+" unique")
	op := l.drawScriptText(check.TransferScript).Op(doOp(words...).Args, 2, ending == "read")
	op.RESP3 = l.clientNumber()%2 == 0
	return op
}

// drawScriptText returns one of a few variants of a script. The variants change over time, so that stores keep getting
// scripts that they have not cached, or that another client has just sent.
func (l *lane) drawScriptText(script string) *store.Script {
	const variants, lifetime = 4, 300 * time.Millisecond
	text := fmt.Sprint(script, "-- ", int(l.world.Now()/lifetime)+l.chance.IntN(variants))
	if l.chance.Chance(l.plan.Work.Long) { // a few dozen of these fill the cache of a store
		length := 128<<10 - 100
		if l.firstLevel >= store.CorrectionLevel && l.chance.Chance(0.2) {
			length += 200 // above the limit of lower feature levels, and too long for a batch
		}
		text += fmt.Sprint(" ", l.stem, l.turns, strings.Repeat(" ", length-len(text)))
	}
	return store.NewScript([]byte(text))
}
