// Package etcd35 adapts go.etcd.io/etcd/raft/v3 at v3.5.4 to the harness of package foreign.
package etcd35

import (
	"math/rand"
	"sync"
	_ "unsafe" // for go:linkname

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/interop/foreign"
)

// Library describes this library to the harness.
var Library = foreign.Library{Name: "go.etcd.io/etcd/raft/v3@v3.5.4", Seed: seed, New: newCore}

// globalRand is the generator from which the library draws election timeouts. The library seeds it from the wall clock,
// and has no API to replace it.
//
//go:linkname globalRand go.etcd.io/etcd/raft/v3.globalRand
var globalRand *lockedRand

// lockedRand has the layout of the library's type of that name.
type lockedRand struct {
	_    sync.Mutex
	rand *rand.Rand
}

// seed replaces the library's source of randomness.
func seed(s *sim.Stream) { globalRand.rand = rand.New(rand.NewSource(int64(s.Uint64()))) }
