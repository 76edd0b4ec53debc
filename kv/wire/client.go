package wire

import "github.com/understudy-kv/understudy/actors"

// The ID of a client that follows a change of the partition count has a mark in the 20 bits below [actors.ClientBit].
// Earlier releases draw these bits at random. A node thus recognizes an old client by any of its messages.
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
