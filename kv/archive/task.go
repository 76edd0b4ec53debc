package archive

import (
	"context"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/raft"
)

// A task is a generation that is being written. Its copier first takes the base, and is then replaced by one that
// follows the logs. Copiers run inside the follower's actor, because nodes send all snapshots to one name. Each copier
// receives every message, and recognizes the answers to its own requests.
type task struct {
	writer   *writer
	copier   *backup.Actor
	copierID uint64
	isBase   bool     // the copier takes the base
	outcome  *outcome // nil while the copier runs

	covered    raft.Stamp    // the start of the next generation, once there is one
	completeAt time.Duration // when the open segment is completed
	isDamaged  bool          // a file was lost; the logs are still copied, because somebody may put it back
}

type outcome struct {
	cut raft.Stamp
	err error
}

func (f *Follower) addTask(h header, id segmentID) *task {
	t := &task{
		writer:     &writer{files: f.config.Files, segmentBytes: f.config.Tuning.SegmentBytes, header: h, id: id},
		completeAt: f.ctx.Now() + idleSegmentAge,
	}
	f.tasks = append(f.tasks, t)
	return t
}

func (f *Follower) removeTask(t *task) {
	f.deliver(t, actors.Ref{}, backup.Cancel{Cause: context.Canceled})
	f.tasks = slices.DeleteFunc(f.tasks, func(other *task) bool { return other == t })
}

func (f *Follower) startCopier(t *task, c backup.ActorConfig) {
	c.Maps, c.Recorder, c.FetchTimeout = f.config.Maps, t.writer, f.config.Tuning.FetchTimeout
	c.Done = func(cut backup.Cut, err error) { t.outcome = &outcome{cut.Stamp, err} }
	f.copiers++
	t.copier, t.copierID, t.isBase, t.outcome = backup.NewActor(c), f.copiers, c.Following == nil, nil
	f.deliver(t, actors.Ref{}, actors.Started{})
}

func (f *Follower) deliver(t *task, from actors.Ref, m actors.Message) {
	if t.copier != nil {
		t.copier.Receive(copierContext{f.ctx, t.copierID}, from, m)
	}
}

func (f *Follower) deliverToAll(from actors.Ref, m actors.Message) {
	for _, t := range f.tasks {
		f.deliver(t, from, m)
	}
}

// A copierContext gives a copier its own timers, and keeps it from stopping the follower.
type copierContext struct {
	actors.Context
	copierID uint64
}

type copierTimer struct {
	copierID uint64
	message  actors.Message
}

func (c copierContext) After(d time.Duration, m actors.Message) (cancel func()) {
	return c.Context.After(d, copierTimer{c.copierID, m})
}

func (copierContext) Stop(actors.Ref) {}
