package bench

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
)

// The load "mirrors" has budgetMirrors working mirrors, and as many frozen ones.
const budgetMirrors, workingMirrorsPerClient, frozenMirrorsPerClient = 1000, 50, 4

func mirrorPrefix(n int) string { return fmt.Sprintf("mirror:%d:", n) }

// mirrors writes to the prefixes of working mirrors, while wave after wave of clients freezes during a load of all data.
func (r *budgetRun) mirrors(ctx context.Context) error {
	const keysPerPrefix, waveTime = 10, 3 * time.Second
	var c *client.Client
	mirrors := make([]*client.Mirror, budgetMirrors)
	for n := range mirrors {
		var err error
		if n%workingMirrorsPerClient == 0 {
			if c, err = r.cluster.Dial(ctx); err != nil {
				return err
			}
			defer c.Close()
		}
		if mirrors[n], err = c.Mirror(ctx, mirrorPrefix(n)); err != nil {
			return err
		}
		for key := range keysPerPrefix {
			r.scratch = append(r.scratch, fmt.Sprint(mirrorPrefix(n), key))
		}
	}
	writers := crowd{node: everyNode, connections: 10, pipeline: 16, command: func(int) net.Buffers {
		return words("SET", fmt.Sprint(mirrorPrefix(rand.IntN(budgetMirrors)), rand.IntN(keysPerPrefix)), rand.Uint64())
	}}
	err := r.during(ctx, func() (err error) {
		for err == nil && ctx.Err() == nil && time.Since(r.began) < r.Duration {
			err = r.freezeMirrors(ctx, waveTime)
		}
		return err
	}, writers)
	for n := 0; n < len(mirrors) && err == nil; n++ {
		err = r.awaitMirror(ctx, mirrors[n], mirrorPrefix(n)+"0")
	}
	return err
}

// awaitMirror writes a key, and waits until a mirror has its value.
func (r *budgetRun) awaitMirror(ctx context.Context, m *client.Mirror, key string) error {
	const value = "last"
	if err := r.client.Put(ctx, key, []byte(value)); err != nil {
		return err
	}
	for changes, err := range m.Changes(ctx) {
		if err != nil || slices.Contains(changes, client.Change{Key: key, Value: value}) {
			return err
		}
	}
	return nil
}

// freezeMirrors asks the leaders for the first pages of many mirrors, and then reads nothing for a while, as a stopped process does.
func (r *budgetRun) freezeMirrors(ctx context.Context, duration time.Duration) error {
	config := tcp.Config{Peers: map[actors.NodeID]string{}, Codec: wire.Codec{}, TLS: r.TLS, Log: slog.New(slog.DiscardHandler)}
	for i := range budgetNodes {
		config.Peers[actors.NodeID(i+1)] = r.cluster.PeerAddress(i)
	}
	if r.cluster.Secret != nil {
		var err error
		if config.Secret, err = client.NewSecret(string(r.cluster.Secret)); err != nil {
			return err
		}
	}
	var leaders []actors.Ref
	for p := range r.client.Map().Partitions() {
		leaders = append(leaders, actors.Ref{Node: actors.NodeID(max(r.observer.leader(ctx, p), 0) + 1), Name: message.PeerName(wire.Group(p))})
	}
	frozen, thaw := context.WithTimeout(ctx, duration)
	defer thaw()
	config.Deliver = func(_, _ actors.Ref, _ actors.Message) { <-frozen.Done() }
	query := store.Command{Ops: []store.Op{store.FollowOp(0, "", nil)}}.AppendTo(nil)
	for range budgetMirrors / frozenMirrorsPerClient {
		config.Node = wire.ClientID(rand.Uint64())
		transport, err := tcp.New(config)
		if err != nil {
			return err
		}
		defer transport.Close()
		self := actors.Ref{Node: config.Node, Name: wire.RouterName}
		for _, leader := range leaders {
			transport.Send(self, leader, message.Request{Read: true}) // its short answer stops the reading
			for id := range uint64(frozenMirrorsPerClient) {
				transport.Send(self, leader, message.Request{ID: id + 1, Read: true, Body: query, Notify: id + 1})
			}
		}
	}
	<-frozen.Done()
	return nil
}
