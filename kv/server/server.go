package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/actors/hollywood"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/resp"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/kv/wire"
)

// A Server is one running node. Its methods are safe for concurrent use.
type Server struct {
	config nodeConfig
	fields fieldNames

	life     context.Context // canceled when the node begins to stop; its cause is the reason
	end      context.CancelCauseFunc
	draining sync.Once
	stopped  chan struct{}
	err      error // set before stopped is closed

	ports       ports
	store       *disk.Store
	engine      *hollywood.Engine
	transport   *tcp.Transport
	links       *tcp.LinkWatch
	credentials *credentialWatch
	discovery   *discovery
	oldClients  *oldClients
	router      *nodeRouter
	flushes     *flushWatch
	redis       *resp.Server
	counted     atomic.Pointer[resp.Server] // the field redis, for the node's actor and the transport, which start before it is set
	exporter    admin.Exporter              // may be nil
	monitor     *admin.Monitor
	http        *admin.Server
	httpAddr    string
	running     sync.WaitGroup
}

// Start runs a node until [Server.Shutdown] or a failure. It returns once the node accepts connections, and
// [Server.Ready] waits until the node has caught up with its cluster.
//
// If the data directory is empty and [Config.Join] is set, Start waits until it can join the cluster. The context
// limits only the start: cancelling it afterwards does not stop the node.
func Start(ctx context.Context, c Config) (*Server, error) {
	var reserved reservedPorts
	defer reserved.release()
	n, err := c.resolve(&reserved)
	if err != nil {
		return nil, configFields.error(c.Process, err)
	}
	s, err := start(ctx, n, configFields)
	if err != nil {
		return nil, err
	}
	n = s.config
	n.report("understudy %s: node %d of %d, Redis clients at %s, nodes and Go clients at %s",
		n.version(), n.self.ID, len(n.stored.Members), setup.Shown(n.redis), setup.Shown(n.listen))
	for i, setting := range n.optional {
		if setting.listen != "" {
			n.report("%s at %s", optionalPorts[i].purpose, setup.Shown(setting.listen))
		}
	}
	if s.httpAddr != "" {
		n.report("health and metrics at http://%s", s.httpAddr)
	}
	n.warnOfMembers()
	n.warnIfOpen()
	n.warnOfSentinelLogin()
	n.warnOfRedisHost()
	return s, nil
}

func start(ctx context.Context, c nodeConfig, fields fieldNames) (*Server, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	s := &Server{config: c, fields: fields, stopped: make(chan struct{})}
	s.life, s.end = context.WithCancelCause(context.Background())
	s.config.failed = s.end
	detach := context.AfterFunc(ctx, func() { s.end(context.Cause(ctx)) })
	err := s.open(s.life)
	if !detach() {
		<-s.life.Done()
	}
	if err != nil || s.life.Err() != nil {
		s.end(err) // keeps an earlier cause, which would explain err
		return nil, fields.error(c.process, cmp.Or(stopWithin(c.closeTimeout(), s.close), context.Cause(s.life)))
	}
	go s.supervise()
	return s, nil
}

// supervise releases everything once the node has failed or is shut down.
func (s *Server) supervise() {
	defer close(s.stopped)
	<-s.life.Done()
	failure := context.Cause(s.life)
	if failure == ErrStopped {
		failure = nil
	} else if s.config.embedded() { // the program may never call Wait
		s.config.log.Error("the node has stopped", "error", failure)
	}
	s.err = s.fields.error(s.config.process, cmp.Or(failure, stopWithin(s.config.closeTimeout(), s.close)))
}

// ID returns the node's number in its cluster.
func (s *Server) ID() uint64 { return s.config.self.ID }

// Addr returns the address for Go clients and other nodes.
func (s *Server) Addr() string { return s.config.self.Address }

// RedisAddr returns the address for Redis clients.
func (s *Server) RedisAddr() string { return s.config.self.Redis }

// ReplicaAddr returns the address of the replica port, or "" if the node has none. See [Config.ReplicaAddr].
func (s *Server) ReplicaAddr() string { return s.config.self.Replica }

// StandaloneAddr returns the address of the standalone port, or "" if the node has none. See [Config.StandaloneAddr].
func (s *Server) StandaloneAddr() string { return s.config.self.Standalone }

// SentinelAddr returns the address of the Sentinel port, or "" if the node has none. See [Config.SentinelAddr].
func (s *Server) SentinelAddr() string { return s.config.self.Sentinel }

// HTTPAddr returns the address of the health checks, or "" if the node serves no HTTP.
func (s *Server) HTTPAddr() string { return s.httpAddr }

// readyPause is the interval at which Ready polls a node.
const readyPause = 5 * time.Millisecond

