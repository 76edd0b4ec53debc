package resp

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// A hubConn is a connection's handle at the hub: see [pubsub.Conn].
type hubConn interface {
	Subscribe(kind pubsub.Kind, names []string, done func(error))
	Unsubscribe(kind pubsub.Kind, names []string, done func(error))
	Track(keys []string, done func(error))
	Mark(done func(pubsub.Mark, error))
	TrackSince(m pubsub.Mark, keys []string)
	Broadcast(prefixes []string, done func(error))
	IgnoreWriter(writer uint64)
	Untrack(done func(error))
	Close()
}

// A receiver turns a connection's events from the node's [pubsub.Hub] into pushes. Its methods run on the hub's actor.
type receiver struct {
	conn     *conn
	hadSlots bool // at its first subscription, in strict mode
}

// Message implements [pubsub.Receiver].
func (r receiver) Message(m pubsub.Message) {
	if r.conn.isStrict() && r.isForeignEvent(&m) {
		return
	}
	// Sentinel clients obey these channels, so only a node may write to them there.
	forSentinels := r.conn.port == standalonePort && isEventChannel(m.Channel)
	if m.Local == forSentinels {
		r.conn.push(push{kind: messagePush, message: m, payload: r.conn.server.sharePayload(m.Payload)})
	}
}

// Invalidate implements [pubsub.Receiver].
func (r receiver) Invalidate(keys [][]byte) { r.conn.invalidate(keys) }

// Lost implements [pubsub.Receiver]. The connection ends after the pushes that it has received so far.
func (r receiver) Lost(err error) {
	c := r.conn
	if mode := c.tracking.mode.Load(); mode != nil && mode.target != c {
		c.invalidate(nil) // the other connection stays open
	}
	if c.queue.pushes.close() {
		c.server.lostClients.Add(1)
		go func() {
			c.server.config.Log.Warn("closing a Redis connection: the client may have missed a message",
				"client", c.socket.RemoteAddr(), "error", err)
			c.shutdown()
		}()
	}
}

// openHub connects c to the hub, or returns the problem if the feature is not available.
func (c *conn) openHub(feature string) (problem string) {
	switch config := &c.server.config; {
	case c.hub != nil:
	case config.PubSub == nil:
		return "ERR " + feature + " is not enabled on this server"
	case c.awaitLevel(store.ApplicationLevel) || config.Store.Map().Partitions() == 0:
		c.hub = config.openHub(receiver{conn: c, hadSlots: c.isStrict() && c.hasSlots()})
	case router.MaySpan(config.Store.Map()):
		return c.hubProblem(errNewCluster)
	default:
		return fmt.Sprintf("ERR %s needs feature level %d: %s", feature, store.ApplicationLevel, level.Remedy)
	}
	return ""
}

// awaitLevel reports whether the cluster has a feature level, or reaches it soon. A new cluster does so just after it
// starts. Until then, turning tracking on or creating a user would otherwise fail.
func (c *conn) awaitLevel(level uint64) bool {
	config := &c.server.config
	for began := time.Now(); config.Store.Map().Level < level; {
		if time.Since(began) > config.levelTimeout || c.replies.shuttingDown.Load() || c.queue.broken.Load() {
			return false
		}
		time.Sleep(20 * time.Millisecond)
	}
	return true
}

// awaitHub sends a request to the hub and waits for its outcome, unless the connection ends first.
func (c *conn) awaitHub(send func(done func(error))) error {
	outcome := make(chan error, 1)
	send(func(err error) { outcome <- err })
	select {
	case err := <-outcome:
		return err
	case <-c.queue.abandoned:
		return net.ErrClosed
	}
}

var errNewCluster = errors.New("the cluster is still at its first feature level; check that all nodes are running and upgraded")

// hubProblem returns the problem of a command whose request the hub could not carry out.
func (c *conn) hubProblem(err error) string {
	if !errors.Is(err, net.ErrClosed) {
		c.server.config.Log.Warn("closing a Redis connection: it cannot subscribe or track keys yet",
			"client", c.socket.RemoteAddr(), "error", err)
	}
	return hangUp
}

// infoHub writes the hub's lines of INFO, unless it takes too long to count.
func infoHub(b *strings.Builder, c *conn) {
	var stats pubsub.Stats
	if s := c.server; s.subscribers.Load()+s.trackers.Load() > 0 {
		answer := make(chan pubsub.Stats, 1)
		s.config.PubSub.Stats(func(stats pubsub.Stats) { answer <- stats })
		select {
		case stats = <-answer:
		case <-time.After(infoTimeout):
			return
		}
	}
	fmt.Fprintf(b, "pubsub_channels:%d\r\n", stats.Channels)
	fmt.Fprintf(b, "pubsub_patterns:%d\r\n", stats.Patterns)
	fmt.Fprintf(b, "pubsubshard_channels:%d\r\n", stats.ShardChannels)
	fmt.Fprintf(b, "tracking_total_keys:%d\r\n", stats.TrackedKeys)
	fmt.Fprintf(b, "tracking_total_items:%d\r\n", stats.TrackedItems)
	fmt.Fprintf(b, "tracking_total_prefixes:%d\r\n", stats.Prefixes)
}

// copyTexts returns arguments as strings, which do not keep the connection's input buffers in memory.
func copyTexts(args [][]byte) []string {
	texts := make([]string, len(args))
	for i, arg := range args {
		texts[i] = string(arg)
	}
	return texts
}
