package server

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/actors/hollywood"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/internal/access/gate"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/internal/balancer"
	"github.com/understudy-kv/understudy/kv/server/internal/goclients"
	"github.com/understudy-kv/understudy/kv/server/resp"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// A Server is one running node. Its methods are safe for concurrent use.
type Server struct {
	config nodeConfig
	fields fieldNames

	life     context.Context // canceled when the node begins to stop; its cause is the reason
	end      context.CancelCauseFunc
	draining sync.Once
	retiring sync.Once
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
	gate        *gate.Gate
	goClients   *goclients.Meter
	redis       *resp.Server
	counted     atomic.Pointer[resp.Server] // the field redis, for the node's actor and the transport, which start before it is set
	exporter    admin.Exporter              // may be nil
	monitor     *admin.Monitor
	http        *admin.Server
	httpAddr    string
	notice      *balancer.Notice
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
	s := &Server{config: c, fields: fields, stopped: make(chan struct{}), notice: balancer.NewNotice()}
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
