package blackbox

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/delivery"
)

func TestSubscriberJudgesErrors(t *testing.T) {
	const (
		loading           = "-LOADING Understudy is loading the dataset of this node"
		loadingInPipeline = "-ERR Understudy is loading the dataset of this node; nothing happened, so it may be tried again"
	)
	ping := (*subscriber).ping
	subscribe := func(s *subscriber) command { return s.subscribe(delivery.Topic{Kind: delivery.Channel, Name: "news"}) }
	for _, test := range []struct {
		name    string
		replies cannedCluster
		request func(*subscriber) command
		check   string
	}{
		{name: "PING succeeds", replies: cannedCluster{"PING": "$5\ntoken"}, request: ping},
		{name: "PING while loading", replies: cannedCluster{"PING": loading}, request: ping},
		{name: "pipelined PING while loading", replies: cannedCluster{"PING": loadingInPipeline}, request: ping},
		{name: "PING with another error", replies: cannedCluster{"PING": "-CLUSTERDOWN no leader"}, request: ping, check: RepliesWellFormed},
		{name: "SUBSCRIBE succeeds", replies: cannedCluster{"subscribe": "*3\n+subscribe\n+news\n:1"}, request: subscribe},
		{name: "SUBSCRIBE while loading", replies: cannedCluster{"subscribe": loading}, request: subscribe, check: RepliesWellFormed},
	} {
		t.Run(test.name, func(t *testing.T) {
			failed := againstCanned(t, test.replies, Conditions{}, func(c *client) {
				s := &subscriber{client: c, pubsub: &pubsub{}}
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
