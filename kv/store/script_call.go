package store

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// scriptBytesPerStep converts the bytes that a script's commands copy into steps.
const scriptBytesPerStep = 64

// Call implements [lua.Host].
func (r *scriptRun) Call(args [][]byte, resp3 bool) []byte {
	s, w := r.store, &r.buffers.rendered
	w.Buf, w.RESP3, s.replies.Buf = emptiedReply(w.Buf), resp3, s.replies.Buf[:0]
	r.charge(stepsPerOperation)
	if s.program != nil {
		args = r.prepareRemote(args)
	}
	row, own := r.lookup(args)
	if problem := r.check(row, args); problem != "" {
		w.Error(problem)
		return w.Buf
	}
	for key := range row.Keys.In(args) {
		r.mustOwn(key)
		s.prefixes.sampler.Touch(key)
	}
	if row.Publishes() && s.mustWaitToPublish() {
		r.awaitRelease()
	}
	s.listedReads.add(row, args)
	s.listedCalls.add(r.db, args)
	if own != nil {
		own.run(r, args, w)
		return w.Buf
	}
	if s.level >= StandaloneLevel && row.UsesAnyKey(args) {
		if problem := r.reachAnyKey(row, args); problem != "" {
			w.Error(problem)
			return w.Buf
		}
		defer func() { s.env.AnyKey = false }()
	}
	if !row.Is(redis.Typed) && !row.Publishes() {
		return r.evaluate(row, args, w)
	}
	t := &r.buffers.translation
	t.withoutIfEq = s.level < StandaloneLevel
	if problem := t.Translate(row, args, resp3); problem != "" {
		w.Error(problem)
		return w.Buf
	}
	if row.Publishes() && r.hasCounts() && !r.buffers.machine.ResultUnused() {
		r.publish(row, t.Ops, w)
		return w.Buf
	}
	if problem := r.runOps(t.Ops); problem != "" {
		w.Error(problem)
		return w.Buf
	}
	if results := r.buffers.results; len(results) == 1 && t.Ops[0].Kind == Do {
		return results[0].Value
	}
	t.Render(w, r.buffers.results)
	clear(r.buffers.results) // or a long value would be held a third time when the script copies its reply
	return w.Buf
}

// keptReplyBytes is the size up to which the buffer of a command's reply is used again.
const keptReplyBytes = 1 << 20

// emptiedReply returns the buffer of a reply for the next reply, unless that would keep much memory.
func emptiedReply(b []byte) []byte {
	if cap(b) > keptReplyBytes {
		return nil
	}
	return b[:0]
}

// evaluate runs a command that is one [Do], and returns its reply. Unlike [scriptRun.runOps], it does not have to look
// up the command again for each of its properties.
func (r *scriptRun) evaluate(row *redis.Command, args [][]byte, w *reply.Writer) []byte {
	s, o := r.store, &r.buffers.call[0]
	*o = Op{Kind: Do, Args: args, DB: r.db, RESP3: w.RESP3}
	for key := range row.Keys.In(args) {
		if s.isKeyTooLong(key) {
			w.Error(s.keyTooLongError())
			return w.Buf
		}
		if o.Key == nil {
			o.Key = key
		}
	}
	if s.predates(r.buffers.call[:]) {
		w.Error(redis.SyntaxError)
		return w.Buf
	}
	s.limitScriptReply()
	var result Result
	r.runOp(o, row.Is(redis.Write), row.Is(redis.DenyOOM), &result)
	return result.Value
}

// predates reports whether operations need a later feature level than the store has.
func (s *Store) predates(ops []Op) bool {
	return s.level < Level && (Command{Ops: ops}).Level() > s.level
}

