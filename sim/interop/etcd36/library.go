// Package etcd36 adapts go.etcd.io/raft/v3 at v3.6.0 to the harness of package foreign. It is a separate module,
// because a build can contain only one version of a module.
package etcd36

import (
	cryptorand "crypto/rand"
	"encoding/binary"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/interop/foreign"
)

// Library describes this library to the harness.
var Library = foreign.Library{Name: "go.etcd.io/raft/v3@v3.6.0", Seed: seed, New: newCore}

// seed replaces the source of randomness from which the library draws election timeouts.
func seed(s *sim.Stream) { cryptorand.Reader = entropy{s} }

// entropy adapts a random stream to [io.Reader].
type entropy struct{ stream *sim.Stream }

// Read implements [io.Reader].
func (e entropy) Read(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		rest = rest[copy(rest, binary.LittleEndian.AppendUint64(nil, e.stream.Uint64())):]
	}
	return len(b), nil
}
