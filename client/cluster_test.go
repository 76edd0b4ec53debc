package client_test

import (
	"context"

	"github.com/understudy-kv/understudy/kv/server"
)

// A cluster consists of real nodes in this process, which communicate over loopback and keep their data on disk.
type cluster struct {
	*server.Cluster
	addresses []string
}

// startCluster starts a cluster with the given number of nodes and four partitions.
func startCluster(nodes int) *cluster {
	c := must(server.StartLocal(context.Background(), server.LocalConfig{Nodes: nodes, Partitions: 4}))
	return &cluster{c, c.Addrs()}
}

func (c *cluster) stop() { must(0, c.Shutdown(context.Background())) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
