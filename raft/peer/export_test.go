package peer

import "github.com/understudy-kv/understudy/actors"

// Gates is the number of gates.
const Gates = int(gates)

// Stop stops the replica, as a diverged state machine does.
func (p *Peer) Stop(ctx actors.Context) { p.stop(ctx, "the test has stopped it") }
