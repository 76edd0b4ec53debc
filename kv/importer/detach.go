package importer

import (
	"context"
	"math"
	"slices"
	"strconv"
)

// Redis counts every connected replica toward min-replicas-to-write, and waits for each of them before it shuts down.
// The import can never be promoted and acknowledges no write, so it disconnects while its presence would make a
// difference. It later continues from the source's backlog, which hardly grows because the source accepts no writes.

// detachIfHarmful disconnects the link, or lets it reconnect, given the source's present role.
func (f *follower) detachIfHarmful(ctx context.Context, source role) {
	applied := f.link.applied.Load()
	if applied < 0 { // the snapshot is still loading, and its transfer could not be resumed
		return
	}
	caughtUp := applied >= source.offset
	var reason string
	switch {
	case !caughtUp && f.switchingOver.Load(): // the writers have stopped, and the rest of the stream is needed
	case caughtUp && f.isShuttingDown(ctx):
		reason = "is shutting down. The import has all its writes, and disconnects so that it does not delay the shutdown"
	case f.lacksReplicas(ctx, source):
		reason = "has too few real replicas for min-replicas-to-write. The import disconnects so that it is not counted as one, " +
			"and continues when a replica returns or you switch over"
	}
	was := f.link.detached.Swap(reason != "")
	if reason == "" {
		return
	}
	c, _ := f.link.current()
	c.close()
	if !was {
		f.notify("%v %s.", source.server, reason)
	}
}

// isShuttingDown reports whether the source is waiting for its replicas before it exits.
func (f *follower) isShuttingDown(ctx context.Context) (is bool) {
	_ = f.control.use(ctx, func(c *conn) error { // the next sample reports a failure
		info, err := c.do("INFO", "server")
		is = infoField(info.Text, "shutdown_in_milliseconds") != ""
		return err
	})
	return is
}

// lacksReplicas reports whether the source would refuse writes if the import were not connected.
func (f *follower) lacksReplicas(ctx context.Context, source role) bool {
	if !source.needsReplicas || source.master != "" {
		return false
	}
	// If the source hides its settings, only the absence of all replicas proves that it has too few.
	settings := map[string]int{"min-replicas-to-write": 1, "min-replicas-max-lag": math.MaxInt}
	_ = f.control.use(ctx, func(c *conn) error { // the next sample reports a failure
		v, err := c.do("CONFIG", "GET", "min-replicas-*")
		if isRefused(err) {
			return nil
		}
		for i := 0; i+1 < len(v.Items); i += 2 {
			if n, err := strconv.Atoi(string(v.Items[i+1].Text)); err == nil {
				settings[string(v.Items[i].Text)] = n
			}
		}
		return err
	})
	good := slices.DeleteFunc(slices.Clone(source.lags), func(lag int) bool { return lag > settings["min-replicas-max-lag"] })
	return len(good) < settings["min-replicas-to-write"]
}
