package router

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/hollywood"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/wire"
)

// probeInterval is the least time between two searches for nodes.
const probeInterval = time.Second

// A network is what a client outside the cluster runs on: its own engine with a random ID, and a transport that only
// dials. It keeps the transport's addresses up to date.
type network struct {
	config    Config
	first     tcp.Answer // the node through which the others were found
	router    actors.Ref // the client's actor
	engine    *hollywood.Engine
	transport *tcp.Transport
	addresses map[actors.NodeID]string // as the last map had them; only the actor uses it

	ctx     context.Context // of the probes
	cancel  context.CancelFunc
	probing atomic.Bool
	probes  sync.WaitGroup
}

// connect returns a network that knows the first node to answer at any of the addresses.
func connect(ctx context.Context, c Config) (*network, error) {
	first, err := discover(ctx, c)
	if err != nil {
		return nil, err
	}
	c.Addresses = slices.Clone(c.Addresses)
	if c.Codec == nil {
		c.Codec = wire.Codec{}
	}
	n := &network{config: c, first: first, addresses: map[actors.NodeID]string{}}
	self := wire.ClientID(random())
	n.router = actors.Ref{Node: self, Name: newActorName()}
	if n.engine, err = hollywood.New(hollywood.Config{Node: self, Log: c.Log}); err != nil {
		return nil, err
	}
	n.transport, err = tcp.New(tcp.Config{
		Node:    self,
		Cluster: first.Cluster,
		Peers:   map[actors.NodeID]string{first.Node: first.Address},
		Codec:   c.Codec,
		Deliver: n.engine.Deliver,
		Visit:   n.engine.Visit,
		TLS:     c.TLS,
		Log:     c.Log,

		Secret:         c.Secret,
		SecretOptional: c.SecretOptional,
		Login:          c.Login,
		OnLoginRefused: func(id actors.NodeID) { n.engine.Send(n.router, LoginRefused{id}) },
	})
	if err != nil {
		n.engine.Stop()
		return nil, err
	}
	n.engine.SetTransport(n.transport)
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n, nil
}

func discover(ctx context.Context, c Config) (tcp.Answer, error) {
	if len(c.Addresses) == 0 {
		return tcp.Answer{}, errors.New("no address given; set at least one node's peer address, as host:port")
	}
	var failures []error
	for answer := range c.credentials().ProbeAll(ctx, c.Addresses) {
		if answer.Err == nil {
			return answer, nil
		}
		failures = append(failures, answer.Err)
	}
	failure, summary := errors.Join(failures...), "none of the given nodes answers"
	if len(failures) == 1 {
		summary = "the node does not answer"
	}
	if errors.Is(failure, ErrSecret) || slices.ContainsFunc(failures, refusesLogin) {
		summary = "authentication failed"
	}
	failure = fmt.Errorf("%s: %w", summary, failure)
	if slices.ContainsFunc(failures, needsCorrection) {
		return tcp.Answer{}, failure
	}
	return tcp.Answer{}, unreachableError{failure}
}

func refusesLogin(err error) bool {
	refusal, ok := errors.AsType[*tcp.Refusal](err)
	return ok && slices.Contains([]tcp.Verdict{tcp.WrongPassword, tcp.NoLogins, tcp.NoLoginsYet}, refusal.Verdict)
}

// An unreachableError is a failure of [New] that may pass without any change to the configuration.
type unreachableError struct{ error }

func (e unreachableError) Unwrap() error { return e.error }

func (unreachableError) Is(target error) bool { return target == ErrUnavailable }

// needsCorrection reports whether a probe has failed because of credentials or an address that cannot work, and not
// because the node is down or starting.
func needsCorrection(err error) bool {
	if refusal, ok := errors.AsType[*tcp.Refusal](err); ok {
		return !slices.Contains([]tcp.Verdict{tcp.Waiting, tcp.TooManyConnections, tcp.NoLoginsYet}, refusal.Verdict)
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok {
		return lookup.Err == "unknown port" // package net has no value for this error
	}
	if _, ok := errors.AsType[*os.SyscallError](err); ok {
		return false
	}
	for _, passing := range []error{io.EOF, io.ErrUnexpectedEOF, os.ErrDeadlineExceeded, context.DeadlineExceeded, context.Canceled} {
		if errors.Is(err, passing) {
			return false
		}
	}
	return true
}

// learn passes the transport the addresses that have changed since the last map. So an address that a probe has found
// stays in use until the map changes it.
func (n *network) learn(m wire.ClusterMap) {
	previous := n.addresses
	n.addresses = make(map[actors.NodeID]string, len(m.Members))
	for _, member := range m.Members {
		if member.Address == "" { // another node has it now
			continue
		}
		id := actors.NodeID(member.ID)
		n.addresses[id] = member.Address
		kept := n.config.KeepFirstAddress && id == n.first.Node
		if previous[id] != member.Address && !kept {
			n.transport.Learn(id, member.Address)
		}
		delete(previous, id)
	}
	for id := range previous {
		n.transport.Forget(id)
	}
}

// probe starts finding out which nodes are at the configured addresses and at the map's addresses, unless a probe is
// running. It reports each node of the cluster to the actor.
func (n *network) probe(actor actors.Ref) {
	if n.probing.Swap(true) {
		return
	}
	addresses := slices.Clone(n.config.Addresses)
	for _, address := range n.addresses {
		if !slices.Contains(n.config.Addresses, address) {
			addresses = append(addresses, address)
		}
	}
	n.probes.Go(func() {
		defer n.probing.Store(false)
		for answer := range n.config.credentials().ProbeAll(n.ctx, addresses) {
			if answer.Err != nil || answer.Cluster != n.first.Cluster {
				continue
			}
			if n.transport.Unreachable(answer.Node) { // another address would close a connection that works
				n.transport.Learn(answer.Node, answer.Address)
			}
			n.engine.Send(actor, Contact{answer.Node})
		}
		select {
		case <-n.ctx.Done():
		case <-time.After(probeInterval):
		}
	})
}

// close ends the network. The actor has stopped.
func (n *network) close() {
	n.cancel()
	n.probes.Wait()
	n.engine.Stop()
	n.transport.Close() // its error concerns the listener, and it has none
}
