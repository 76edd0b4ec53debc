package wire

import "github.com/understudy-kv/understudy/actors"

// A client that can follow a change of the partition count has clientMark in the 20 bits of its ID below
// [actors.ClientBit]. Earlier releases choose these bits at random. A node can therefore recognize an old client from
// any of its messages.
const (
	clientMarkMask actors.NodeID = 0xfffff << 43
	clientMark     actors.NodeID = 0xc0a17 << 43
)

// ClientID returns the ID of a new client, made from a random number.
func ClientID(random uint64) actors.NodeID {
	return actors.ClientBit | clientMark | (actors.NodeID(random) &^ clientMarkMask)
}

// IsOldClient reports whether id belongs to a client that keeps the partition count of its first map.
func IsOldClient(id actors.NodeID) bool { return id.IsClient() && id&clientMarkMask != clientMark }

// MaxStaleClients limits [NodeStatus.StaleClients].
const MaxStaleClients = 4096
