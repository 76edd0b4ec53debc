package resp

import (
	"context"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// revocationBytes is how much the rules of an existing user may grow while a disk is full. An operator must always be able
// to disable a user, to take a permission away, or to set a password.
const revocationBytes = 256

// checkSpaceForUsers returns the error if there is no disk space for a change of users. The directory group does not wait for
// disk space, because a full cluster must still be able to add nodes. Changes are therefore checked before they are logged.
func (s *Server) checkSpaceForUsers(ctx context.Context, m ring.Map, users *userSet, change directory.UserChange) (problem string) {
	if _, _, refusal := directory.ApplyUserChange(m, users.stored, change); refusal != nil && refusal.Code == directory.Rejected {
		return "ERR " + refusal.Reason
	}
	needsSpace := func(user directory.User) bool {
		old := users.byName[user.Name]
		return old == nil || len(user.Rules) > len(old.Encode())+revocationBytes
	}
	if !slices.ContainsFunc(change.Set, needsSpace) {
		return ""
	}
	for _, member := range m.Members { // every node stores the users
		if !member.Failing() && s.hasFullDisk(ctx, member.ID) {
			return fmt.Sprintf("MISCONF the disk of node %d is full, so users cannot be added or extended; nothing happened: "+
				"delete keys, or free space on the node's volume", member.ID)
		}
	}
	return ""
}

// hasFullDisk reports false if the node does not answer quickly.
func (s *Server) hasFullDisk(ctx context.Context, node ring.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, downTimeout)
	defer cancel()
	status, err := s.config.Directory.Status(ctx, actors.NodeID(node))
	return err == nil && status.Disk.State >= wire.DiskFull
}
