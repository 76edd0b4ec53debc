package node

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/access/gate"
	"github.com/understudy-kv/understudy/raft"
)

// A Gate checks the messages of Go clients that have logged in as users. The owner of the node's network passes it those
// messages, and the node keeps it up to date: see [Config.Gate].
type Gate = gate.Gate

// These types belong to a [Gate].
type (
	GateConfig = gate.Config
	GateConn   = gate.Conn
	GateDenial = gate.Denial
)

// ErrWrongPassword is the error with which a [Gate] refuses a login. After any other error, the client may try again.
var ErrWrongPassword = gate.ErrWrongPassword

// NewGate returns the gate for one run of a node.
func NewGate(c GateConfig) *Gate { return gate.New(c) }

func (n *Node) startGate(ctx actors.Context) {
	if n.config.Gate != nil {
		ctx.Spawn(gate.Name, n.config.Gate)
		n.informGate(ctx)
	}
}

// informGate passes the gate the node's map and the cluster's time.
func (n *Node) informGate(ctx actors.Context) {
	if g := n.config.Gate; g != nil {
		g.SetMap(n.config.Map, n.workLimits().FullBytes)
		g.SetTime(raft.Stamp(max(ctx.Now()+n.clock.Ahead, 0)))
	}
}