// Ready waits until the cluster can rely on the node: each of its replicas has caught up with its leader. This is
// the condition of /readyz. If ctx ends first, the error lists what is missing. If the node stops, Ready returns its
// failure or [ErrStopped].
func (s *Server) Ready(ctx context.Context) error {
	for ; s.life.Err() == nil; sleep(ctx, readyPause) {
		state := s.monitor.State()
		if state.Ready() {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("node %d is not ready: %s: %w", s.ID(), strings.Join(state.Problems, "; "), context.Cause(ctx))
		}
	}
	return cmp.Or(s.Wait(), ErrStopped)
}

// Wait blocks until the node has stopped and released its files and ports. It returns nil after [Server.Shutdown].
// Otherwise it returns the failure that stopped the node, such as a disk error, [ErrRemoved] or [ErrPanic].
func (s *Server) Wait() error {
	<-s.stopped
	return s.err
}

// Shutdown stops the node gracefully. It transfers leadership to other nodes, answers the commands that it has
// received, and closes its connections and files. This takes a few seconds at most.
//
// When ctx ends, Shutdown skips the remaining graceful steps and stops the node at once. That loses no acknowledged
// write and is not an error. Shutdown returns what [Server.Wait] returns, and may be called more than once.
func (s *Server) Shutdown(ctx context.Context) error {
	detach := context.AfterFunc(ctx, s.stop)
	defer detach()
	s.draining.Do(func() {
		if ctx.Err() == nil && s.life.Err() == nil {
			s.transferLeadership()
			s.drain()
		}
	})
	s.stop()
	return s.Wait()
}

// stop begins to stop the node at once.
func (s *Server) stop() { s.end(ErrStopped) }

// drain answers the Redis commands that were received. Clients that still wait after the timeout are disconnected.
func (s *Server) drain() {
	ctx, cancel := context.WithTimeout(s.life, s.config.stepTimeout())
	defer cancel()
	_ = s.redis.Shutdown(ctx)
}

// stepTimeout limits each step of a shutdown. The node itself gives up a leadership transfer after two election
// timeouts.
func (c nodeConfig) stepTimeout() time.Duration { return 3*c.tuning.ElectionTimeout + time.Second }

// closeTimeout limits the last step of a shutdown. The binary exits after the timeout. A program that embeds a node
// keeps running, so it waits longer for a slow disk.
func (c nodeConfig) closeTimeout() time.Duration {
	if c.embedded() {
		return max(c.stepTimeout(), time.Minute)
	}
	return c.stepTimeout()
}

// redirectTime is how long a node keeps running after its leadership transfer, in order to redirect clients to the new
// leaders. After that, clients have to detect that it is gone.
const redirectTime = 500 * time.Millisecond

// transferLeadership transfers the leadership of all groups while the node still serves, so that no client waits for an
// election.
func (s *Server) transferLeadership() {
	if len(s.discovery.newest().Members) == 1 {
		return
	}
	if !s.config.embedded() {
		s.config.report("shutting down and transferring leadership; send another signal to exit immediately")
	}
	l := transferClient{make(chan node.Left, 1)}
	s.engine.Spawn("leaver", l)
	select {
	case left := <-l.left:
		s.config.report("%s", describeTransfers(left))
		if left.Moved > 0 {
			sleep(s.life, redirectTime)
		}
	case <-s.life.Done():
	case <-time.After(s.config.stepTimeout()):
	}
}

func describeTransfers(l node.Left) string {
	switch {
	case l.Kept > 0:
		return fmt.Sprintf("transferred leadership of %d of %d partitions; no other node can lead the rest right now",
			l.Moved, l.Moved+l.Kept)
	case l.KeptDirectory:
		return fmt.Sprintf("transferred leadership of %d partitions; no other node can lead the directory group right now", l.Moved)
	case l.Moved == 0:
		return "this node was not leading any partition"
	}
	return fmt.Sprintf("transferred leadership of %d partitions", l.Moved)
}

// A transferClient is an actor that asks the node to transfer its leadership, and passes on the answer.
type transferClient struct {
	left chan node.Left
}

// Receive implements [actors.Actor].
func (l transferClient) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case actors.Started:
		ctx.Send(actors.Ref{Node: ctx.Self().Node, Name: wire.Name}, node.Leave{})
	case node.Left:
		l.left <- m
	}
}

// errUnstopped is wrapped by the error of a node that could not be stopped in time.
var errUnstopped = errors.New("the node did not stop")

// stopWithin calls stop, and returns an error if that takes longer than the grace period. Only a hung disk can cause
// that. The node is then abandoned until the process exits, which is as safe as a crash.
func stopWithin(grace time.Duration, stop func()) error {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		stop()
	}()
	select {
	case <-stopped:
		return nil
	case <-time.After(grace):
		return fmt.Errorf("%w within %v, probably because its disk is not responding. No acknowledged write is lost, but check the disk "+
			"before you start the node again", errUnstopped, grace)
	}
}
