package resp

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/store"
)

// Some commands use keys that they do not name, and must still be atomic: SORT with patterns, and the commands about all
// keys within a transaction. Scripts can do that across partitions, so these commands run as scripts.
var (
	callScript = store.NewScript([]byte("return redis.pcall(unpack(ARGV))"))
	// Its first line makes a full partition refuse the whole transaction, as for any command that adds data.
	growingCallScript = store.NewScript([]byte("#!lua\nreturn redis.pcall(unpack(ARGV))"))
	// A replica's own choice of a key would depend on the layout of its memory.
	randomKeyScript = store.NewScript([]byte(`local keys = redis.call('scan', 0, 'count', 1000)[2]
return #keys > 0 and keys[math.random(#keys)]`))
)

// runAsScript answers a request with the reply of a script, whose KEYS are the keys of the command.
func (r *request) runAsScript(s *store.Script, args [][]byte) {
	if r.conn.server.config.Store.Map().Level < store.KeyspaceLevel {
		r.failUnsupported(fmt.Sprintf("ERR this use of %s needs a higher feature level: %s", r.spec.displayName(), level.Remedy))
		return
	}
	keys := r.spec.NamedKeys(r.args)
	r.submitScript(s, slices.Concat([][]byte{strconv.AppendInt(nil, int64(len(keys)), 10)}, keys, args))
}
