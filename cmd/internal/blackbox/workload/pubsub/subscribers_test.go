package pubsub

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/pubsub/delivery"
)

func TestSubscriberJudgesErrors(t *testing.T) {
	const (
		loading           = "-LOADING Understudy is loading the dataset of this node"
		loadingInPipeline = "-ERR Understudy is loading the dataset of this node; nothing happened, so it may be tried again"
	)
	ping := (*subscriber).ping
	subscribe := func(s *subscriber) driver.Command {
		return s.subscribe(delivery.Topic{Kind: delivery.Channel, Name: "news"})
	}
	for _, test := range []struct {
		name    string
		replies drivertest.CannedCluster
		request func(*subscriber) driver.Command
		check   string
	}{
		{name: "PING succeeds", replies: drivertest.CannedCluster{"PING": "$5\ntoken"}, request: ping},
		{name: "PING while loading", replies: drivertest.CannedCluster{"PING": loading}, request: ping},
		{name: "pipelined PING while loading", replies: drivertest.CannedCluster{"PING": loadingInPipeline}, request: ping},
		{name: "PING with another error", replies: drivertest.CannedCluster{"PING": "-CLUSTERDOWN no leader"}, request: ping, check: driver.RepliesWellFormed},
		{name: "SUBSCRIBE succeeds", replies: drivertest.CannedCluster{"subscribe": "*3\n+subscribe\n+news\n:1"}, request: subscribe},
		{name: "SUBSCRIBE while loading", replies: drivertest.CannedCluster{"subscribe": loading}, request: subscribe, check: driver.RepliesWellFormed},
	} {
		t.Run(test.name, func(t *testing.T) {
			failed := drivertest.AgainstCanned(t, test.replies, driver.Conditions{}, func(c *driver.Client) {
				s := &subscriber{Client: c, pubsub: &pubsub{}}
				if !s.open() || !s.request(test.request(s)) {
					t.Error("the request got no reply")
				}
			})
			if failed != test.check {
				t.Errorf("got the violation %q, want %q", failed, test.check)
			}
		})
	}
}
