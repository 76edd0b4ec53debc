package main

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
)

// The follower hears its leader, and is too few entries behind for any single answer to show that it lags.
func TestSubcommandsReportALaggingReplica(t *testing.T) {
	const fault = "node 3 is lagging"
	c := newLinkedCluster(3)
	c.answers[2].Hearings[1].Silent = false
	c.m.Epoch, c.m.DirectoryOwners = 2, c.m.Owners[0]
	for id, s := range c.answers {
		s.Directory = message.Status{Group: wire.DirectoryGroup, Raft: s.Replicas[0].Raft}
		c.answers[id] = s
	}
	for _, id := range c.m.Owners[0][:2] {
		r := &c.answers[id].Replicas[0].Raft
		r.Last, r.Durable, r.Commit, r.Delivered = 10, 10, 10, 10
	}
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		if err := (statusReport{check: true}).run(t.Context(), &out, c); err == nil || !strings.Contains(out.String(), fault) {
			t.Errorf("status --check: %v\n%s", err, out.String())
		}
		v := observe(t.Context(), c)
		b := v.untilSettled(3)
		if !strings.Contains(b.activity, fault) {
			t.Errorf("node wait is waiting for %q", b.activity)
		}
		if warnings := newMembership(v, b).Warnings; !strings.Contains(strings.Join(warnings, "\n"), fault) {
			t.Errorf("node list has the warnings %q", warnings)
		}
	})
}

// Node 2 is behind a firewall that starts to refuse new connections. Heartbeats continue on the established ones.
func TestStatusCheckFindsBlockedConnections(t *testing.T) {
	t.Parallel()
	firewall, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer firewall.Close()
	listen := []string{unusedAddress(t), unusedAddress(t)}
	go forwardConnections(firewall, listen[1])
	members := []server.Member{
		{ID: 1, Addr: listen[0], RedisAddr: unusedAddress(t)},
		{ID: 2, Addr: firewall.Addr().String(), RedisAddr: unusedAddress(t)},
	}
	for i, m := range members {
		node, err := server.Start(t.Context(), server.Config{
			DataDir: t.TempDir(), ID: m.ID, Members: members, Partitions: 1, ReplicationFactor: 2,
			ListenAddr: listen[i], Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer node.Shutdown(t.Context())
	}
	await := func(want int, text string) {
		t.Helper()
		eventuallyNil(t, func() error {
			code, out, errs := understudy(t, "status", "--check", "--links", "--addr", listen[0])
			if code != want || !strings.Contains(out, text) {
				return fmt.Errorf("exit code %d: %s%s", code, out, errs)
			}
			return nil
		})
	}
	await(exitOK, "1<->2")
	firewall.Close()
	await(exitFailure, "node 1 cannot open new connections to node 2")
}

// forwardConnections connects the clients of a listener to an address. Their connections outlast the listener.
func forwardConnections(l net.Listener, address string) {
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	for {
		in, err := l.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", address)
		if err != nil {
			in.Close()
			continue
		}
		go pass(out, in)
		go pass(in, out)
	}
}
