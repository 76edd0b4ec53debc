package store

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// Replicas hash and remember the errors of scripts, and scripts can read most of them. So their wording is part of
// the format of the log.
const (
	scriptReplyTooLong  = "ERR the script's reply exceeds the limit of its command or transaction, and the script had no effect"
	scriptReplyCrowded  = "OVERLOADED the partition has no room to keep another large reply; nothing happened, so it may be tried again"
	scriptCallTooLarge  = "ERR a command in the script exceeds the work limit or the reply limit of scripts, and the script had no effect"
	scriptWroteTooMuch  = "ERR the scripts of one command or transaction exceed the limit of 256 MiB of written data, and had no effect"
	scriptOverAllowance = "ERR the script needs more memory than a node can spare, and had no effect; split the work, or raise --memory-budget"
	scriptElsewhere     = "CROSSSLOT Script attempted to access %s outside of its partition, and had no effect: " +
		"declare a key and give all keys a common hash tag, or create the cluster with --partitions 1"
)

// A scriptRun is one run of a script. It is the [lua.Host] that connects the script to the store.
type scriptRun struct {
	store    *Store
	op       *Op
	buffers  *scriptBuffers
	db       uint8 // the database that the script has selected
	readOnly bool
	wrote    bool
	flags    lua.Flags
	refusal  Code // the code that refuses commands which need more space, until the first write; or zero
	reserve  int  // the steps of its command that it has yet to earn: see script_write.go
	regrown  int  // by how many bytes the store exceeds its smallest size in this run

	firstDenial  acl.Denial // see [Result.DeniedCall]
	missingCount Audience   // see [Result.MissingCount]
	flushed      uint16     // see [Result.Flushed]
	savedBytes   int        // see [lua.Machine.SavedBytes]
}

// scriptBuffers is the memory that successive scripts reuse.
type scriptBuffers struct {
	machine     lua.Machine
	rules       decodedRules
	call        [1]Op // the last command, if it needed no translation
	translation Translation
	results     []Result
	replies     reply.Writer // the replies that the store has written for the script's commands
	rendered    reply.Writer // the reply to its last command
}

// A scriptAbort ends a script that is to be undone. It travels as a panic, which the script cannot catch.
type scriptAbort struct {
	code Code
	text string
}

// eval runs a script, whose text is available. An error of the script keeps its writes. Every other failure undoes
// all that is not committed: see [Command.validateScripts].
func (s *Store) eval(o *Op) Result {
	if s.scriptBuffers == nil {
		s.scriptBuffers = new(scriptBuffers)
	}
	r := scriptRun{store: s, op: o, db: o.DB, refusal: o.Refusal, buffers: s.scriptBuffers}
	out, start := s.replies, len(s.replies.Buf)
	out.RESP3 = o.RESP3

	// The script's commands have their own budget and their own reply buffer.
	steps, replyBytes, crowded, replyAllowed := s.env.Steps, s.env.ReplyBytes, s.env.Crowded, s.env.ReplyAllowed
	allowed := s.env.Allowance
	s.limitScriptReply()
	r.buffers.machine.MemoryLimit, r.buffers.machine.LongStrings = s.scriptMemory(), s.env.LongStrings
	r.reserve = max(steps-MaxScriptSteps, 0)
	s.env.Steps, s.env.Crowded, s.replies = steps-r.reserve, false, r.buffers.replies
	s.undoable = true
	end := r.run(&out)
	s.pace(0) // run mistakes a job's cancellation for a bug; this resumes the cancellation
	used := steps - r.reserve - s.env.Steps
	if replyAllowed {
		replyBytes += s.env.Allowance - allowed
	}
	s.env.Steps, s.env.ReplyBytes, s.env.Crowded, r.buffers.replies = steps-used, replyBytes, crowded, s.replies
	s.env.ReplyAllowed = replyAllowed
	r.buffers.release()
	s.use(o.DB)
	if s.program != nil {
		s.program.need, s.program.forced, s.program.whole = Unneeded, false, false
	}

	if excess := len(out.Buf) - start + r.savedBytes - replyBytes; end.text == "" && excess > 0 {
		end = (scriptAbort{TooLarge, scriptReplyTooLong})
		switch {
		case replyAllowed:
			end = s.abortOverAllowance(s.env.Allowance + excess)
		case crowded:
			end.text = scriptReplyCrowded
		}
	}
	if end.text != "" {
		s.undoPart()
		r.flushed, r.savedBytes = 0, 0
		out.Buf = out.Buf[:start]
		out.Error(end.text)
	}
	s.env.ReplyBytes -= r.savedBytes
	result := Result{Code: end.code, Value: out.Buf[start:], Steps: int32(used), Flushed: r.flushed}
	result.setDeniedCall(r.firstDenial)
	result.setMissingCount(r.missingCount)
	s.replies = out
	if len(out.Buf) > table.ChunkBytes {
		s.replies.Buf = nil // the result keeps it
	}
	if keys := o.ScriptKeys(); o.Kind == EvalReadOnly && len(keys) > 0 {
		result.Version = s.versionOf(s.find(keys[0]))
	}
	result.encodeRefusal()
	return result
}

