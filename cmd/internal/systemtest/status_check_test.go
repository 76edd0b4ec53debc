package systemtest

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server"
)

// Node 2 is behind a firewall that starts to refuse new connections. Heartbeats continue on the established ones.
func TestStatusCheckFindsBlockedConnections(t *testing.T) {
	skipIfShort(t)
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
	await(cli.ExitOK, "1<->2")
	firewall.Close()
	await(cli.ExitFailure, "node 1 cannot open new connections to node 2")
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

// The node advertises an address at which nothing answers, and then loses a file.
func TestMappedPortAndDeletedFile(t *testing.T) {
	skipIfShort(t)
	listen, advertised, dir := unusedAddress(t), unusedAddress(t), filepath.Join(t.TempDir(), "data")
	if code, _, errs := understudy(t, "init", "--data-dir", dir, "--replication-factor", "1"); code != cli.ExitOK {
		t.Fatal(errs)
	}
	node, err := server.Start(t.Context(), server.Config{
		DataDir: dir, Addr: advertised, ListenAddr: listen, RedisAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Shutdown(t.Context())
	silent, err := net.Listen("tcp", advertised)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	check := func(want int, text string) {
		t.Helper()
		eventuallyNil(t, func() error {
			if code, out, errs := understudy(t, "status", "--check", "--addr", listen); code != want || !strings.Contains(out, text) {
				return fmt.Errorf("exit code %d: %s%s", code, out, errs)
			}
			return nil
		})
	}
	check(cli.ExitOK, advertised)
	if err := os.Remove(filepath.Join(dir, "identity")); err != nil {
		t.Fatal(err)
	}
	check(cli.ExitFailure, "identity was deleted from its data directory")
}
