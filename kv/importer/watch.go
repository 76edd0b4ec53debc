package importer

import (
	"context"
	"fmt"
	"time"
)

// A writeWatch finds out whether a shard's master receives writes while the shard is scanned.
type writeWatch struct {
	im    *Importer
	shard *shard

	master  role     // the master when the scan began
	control *control // the connection to that master
	last    activity
	problem error // the first reason to doubt the scan
	rival   error // a reason to doubt the master's role at the end

	stop, stopped chan struct{}
}

// An activity holds the fields of INFO that change with writes, but not with expiry.
type activity struct {
	process string
	evicted string
	// changes counts the writes since the last save began, once that save has ended.
	changes string
	saves   string
	saving  bool
}

const watchInterval = 100 * time.Millisecond

// start returns when the scan may begin.
func (w *writeWatch) start(ctx context.Context) {
	if w.problem = w.connect(ctx); w.problem != nil {
		if ctx.Err() == nil {
			w.im.notify("The scan will fail at its end: %v.", w.problem)
		}
		return
	}
	w.stop, w.stopped = make(chan struct{}), make(chan struct{})
	go func() {
		defer close(w.stopped)
		for w.problem == nil {
			select {
			case <-w.stop:
				return
			case <-time.After(watchInterval):
				w.problem = w.compare(ctx)
			}
		}
	}()
}

// connect finds the master and records its activity for later comparison. It then waits until the scanned server has
// all earlier writes.
func (w *writeWatch) connect(ctx context.Context) error {
	_, master, err := w.askMaster(ctx)
	if err != nil {
		return err
	}
	w.master = master
	if err := w.shard.findRival(ctx, master); err != nil && ctx.Err() == nil {
		w.im.notify("Unless this changes, the scan will fail at its end: %v.", err)
	}
	w.control = &control{shard: &shard{source: master.server}}
	if w.last, err = w.askActivity(ctx); err != nil {
		return err
	}
	target := int64(-1)
	return persist(ctx, min(w.im.options.Timeout, drainTime), func() error {
		source, master, err := w.askMaster(ctx)
		if err != nil || source.master == "" {
			return err
		}
		if target < 0 {
			target = master.offset
		}
		if source.offset < target {
			return doubtf("the replica %v lacks the latest writes of its master %v", source.server, master.server)
		}
		return nil
	})
}

// finish returns nil if the same master has been in charge since the start, and has received no writes.
func (w *writeWatch) finish(ctx context.Context) error {
	if w.stop != nil {
		close(w.stop)
		<-w.stopped
	}
	if w.problem != nil {
		return w.problem
	}
	_, master, err := w.askMaster(ctx)
	if err != nil {
		return err
	}
	if master.socket != w.master.socket {
		return doubtf("the master has changed from %s to %s", w.master.socket, master.socket)
	}
	w.rival = w.shard.findRival(ctx, master)
	return w.compare(ctx)
}

// askMaster returns the roles of the scanned server and of the current master. They may be the same.
func (w *writeWatch) askMaster(ctx context.Context) (source, master role, err error) {
	err = persist(ctx, w.im.options.Timeout, func() error {
		c, err := w.shard.dial(ctx)
		if err != nil {
			return err
		}
		defer c.close()
		source, err = askRole(c)
		return err
	})
	if err != nil {
		return role{}, role{}, fmt.Errorf("%v does not reveal whether it receives writes: %w", w.shard.source, err)
	}
	master, err = w.shard.currentMaster(ctx, source)
	return source, master, err
}

func (w *writeWatch) askActivity(ctx context.Context) (a activity, err error) {
	var info []byte
	err = persist(ctx, w.im.options.Timeout, func() error {
		return w.control.use(ctx, func(c *conn) error {
			v, err := c.do("INFO")
			info = v.Text
			return err
		})
	})
	if err != nil {
		return a, fmt.Errorf("%v does not reveal whether it receives writes: %w", w.control.shard.source, err)
	}
	if a = parseActivity(info); a.changes == "" {
		return a, doubtf("%v does not reveal whether it receives writes: its INFO lacks rdb_changes_since_last_save", w.control.shard.source)
	}
	return a, nil
}

func parseActivity(info []byte) activity {
	return activity{
		process: infoField(info, "run_id"),
		evicted: infoField(info, "evicted_keys"),
		changes: infoField(info, "rdb_changes_since_last_save"),
		saves:   infoField(info, "rdb_saves") + " " + infoField(info, "rdb_last_save_time"),
		saving:  infoField(info, "rdb_bgsave_in_progress") == "1",
	}
}

// compare returns a doubt if the master may have received writes since the last call.
func (w *writeWatch) compare(ctx context.Context) error {
	now, err := w.askActivity(ctx)
	if err != nil {
		return err
	}
	event := now.since(w.last)
	w.last = now
	if event != "" {
		return doubtf("%v %s", w.control.shard.source, event)
	}
	return nil
}

// since describes what may have changed the keys between two activities, or returns an empty string.
func (now activity) since(before activity) string {
	switch {
	case now.process != before.process:
		return "was restarted or replaced during the scan"
	case now.evicted != before.evicted:
		return "evicted keys during the scan"
	case before.saving && now.changes == "0":
		return "" // a save has ended, and nothing was written since it began
	case now.changes != before.changes && now.changes != "0":
		return "received writes during the scan"
	case now.changes != before.changes, now.saves != before.saves && !now.saving && !before.saving:
		return "saved its data during the scan, which hides whether it received writes"
	}
	return ""
}