// reachAnyKey prepares for a SORT with patterns, or returns the error.
func (r *scriptRun) reachAnyKey(row *redis.Command, args [][]byte) (problem string) {
	if r.op.Rules != "" && !r.buffers.rules.decode(r.op.Rules).AllowsAnyKey(row, args) {
		return "ERR BY and GET options of SORT denied due to insufficient ACL permissions: they need access to all keys"
	}
	if slices.ContainsFunc(args, r.store.isKeyTooLong) {
		return r.store.keyTooLongError()
	}
	r.mustOwnMatches(nil)
	r.store.env.AnyKey = true
	return ""
}

// prepareRemote prepares the [Program] for the command that its script calls. It returns arguments that never
// change, because the round keeps them.
func (r *scriptRun) prepareRemote(args [][]byte) [][]byte {
	p := r.store.program
	p.need, p.forced, p.whole = Needed, r.wrote, r.flags&lua.Shebang != 0
	if p.whole {
		p.forced = r.flags&lua.AllowOOM != 0
	}
	if r.buffers.machine.ResultUnused() {
		p.need = Unneeded
	}
	isLong := func(arg []byte) bool { return r.store.env.LongStrings.Accepts(len(arg)) } // see [lua.Machine.LongStrings]
	kept := append(make([][]byte, 0, len(args)), args...)
	all := joinChunks(slices.DeleteFunc(kept, isLong), r.store.pacer)
	for i, arg := range args {
		kept[i] = arg
		if !isLong(arg) {
			kept[i], all = all[:len(arg):len(arg)], all[len(arg):]
		}
	}
	return kept
}

// Permits implements [lua.Host].
func (r *scriptRun) Permits(args [][]byte) (permitted, known bool) {
	row, _ := r.lookup(args)
	if row == nil && r.store.level >= RedeliveryLevel {
		row = evalRow(args[0], r.store.level)
	}
	if row == nil || !row.Accepts(len(args)) {
		return false, false
	}
	return r.denial(row, args).Reason == 0, true
}

// evalRow describes a form of EVAL or FCALL for access rules, or returns nil for another command.
func evalRow(name []byte, level uint64) *redis.Command {
	forms := []string{"eval", "evalsha", "eval_ro", "evalsha_ro"}
	if level >= FidelityLevel {
		forms = append(forms, "fcall", "fcall_ro")
	}
	for _, form := range forms {
		if !redis.EqualFold(name, form) {
			continue
		}
		row := &redis.Command{Name: form, Group: "scripting", Arity: -3, Keys: redis.KeySpec{CountAt: 2}, Access: redis.Reads}
		if !strings.HasSuffix(form, "_ro") {
			row.Access |= redis.Updates
		}
		return row
	}
	return nil
}

// lookup returns the row of the command that args name, or nil if there is none at the store's level. It also returns
// the command itself if that is one of [scriptCommands].
func (r *scriptRun) lookup(args [][]byte) (*redis.Command, *scriptCommand) {
	if row := redis.Find(args); row != nil && row.Level <= r.store.level {
		return row, nil
	}
	for _, own := range scriptCommands {
		if redis.EqualFold(args[0], own.Name) && own.Level <= r.store.level {
			return &own.Command, own
		}
	}
	return nil, nil
}

// check returns the error for a command that the script may not call.
func (r *scriptRun) check(row *redis.Command, args [][]byte) (problem string) {
	const notAllowed = "ERR This Redis command is not allowed from script"
	switch {
	case row == nil && slices.ContainsFunc(notInScripts, func(name string) bool { return redis.EqualFold(args[0], name) }):
		return notAllowed
	case row == nil:
		return "ERR Unknown Redis command called from script"
	case !row.Accepts(len(args)):
		return "ERR Wrong number of args calling Redis command from script"
	case row.Is(redis.NoScript):
		return notAllowed
	}
	switch problem := r.denied(row, args); {
	case problem != "":
		return problem
	case row.Is(redis.Write) && r.readOnly:
		return "ERR Write commands are not allowed from read-only scripts."
	case row.Is(redis.DenyOOM) && r.refusal != 0 && !r.wrote: // as in Redis, a script is not stopped halfway
		return refusalTexts[r.refusal]
	case blocksOnStreams(row, args):
		return "ERR " + row.Name + " command is not allowed with BLOCK option from scripts"
	}
	return ""
}

