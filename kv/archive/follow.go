package archive

import (
	"context"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/router"
)

// Follow runs a [Follower] until it fails or the context ends, and passes it the metadata from a channel. The client
// must come from [backup.Connect]. Follow sets [Config.Maps] and [Config.Done].
func Follow(ctx context.Context, cluster *router.Client, c Config, metadata <-chan Metadata) error {
	done := make(chan error, 1)
	send := cluster.Spawn(backup.ActorName, func(maps actors.Ref) actors.Actor {
		c.Maps, c.Done = maps, func(err error) { done <- err }
		return NewFollower(c)
	})
	for {
		select {
		case err := <-done:
			return err
		case m := <-metadata:
			send(m)
		case <-ctx.Done():
			send(Stop{})
			return <-done
		}
	}
}
