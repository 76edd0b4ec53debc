package admin_test

import (
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

type firstLeftBehind struct{ threeMembers }

func (f firstLeftBehind) Map() wire.ClusterMap {
	m := f.threeMembers.Map()
	m.Members[0].LeftBehind = true
	return m
}

func TestNodeThatIsLeftBehindServesButIsNotReady(t *testing.T) {
	replicas := []message.Status{replica(0, raft.Follower, 2, 10), replica(1, raft.Follower, 2, 10)}
	all := nodes{1: {ID: 1, Recovered: true, CaughtUp: true, Replicas: replicas}}
	m := admin.StartMonitor(firstLeftBehind{threeMembers{all}}, 1, func() {})
	defer m.Close()
	for m.State().Loading() {
		time.Sleep(time.Millisecond)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := admin.Config{Monitor: m, Log: slog.New(slog.DiscardHandler)}.Serve(l)
	defer server.Close()
	for path, want := range map[string]int{"/servez": 200, "/readyz": 503} {
		if got, body := ask(t, "GET", "http://"+l.Addr().String()+path+"?verbose"); got != want {
			t.Errorf("%s returns %d %s", path, got, body)
		}
	}
}
