package cluster

import (
	"bytes"
	"context"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/backup"
)

// TakeBackup starts a backup on the machine of a client actor, which takes one backup at a time. It calls done once, with
// the RDB file or an error. The argument began is the wall clock time for that file. Calling cancel makes the backup fail
// unless it is done.
func (l *Live) TakeBackup(client actors.Ref, began time.Time, done func(file []byte, err error)) (cancel func()) {
	r, spool := l.run, new(bytes.Buffer)
	copied := func(cut backup.Cut, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		done(cut.RDB(began, bytes.NewReader(spool.Bytes()), r.emptyStore))
	}
	actor := r.world.Spawn(client.Node, backup.ActorName, backup.NewActor(backup.ActorConfig{
		Maps: client, Spool: spool, StallTimeout: backup.DefaultStallTimeout, FetchTimeout: r.settings().Snapshots.FetchTimeout, Done: copied,
	}))
	return func() { r.world.Send(actor, backup.Cancel{Cause: context.Canceled}) }
}