// blocksOnStreams reports whether a command is an XREAD or XREADGROUP with the option BLOCK.
func blocksOnStreams(row *redis.Command, args [][]byte) bool {
	if !strings.HasPrefix(row.Name, "xread") {
		return false
	}
	for i := 1; i < len(args) && !redis.EqualFold(args[i], "streams"); i++ {
		switch {
		case redis.EqualFold(args[i], "block"):
			return true
		case redis.EqualFold(args[i], "group"):
			i += 2
		}
	}
	return false
}

// mustOwn ends the script if a key belongs to another partition, or is locked.
func (r *scriptRun) mustOwn(key []byte) {
	r.charge(len(key) / 8)
	owned, locked := r.store.placeOf(key)
	if !owned {
		panic(scriptAbort{Elsewhere, fmt.Sprintf(scriptElsewhere, fmt.Sprintf("the key %+.16q", key))})
	}
	if locked {
		r.awaitRelease()
	}
}

// awaitRelease ends a script that has met a lock. One of several [Command.Parts] is sent again by its router, and any
// other command is [Locked].
func (r *scriptRun) awaitRelease() {
	r.store.metLock = !r.store.running.shared
	panic(scriptAbort{TooLarge, scriptCallTooLarge})
}

// runOps runs the operations of one command in the script's database, and leaves their results in r.buffers. It returns
// the error if they are invalid.
func (r *scriptRun) runOps(ops []Op) (problem string) {
	s, buffers := r.store, r.buffers
	SetDB(ops, r.db)
	for i := range ops {
		needsLevel := s.maxKeyBytes() < MaxKeyBytes && ops[i].HasLongKey()
		if needsLevel || ops[i].validate() != nil { // everything else was checked with the arguments
			return s.keyTooLongError()
		}
	}
	if s.predates(ops) {
		return redis.SyntaxError
	}
	clear(buffers.results) // otherwise the results of a longer command would keep their values alive
	buffers.results = buffers.results[:0]
	s.limitScriptReply()
	for i := range ops {
		o := &ops[i]
		buffers.results = append(buffers.results, Result{})
		r.runOp(o, o.IsWrite(), o.grows(), &buffers.results[i])
	}
	return ""
}

// runOp runs one valid operation. A limit ends the script, for the same reason that it ends a transaction.
func (r *scriptRun) runOp(o *Op, writes, grows bool, result *Result) {
	s := r.store
	o.Writer = r.op.Writer
	if writes {
		r.write(o, grows, result)
	} else {
		*result = s.runOne(o)
	}
	switch {
	case result.Code == Internal:
		panic(scriptAbort{Internal, redis.InternalError})
	case result.CanNeverFit():
		panic(scriptAbort{OutOfMemory, result.ErrorText()})
	case result.Code == OutOfMemory: // only in a round, where the leaders of its keys decide
		result.decodeRefusal()
		panic(scriptAbort{result.Code, refusalTexts[result.Code]})
	case s.exceedsFirstAllowance(o, result), result.Code == TooLarge && s.env.OverAllowance:
		panic(s.abortOverAllowance(max(s.env.NeededAllowance, int(result.Number))))
	case s.env.ReplyAllowed && o.Kind != Do && aborts(o, result.Code) && result.Code != Elsewhere:
		panic(s.abortOverAllowance(int(result.Number)))
	case aborts(o, result.Code) || (s.running.shared && result.Code == TooLarge):
		panic(scriptAbort{TooLarge, scriptCallTooLarge})
	}
	s.env.ReplyBytes -= len(result.Value)
	if o.Kind != Do {
		r.charge(stepsPerOperation/2 + (o.Bytes()+len(result.Value))/scriptBytesPerStep)
	}
}

// okUnless writes the error if there is one.
func okUnless(w *reply.Writer, problem string) {
	if problem != "" {
		w.Error(problem)
	} else {
		w.OK()
	}
}
