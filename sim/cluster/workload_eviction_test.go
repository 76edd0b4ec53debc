package cluster

import (
	"iter"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Each of these stores has one planted bug.
type (
	neverEvicting  struct{ peer.Store }
	alwaysEvicting struct{ peer.Store }
)

func (neverEvicting) Evictable() (int, uint64, bool) { return 0, 0, true }

// StartApply leaves every entry to Apply.
func (alwaysEvicting) StartApply(raft.Entry) peer.Job { return nil }

// Apply replaces every setting by one that covers the whole cache.
func (s alwaysEvicting) Apply(e raft.Entry) []byte {
	if c, err := store.DecodeCommand(e.Data); err == nil && len(c.Ops) == 1 && c.Ops[0].Kind == store.SetEviction {
		c.Ops[0] = store.SetEvictionOp(eviction.Setting{Policy: eviction.AllKeysLRU, Prefixes: []string{evictedPrefix}}, eviction.AllParts)
		e.Data = c.AppendTo(nil)
	}
	return s.Store.Apply(e)
}

func (s alwaysEvicting) Items() iter.Seq[*store.Item] { return node.StoreOf(s.Store).Items() }

func TestPlantedBugsOfEviction(t *testing.T) {
	skipIfShort(t)
	for rule, wrap := range map[string]func(peer.Store) peer.Store{
		check.EvictionMakesRoom:  func(s peer.Store) peer.Store { return neverEvicting{s} },
		check.EvictionsPermitted: func(s peer.Store) peer.Store { return alwaysEvicting{s} },
	} {
		p := plan.Draw(leaderCrashes, 1)
		p.Duration, p.Strikes, p.Cluster.Partitions, p.Work.Evicting = 3*time.Second, nil, 1, 1
		p.Limits = plan.Limits{Memory: 20_000}
		r := newRun(p)
		plantStore(wrap)(&r.parts)
		if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != rule {
			t.Errorf("found %v, want %q", found, rule)
		}
	}
}
