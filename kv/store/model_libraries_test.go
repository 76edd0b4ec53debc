package store

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/kv/redis/draw"
)

// drawLibraryChange changes one of two libraries. Their functions append the version and a variable of the top level to a key.
func (r *modelRun) drawLibraryChange() Op {
	name := fmt.Sprint("library", r.IntN(2))
	text := fmt.Appendf(nil, `#!lua name=%s
		local calls = 0
		redis.register_function('%[1]s', function(keys) calls = calls + 1 return redis.pcall('append', keys[1], %d .. calls) end)`,
		name, r.IntN(3))
	load := functions.Change{Action: functions.Load, Policy: draw.OneOf(r.Generator, functions.Append, functions.Replace), Argument: text}
	remove := functions.Change{Action: functions.Delete, Argument: []byte(name)}
	return ChangeLibrariesOp(draw.OneOf(r.Generator, load, load, load, remove, functions.Change{Action: functions.Flush}))
}

func (r *modelRun) drawFunctionCall() Op { return callOp(fmt.Sprint("library", r.IntN(2)), r.keys[0]) }

// changeLibraries changes the libraries of a partition, perhaps in a transaction that fails or meets a limit, and calls them.
func (r *modelRun) changeLibraries() {
	g, ops := r.home(), []Op{r.drawLibraryChange()}
	if r.OneIn(2) {
		ops = []Op{begin, r.drawFunctionCall(), ops[0], r.drawFunctionCall()}
		if r.OneIn(2) {
			ops = append(ops, r.failingGuard())
		}
	}
	r.sendTo(g, Command{Ops: ops, Large: true}, r.OneIn(4))
	r.ask(g, GetLibrariesOp(true))
	r.send(Command{Ops: []Op{r.drawFunctionCall()}})
}

// replaceLibrariesInRound gives a partition other libraries, as a change or a move does, while other commands meet its locks.
func (r *modelRun) replaceLibrariesInRound() {
	h, ok := r.beginRound(FidelityLevel)
	if !ok {
		return
	}
	g, source := r.home(), newScratch(0)
	source.libraries = g.reference.libraries
	source.runWithin(&Command{Ops: []Op{r.drawLibraryChange()}, Large: true}, largeLimits.steps, MaxLargeReplyBytes)
	replacement := draw.OneOf(r.Generator, setLibrariesOp(&source.libraries, &g.reference.libraries), ImportLibrariesOp(source.libraries.Encode()))
	want, committed := g.reference.libraries.Digest(), StepID{}
	r.sendTo(g, stepCommand(h, Op{Kind: Size}, replacement), false) // the first operation locks all keys
	r.interleave(3)
	if !r.OneIn(3) {
		want, committed = source.libraries.Digest(), h.ID
	}
	r.release(g, committed)
	if g.reference.libraries.Digest() != want {
		r.fail("the round has left other libraries than it should")
	}
}
