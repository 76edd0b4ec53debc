package cluster

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
)

// A usersFeed passes the users of the servers of a [Live] cluster to the program that runs their Redis front ends.
type usersFeed struct {
	watch func(actors.NodeID, directory.Users, directory.Admission)
	early []func() // reports from before there was a watcher
}

// connect makes a starting server report its users.
func (f *usersFeed) connect(id actors.NodeID, c *node.Config) {
	c.OnUsers = func(users directory.Users, admission directory.Admission) {
		if report := func() { f.watch(id, users, admission) }; f.watch != nil {
			report()
		} else {
			f.early = append(f.early, report)
		}
	}
}

// WatchUsers calls watch in the world whenever a server's [node.Config.OnUsers] is called, starting with the calls so far.
func (l *Live) WatchUsers(watch func(actors.NodeID, directory.Users, directory.Admission)) {
	f := l.run.users
	f.watch = watch
	for _, report := range f.early {
		report()
	}
	f.early = nil
}
