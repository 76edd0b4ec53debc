package cluster

import (
	"bytes"
	"errors"
	"io"
	"iter"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// backups is the state of the backups that clients take during the faults, one at a time.
type backups struct {
	running actors.NodeID // the client that is taking a backup, or zero
	began   time.Duration
}

func (r *run) startBackups() {
	if r.plan.Work.Backups == 0 {
		return
	}
	r.world.Observe(sim.KindsOf(sim.Crashed), func(e *sim.Event) {
		if e.Node == r.backups.running {
			r.backups.running = 0
			r.monitor.transfers.ProcessEnded(check.Node(e.Node))
		}
	})
	chance, mean := r.world.Stream("backups"), time.Duration(float64(time.Second)/r.plan.Work.Backups)
	var turn func()
	turn = func() {
		if r.world.Now() >= r.plan.Duration {
			return
		}
		// A node has only one actor that receives snapshots.
		if client := r.clients[chance.IntN(len(r.clients))]; r.backups.running == 0 && r.world.Up(client.Node) && client != r.archiving.client {
			r.takeBackup(client)
		}
		r.world.After(1+chance.Exp(mean), turn)
	}
	r.world.After(chance.Exp(mean), turn)
}

// takeBackup starts a backup that retries without a time limit.
func (r *run) takeBackup(client actors.Ref) {
	r.backups = backups{client.Node, r.world.Now()}
	checked, spool := r.sessions.check.BeginBackup(), new(bytes.Buffer)
	done := func(cut backup.Cut, err error) {
		r.backups.running = 0
		if err == nil {
			err = r.readCut(cut, bytes.NewReader(spool.Bytes()), checked.Add)
		}
		switch {
		case errors.Is(err, backup.ErrDiverged):
			r.failf(check.BackupsConsistent, "the backup that began at %v failed: %v", r.backups.began, err)
		case err != nil:
			r.failf(check.BackupsFinish, "the backup that began at %v failed: %v", r.backups.began, err)
		default:
			checked.Taken(cut.Stamp)
		}
	}
	config := backup.ActorConfig{Maps: client, Spool: spool, FetchTimeout: r.settings().Snapshots.FetchTimeout, Done: done}
	r.world.Spawn(client.Node, backup.ActorName, backup.NewActor(config))
}

// readCut passes each key of a backup's cut to add. It reads the keys in the same way as a real backup.
func (r *run) readCut(cut backup.Cut, spool io.ReaderAt, add func(*store.Item)) error {
	use := func(_ int, items iter.Seq[*store.Item]) error {
		for item := range items {
			add(item)
		}
		return nil
	}
	if streamed, err := cut.Stream(spool, r.emptyStore, use); streamed || err != nil {
		return err
	}
	return cut.Replay(spool, r.emptyStore, func(p int, s *store.Store) error { return use(p, s.Items()) })
}

// emptyStore returns the store of a partition before its first entry.
func (r *run) emptyStore(partition int) *store.Store {
	s := store.NewWithTTL(uint64(sessionTTL(r.plan)))
	s.SetScale(scaleOf(r.plan))
	if r.level > 0 && partition < r.places.Partitions() {
		s.Apply(1, store.RaisePartition(r.level, partition, r.places.Partitions()))
	}
	return s
}

// checkBackupEnds checks that the last backup ends once all partitions work.
func (r *run) checkBackupEnds() {
	ended := func() bool { return r.backups.running == 0 }
	if limit := healLimit + r.extraTime(); !ended() && !r.whileCopying(func() bool { return r.waitFor(ended, limit) }) {
		r.failf(check.BackupsFinish, "the backup that began at %v has not ended %v after healing", r.backups.began, limit)
	}
}
