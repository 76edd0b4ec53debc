package resp_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/scope"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A clusterSetup is a cluster that TestDifferentialPipelines compares with Redis.
type clusterSetup struct {
	name              string
	nodes, partitions int
	rules, redelivery bool
}

var clusterSetups = []clusterSetup{
	{name: "single", nodes: 1, partitions: 1},
	{name: "redelivery", nodes: 3, partitions: 1, redelivery: true},
	{name: "hashed", nodes: 1, partitions: 16},
	{name: "rules", nodes: 3, partitions: 16, rules: true, redelivery: true},
}

// TestDifferentialPipelines compares commands that share requests, log entries and rounds. Several applications run at the same
// time. Each has its own keys, so its replies do not depend on the timing of the others.
func TestDifferentialPipelines(t *testing.T) {
	redis := startRedis(t)
	for _, setup := range clusterSetups {
		t.Run(setup.name, func(t *testing.T) {
			nodes := setup.start(t).StandaloneAddrs()
			servers := serverPair{ours: nodes[0], otherNodes: nodes[1:], redis: redis, partitions: setup.partitions}
			rows := readRows(dialEndpoint(t, servers.ours).do("COMMAND", "DOCS"))
			compared := 0
			for seed := *firstSeed; seed <= *firstSeed+sequenceCount()/50; seed++ {
				s := drawApplications(seed, rows)
				same, d := servers.compare(t, s)
				if d != nil {
					s, d = servers.shrink(t, s, d)
					t.Fatalf("-seed %d -sequences 1 differs. Shrunk:\n%v%v", seed, s, d)
				}
				compared += len(same)
			}
			t.Logf("%d replies were the same", compared)
		})
	}
}

// start returns the cluster once its settings are in effect.
func (s clusterSetup) start(t *testing.T) *server.Cluster {
	cluster := startLocal(t, s.nodes, s.partitions)
	admin := must(client.New(t.Context(), client.Config{Addresses: cluster.Addrs()}))(t)
	defer admin.Close()
	if s.redelivery {
		done := make(chan error, 1)
		op := store.SetRedeliveryOp(store.Redelivery{On: true}, scope.AllParts)
		call := &client.Call{Ops: []store.Op{op}, Partition: router.Everywhere, Timeout: patience}
		call.Done = func(*client.Call) { done <- call.Err }
		admin.Submit([]*client.Call{call})
		must(0, <-done)(t)
	}
	if s.rules {
		// The rules cover all keys of the first application, and some keys of the second.
		rules := must(ring.NewRules(ring.Rule{Prefix: "a:"}, ring.Rule{Prefix: "b:list"}, ring.Rule{Prefix: "b:s"}))(t)
		servertest.Await(t, "active rules", func() bool {
			m, err := admin.Admin(t.Context(), directory.Command{Kind: directory.AddRules, Rules: rules})
			return err == nil && m.Placement().Rules.Len() == rules.Len()
		})
	}
	return cluster
}

// observeWaiters blocks a client in each of the step's waiters, one after the other, and then sends the step's calls as a
// pipeline. It returns the replies of both. The step's own command first empties the keys.
func observeWaiters(e *endpoint, step drawnStep) respValue {
	pusher := dialEndpoint(e.t, e.RemoteAddr().String())
	defer pusher.Close()
	replies := []respValue{pusher.do(step.args...)}
	var waiters []*endpoint
	for _, command := range step.waiters {
		waiter := dialEndpoint(e.t, e.RemoteAddr().String())
		defer waiter.Close()
		id := waiter.do("CLIENT", "ID").text
		waiter.Send(command.args...)
		servertest.Await(e.t, fmt.Sprint("a client to block in ", command), func() bool {
			return strings.Contains(pusher.do("CLIENT", "LIST", "ID", id).text, "flags=b")
		})
		waiters = append(waiters, waiter)
	}
	pusher.unsent = slices.Clone(step.calls)
	for _, o := range pusher.drain() {
		replies = append(replies, o.reply)
	}
	for _, waiter := range waiters {
		replies = append(replies, waiter.next())
	}
	return respValue{kind: '*', items: replies}
}
