package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/wire"
)

// Shutdown stops the node gracefully. It gives load balancers notice, transfers its roles to other nodes, answers the commands
// that it has received, and closes its connections and files. This takes a few seconds, and up to 20 more while clients
// need redirects under the strict [Config.ClusterMode].
//
// When ctx ends, Shutdown skips the remaining graceful steps and stops the node at once. That loses no acknowledged
// write and is not an error. Shutdown returns what [Server.Wait] returns, and may be called more than once.
func (s *Server) Shutdown(ctx context.Context) error {
	detach := context.AfterFunc(ctx, s.stop)
	defer detach()
	s.draining.Do(func() {
		if ctx.Err() == nil && s.life.Err() == nil {
			s.leave()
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

// retire stops a node that was removed from its cluster, after it has drained its clients. The other nodes answer it only for
// [forgetAfter], so there is no time to give load balancers notice. It does not block.
func (s *Server) retire(reason error) {
	s.retiring.Do(func() {
		go func() {
			if s.counted.Load() != nil { // otherwise the node is still starting
				s.drain()
			}
			s.end(reason)
		}()
	})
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

const (
	// redirectTime is how long a node keeps running after it has transferred its roles, in order to redirect clients to the new
	// leaders and the new master. It stays longer for cluster clients: see [resp.Server.AwaitRedirects].
	redirectTime = 500 * time.Millisecond
	// leaderTime is how long the drain of the standalone port waits for the leadership transfer. A master prefers the new leader
	// as its successor, but a load balancer may be about to cut the connections.
	leaderTime = 300 * time.Millisecond
)

// leave moves the node's roles and its standalone clients to the other nodes.
func (s *Server) leave() {
	if len(s.discovery.newest().Members) == 1 {
		return
	}
	if !s.config.embedded() {
		s.config.report("shutting down and transferring leadership; send another signal to exit immediately")
	}
	s.notice.Give(s.life, s.http != nil && s.redis.HasStandaloneClients())
	moved, transferred := false, make(chan struct{})
	go func() {
		defer close(transferred)
		moved = s.transferLeadership()
	}()
	select {
	case <-transferred:
	case <-time.After(leaderTime):
	}
	wasMaster := s.redis.Resign(s.life)
	s.notice.Drained()
	<-transferred
	if moved || wasMaster {
		sleep(s.life, redirectTime)
	}
	s.redis.AwaitRedirects(s.life, moved)
}

// transferLeadership transfers the leadership of all groups while the node still serves, so that no client waits for an
// election. It reports whether any partition has a new leader.
func (s *Server) transferLeadership() (moved bool) {
	if s.life.Err() != nil {
		return false
	}
	l := transferClient{make(chan node.Left, 1)}
	s.engine.Spawn("leaver", l)
	select {
	case left := <-l.left:
		s.config.report("%s", describeTransfers(left))
		return left.Moved > 0
	case <-s.life.Done():
	case <-time.After(s.config.stepTimeout()):
	}
	return false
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
