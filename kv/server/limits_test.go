package server

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

func TestShareDescriptors(t *testing.T) {
	for _, c := range []struct{ members, partitions, limit, redis int }{
		{3, 16, 1 << 20, maxRedisClients},
		{3, 16, 256, 93},
		{1, 16384, 1024, 508},
		{100, 64, 1024, 340},
		{3, 16, 128, 20},
		{3, 16, 64, 10},
		{3, 16, 40, 7},
	} {
		s := setup.Shape{Partitions: c.partitions, Replication: min(3, c.members), Members: make([]ring.Member, c.members)}
		d := descriptorsOf(s, c.limit)
		d.redis = min(d.redis, maxRedisClients)
		// A node has about 20 files open before it accepts any connection.
		if all := d.redis + d.peers.Handshakes + d.peers.Connections; d.redis != c.redis || all > c.limit-20 {
			t.Errorf("%+v: %+v, %d in all", c, d, all)
		}
	}
}

func TestDescriptorLimitTooLow(t *testing.T) {
	for limit, want := range map[int]string{40: "level=ERROR", 64: "level=WARN", 1 << 20: ""} {
		var said strings.Builder
		descriptorsOf(setup.Shape{Partitions: 16, Replication: 3, Members: make([]ring.Member, 3)}, limit).warn(slog.New(slog.NewTextHandler(&said, nil)), maxRedisClients)
		if !strings.Contains(said.String(), want) || (want == "" && said.Len() > 0) {
			t.Errorf("limit %d: %q, want %q", limit, said.String(), want)
		}
	}
}
