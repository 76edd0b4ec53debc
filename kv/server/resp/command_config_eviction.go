package resp

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// evictionSetting belongs to the cluster, like notifySetting. It is the policy without its scope, which only
// `understudy settings` changes.
const evictionSetting = "maxmemory-policy"

// readPolicy returns the policy. If partition 0 does not answer soon, it returns the last policy that this node knows.
func (c *conn) readPolicy() eviction.Policy {
	known := &c.server.settings.policy
	if c.server.config.Store.Map().Level >= store.AvailabilityLevel {
		call := &router.Call{Ops: []store.Op{{Kind: store.GetEviction}}, Linearizable: true, Timeout: infoTimeout}
		if c.awaitAll([]*router.Call{call}) && call.Err == nil {
			setting, _ := call.Results[0].Eviction() // a store holds only valid settings
			known.Store(uint64(setting.Policy))
		}
	}
	return eviction.Policy(known.Load())
}

// checkPolicy returns why a value is not a policy, or nothing if it is one.
func checkPolicy(value string) (reason string) {
	if _, ok := eviction.ParsePolicy(value); !ok {
		return "argument(s) must be one of the following: " + eviction.PolicyNames()
	}
	return ""
}

// setPolicy changes the policy in all partitions at once, or returns the error. The value is valid.
func (r *request) setPolicy(value string) (problem string) {
	s := r.conn.server
	policy, _ := eviction.ParsePolicy(value)
	if s.config.Store.Map().Level < store.AvailabilityLevel {
		if policy == eviction.None {
			return ""
		}
		if !r.conn.awaitLevel(store.AvailabilityLevel) {
			return fmt.Sprintf("ERR eviction needs feature level %d: %s", store.AvailabilityLevel, level.Remedy)
		}
	}
	_, problem = r.runInPartitions(store.SetEvictionOp(eviction.Setting{Policy: policy}, eviction.PolicyPart), router.Everywhere)
	if problem != "" {
		return problem
	}
	s.settings.policy.Store(uint64(policy))
	// A leader that has yet to apply the change would refuse this client's next write to a full cluster.
	calls := make([]*router.Call, s.config.Store.Map().Placement().Span())
	for p := range calls {
		calls[p] = &router.Call{Ops: []store.Op{{Kind: store.GetEviction}}, Partition: p, Linearizable: true, Timeout: infoTimeout}
	}
	r.conn.awaitAll(calls)
	return ""
}

func (s *Server) evictedKeys() uint64 {
	if s.config.EvictedKeys == nil {
		return 0
	}
	return s.config.EvictedKeys()
}
