package store

import (
	"github.com/understudy-kv/understudy/kv/internal/data/compact"
	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/reply"
)

const scriptRoundTooLarge = "ERR the scripts of one command or transaction exceed the limit of 256 MiB of arguments and replies " +
	"across partitions, and had no effect; split the work, or give its keys a common hash tag"

// A roundHost is the [lua.Host] of a script that a [Program] runs. The round keeps every command and its result until
// it ends, even if they are garbage to the script, so they need a limit of their own.
type roundHost struct{ *scriptRun }

func (r *scriptRun) host() lua.Host {
	if r.store.program != nil {
		return roundHost{r}
	}
	return r
}

// Call implements [lua.Host].
func (h roundHost) Call(args [][]byte, resp3 bool) []byte {
	encoded := h.scriptRun.Call(args, resp3)
	running := &h.store.running
	running.inRound += len(encoded)
	for _, arg := range args {
		running.inRound += len(arg)
	}
	if running.inRound > maxScriptRoundBytes {
		panic(scriptAbort{TooLarge, scriptRoundTooLarge})
	}
	if needed := running.inRound / WholeSteps; needed > h.store.allowed(maxScriptRoundBytes) {
		panic(h.store.abortOverAllowance(needed))
	}
	return h.asReference(encoded)
}

// asReference keeps the script from copying a reply that is one very long string, which the round holds anyway.
func (h roundHost) asReference(encoded []byte) []byte {
	if len(encoded) <= keptReplyBytes || encoded[0] != '$' {
		return encoded
	}
	v, _, _ := reply.First(encoded)
	reference, _ := h.store.env.LongStrings.AppendReference(nil, compact.StringOf(v.Text))
	return reference
}
