package metrics_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/server/metrics"
	"github.com/understudy-kv/understudy/kv/store"
)

func TestGoClientsAreCounted(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cluster, err := server.StartLocal(t.Context(), server.LocalConfig{Nodes: 1, Partitions: 2, HTTPAddr: "127.0.0.1:0", Metrics: metrics.New})
	check(err)
	defer cluster.Shutdown(context.Background())
	c, err := router.New(t.Context(), router.Config{Addresses: []string{cluster.Node(1).Addr()}})
	check(err)
	defer c.Close()

	a, b := []byte("a"), []byte("b") // in different partitions
	get, put := store.Op{Kind: store.Get, Key: a}, store.Op{Kind: store.Put, Key: a}
	for _, call := range []*router.Call{
		{Ops: []store.Op{put}},
		{Ops: []store.Op{get}},
		{Ops: []store.Op{get, get}},
		{Ops: []store.Op{get}, Session: router.NewSession(router.SessionConfig{})},
		{Ops: []store.Op{{Kind: store.Begin, Key: a}, put, {Kind: store.Put, Key: b}}},
	} {
		_, err := c.Run(t.Context(), call)
		check(err)
	}

	status, err := c.Status(t.Context(), 1)
	check(err)
	if p := status.Process; p.GoReads.Count != 4 || p.GoWrites.Count != 3 || p.GoWrites.Time <= 0 {
		t.Errorf("the status has the reads %+v and the writes %+v", p.GoReads, p.GoWrites)
	}
	response, err := http.Get("http://" + cluster.Node(1).HTTPAddr() + "/metrics")
	check(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	check(err)
	for _, want := range []string{
		`go_client_commands_total{kind="write"} 1`,
		`go_client_commands_total{kind="read"} 3`,
		`go_client_commands_total{kind="replica_read"} 1`,
		`go_client_commands_total{kind="cross_partition_write"} 2`,
		`go_client_command_duration_seconds_bucket{kind="read",le="2.5"} 3`,
		`go_client_errors_total{reason="invalid"} 0`,
		`commands_total 0`,
	} {
		if !strings.Contains(string(text), "\nunderstudy_"+want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
}
