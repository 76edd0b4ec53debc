package wire

import (
	"strings"

	"github.com/understudy-kv/understudy/actors"
)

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

// RouterName begins the names of the actors of a client that follows prefix rules. Earlier releases use "client/".
// Another mark in the ID would leave too few random bits.
const RouterName = "router/"

// IsHashingClient reports whether an actor belongs to a client that hashes all keys, because it knows no prefix rules.
func IsHashingClient(actor actors.Ref) bool {
	return actor.Node.IsClient() && strings.HasPrefix(actor.Name, "client/")
}

// MaxStaleClients limits [NodeStatus.StaleClients].
const MaxStaleClients = 4096