// run appends the script's reply and returns [OK] or [Failed], or returns why the script is to be undone.
func (r *scriptRun) run(out *reply.Writer) (end scriptAbort) {
	s, o := r.store, r.op
	defer func() {
		switch v := recover().(type) {
		case nil:
		case scriptAbort:
			end = v
		default:
			end, s.bug = scriptAbort{Internal, redis.InternalError}, fmt.Errorf("script %s: %v", o.ScriptHash(), v)
		}
	}()
	callee, problem := s.findCallee(o)
	if problem == "" {
		problem = r.admit(callee.flags)
	}
	if problem != "" {
		out.Error(problem)
		return scriptAbort{code: Failed}
	}
	switch err := callee.run(&r.buffers.machine, r.host(), o, out); err {
	case nil:
		r.savedBytes = r.buffers.machine.SavedBytes
		return scriptAbort{code: OK}
	case lua.ErrScript:
		if r.wrote {
			return scriptAbort{code: OK} // no other code allows for an effect
		}
		return scriptAbort{code: Failed}
	default:
		if needed := r.buffers.machine.NeededBytes; needed > 0 {
			return s.abortOverAllowance(needed / 2)
		}
		return scriptAbort{TooLarge, err.Error()}
	}
}

// abortOverAllowance records that a script needs at least the given allowance, which its command lacks, and returns its end.
func (s *Store) abortOverAllowance(needed int) scriptAbort {
	s.env.OverAllowance = true
	if s.level >= MemoryLevel {
		return scriptAbort{TooLarge, redis.NeedsAllowance(max(needed, s.env.Allowance+1))}
	}
	return scriptAbort{TooLarge, scriptOverAllowance}
}

// admit applies the flags of a script's first line, or of a function.
func (r *scriptRun) admit(flags lua.Flags) (problem string) {
	r.flags = flags
	switch {
	case flags&lua.NoCluster != 0 && r.store.place.partitions > 1 && r.store.level < KeyspaceLevel:
		return "ERR Can not run script on cluster, 'no-cluster' flag is set."
	case flags&lua.NoWrites != 0:
		r.readOnly = true
	case flags&lua.Shebang == 0:
		r.readOnly = r.op.Kind == EvalReadOnly
	case r.op.Kind == EvalReadOnly:
		return "ERR Can not execute a script with write flag using *_ro command."
	case flags&lua.AllowOOM != 0 && r.refusal == OutOfMemory:
		r.refusal = 0
	case r.refusal != 0:
		panic(scriptAbort{r.refusal, refusalTexts[r.refusal]})
	}
	return ""
}

// refusalTexts are the errors that scripts get for lack of space.
var refusalTexts = map[Code]string{
	OutOfMemory: "OOM command not allowed when used memory > 'maxmemory'.",
	DiskFull:    "MISCONF the disk is full on a node that holds this partition: delete keys, or free space on the node's volume",
}

// release drops the references that the last script's commands left behind.
func (buffers *scriptBuffers) release() {
	buffers.call[0] = Op{}
	buffers.translation.Ops = recycle(buffers.translation.Ops[:cap(buffers.translation.Ops)], keptOps)[:0]
	buffers.results = recycle(buffers.results[:cap(buffers.results)], keptOps)[:0]
	for _, w := range []*reply.Writer{&buffers.replies, &buffers.rendered} {
		if w.Buf = w.Buf[:0]; cap(w.Buf) > keptBytes {
			w.Buf = nil
		}
	}
}

// Charge implements [lua.Host].
func (r *scriptRun) Charge(steps int) bool { return r.store.chargeSteps(steps) }

// chargeSteps takes steps from the command's budget, and reports whether it had that many.
func (s *Store) chargeSteps(steps int) bool {
	if steps > s.env.Steps {
		s.env.Steps = 0
		return false
	}
	s.env.Steps -= steps
	s.pace(steps)
	return true
}

// charge takes steps for the work of a command, or ends the script.
func (r *scriptRun) charge(steps int) {
	if !r.Charge(steps) {
		panic(scriptAbort{TooLarge, lua.ErrSteps.Error()})
	}
}

// Random implements [lua.Host].
func (r *scriptRun) Random() uint64 {
	env := &r.store.env
	env.Random = mix.Word(env.Random, 1)
	return env.Random
}

// Log implements [lua.Host]. It drops the message, which every replica would repeat at every replay.
func (r *scriptRun) Log(int, string) {}
