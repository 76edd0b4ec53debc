package server_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/server"
)

// A test starts a cluster of three nodes, loses one, and starts it again.
func ExampleStartLocal() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cluster, err := server.StartLocal(ctx, server.LocalConfig{})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Shutdown(ctx)

	c, err := client.New(ctx, client.Config{Addresses: cluster.Addrs()})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.Put(ctx, "greeting", []byte("hello")); err != nil {
		log.Fatal(err)
	}

	if err := cluster.StopNode(1); err != nil {
		log.Fatal(err)
	}
	value, _, err := c.Get(ctx, "greeting")
	fmt.Println(string(value), err)

	fmt.Println(cluster.StartNode(ctx, 1))
	// Output:
	// hello <nil>
	// <nil>
}

// Two nodes form a cluster. In production each runs in its own process, with a fixed port.
func ExampleStart() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	quiet := slog.New(slog.DiscardHandler)

	// Create the cluster once, in the data directory of its first node.
	if err := server.Init(ctx, server.InitConfig{DataDir: filepath.Join(dir, "a"), Partitions: 4}); err != nil {
		log.Fatal(err)
	}
	first, err := server.Start(ctx, server.Config{DataDir: filepath.Join(dir, "a"), Addr: "127.0.0.1:0", Logger: quiet})
	if err != nil {
		log.Fatal(err)
	}
	defer first.Shutdown(ctx)
	if err := first.Ready(ctx); err != nil {
		log.Fatal(err)
	}

	// Every other node joins through a running node.
	second, err := server.Start(ctx, server.Config{
		DataDir: filepath.Join(dir, "b"), Addr: "127.0.0.1:0", Join: []string{first.Addr()}, Logger: quiet,
	})
	if err != nil {
		log.Fatal(err)
	}
	defer second.Shutdown(ctx)
	fmt.Println("nodes", first.ID(), "and", second.ID())
	// Output: nodes 1 and 2
}

// A service runs one node of an existing cluster until the service receives SIGTERM.
func ExampleStart_service() {
	runNode := func(ctx context.Context) error {
		s, err := server.Start(ctx, server.Config{
			DataDir:  "/var/lib/myservice/understudy",
			Addr:     "10.0.0.2:7100",
			Join:     []string{"10.0.0.1:7100", "10.0.0.3:7100"},
			Security: server.Security{SecretFile: "/etc/myservice/secret"},
		})
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { s.Shutdown(context.Background()) })
		return s.Wait()
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if err := runNode(ctx); err != nil {
		log.Print(err)
	}
}
