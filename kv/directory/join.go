package directory

import (
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// JoinCommand returns the command with which a node that has an empty disk joins the cluster whose map is m. If the
// command is refused, the node retries when a newer map yields a different command.
//
// A machine that has lost its disk restarts with its usual flags, which may name a member that it replaced long ago. So
// Replaces is dropped if that member is gone, or if an earlier node at the same address has already replaced it. The
// new node then replaces that earlier node, as it would without the flag.
func JoinCommand(m ring.Map, self ring.Member) Command {
	old, _ := m.Member(self.Replaces)
	tookPlace := func(earlier ring.Member) bool {
		return earlier.Address == self.Address && earlier.ID > old.ID && earlier.State != ring.Joining
	}
	if m.WasRemoved(self.Replaces) || (old.State == ring.Removing && slices.ContainsFunc(m.Members, tookPlace)) {
		self.Replaces = 0
	}
	return Command{Kind: Join, Member: self}
}

// Joined returns the member that a [JoinCommand] for self has added to m.
func Joined(m ring.Map, self ring.Member) (ring.Member, bool) {
	i := slices.IndexFunc(m.Members, func(member ring.Member) bool { return member.Nonce == self.Nonce })
	if i < 0 {
		return ring.Member{}, false
	}
	return m.Members[i], true
}
