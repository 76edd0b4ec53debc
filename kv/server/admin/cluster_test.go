package admin_test

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// withDeadNode lets requests to node 3 time out, and counts them.
type withDeadNode struct {
	*elastic
	asked atomic.Int64
}

func (c *withDeadNode) Status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	if id == 3 {
		c.asked.Add(1)
		<-ctx.Done()
	}
	return c.elastic.Status(ctx, id)
}

func TestObservationsAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &withDeadNode{elastic: newElastic()}
		self := c.nodes[1]
		self.Hearings = []wire.Hearing{{Node: 2}, {Node: 3, Silent: true}}
		c.nodes[1] = self
		m := admin.StartMonitor(c, 1, func() {})
		defer m.Close()
		time.Sleep(time.Minute)
		if n := c.asked.Load(); n > 0 {
			t.Errorf("node 3 was asked %d times while nobody was watching", n)
		}
		var pages sync.WaitGroup
		for range 100 {
			pages.Go(func() {
				for end := time.Now().Add(10 * time.Second); time.Now().Before(end); time.Sleep(70 * time.Millisecond) {
					began := time.Now()
					o := m.Cluster(t.Context())
					if took, age := time.Since(began), time.Since(o.At); took > 250*time.Millisecond || age > time.Second || len(o.View.Answers) != 2 {
						t.Errorf("after %v, the observation is %v old and has %d answers", took, age, len(o.View.Answers))
						return
					}
				}
			})
		}
		pages.Wait()
		if n := c.asked.Load(); n > 10 {
			t.Errorf("node 3 was asked %d times in 10 seconds", n)
		}
	})
}

func TestPageHasStrictPolicy(t *testing.T) {
	url, _ := serve(t, newElastic())
	for _, path := range []string{"/", "/page.js", "/page.css", "/icon.svg", "/page.json"} {
		r, err := http.Get(url + path)
		if err != nil {
			t.Fatal(err)
		}
		r.Body.Close()
		policy := r.Header.Get("Content-Security-Policy")
		if r.StatusCode != http.StatusOK || !strings.HasPrefix(policy, "default-src 'none';") || strings.Contains(policy, "unsafe") {
			t.Errorf("%s: %s with the policy %q", path, r.Status, policy)
		}
		if status, _ := ask(t, "POST", url+path); status != http.StatusMethodNotAllowed {
			t.Errorf("POST %s: %d", path, status)
		}
	}
}

func TestOnlyTheDirectoryGroupExportsStatus(t *testing.T) {
	for _, owners := range [][]ring.NodeID{{2, 1, 3}, {2}} {
		e := newElastic()
		e.m.DirectoryOwners, e.m.Replicas, e.m.Settings.Replicas = owners, 3, 3
		e.m.Owners[1] = []ring.NodeID{1, 3} // node 3 is down, and node 2 no longer counts as the leader
		self := e.nodes[1]
		self.CaughtUp = true
		e.nodes[1] = self
		url, _ := serve(t, e)
		_, body := ask(t, "GET", url+"/metrics")
		for _, line := range []string{"status_warnings 4", "partitions_unavailable 1"} {
			if has := strings.Contains(body, "\nunderstudy_"+line+"\n"); has != (len(owners) == 3) {
				t.Errorf("directory group on %v: node 1 exports %q: %v", owners, line, has)
			}
		}
	}
}

func TestLoadingReplicaRaisesNoWarning(t *testing.T) {
	for reason, want := range map[string]string{message.Restoring: "0", "it has diverged": "1"} {
		all := sound()
		self := all[1]
		self.Recovered, self.Replicas[1].Stopped = false, reason
		all[1] = self
		url, s := serve(t, all)
		for len(s.Monitor.State().Replicas) == 0 {
			time.Sleep(time.Millisecond)
		}
		if _, body := ask(t, "GET", url+"/metrics"); !strings.Contains(body, `understudy_warning{code="stopped"} `+want) {
			t.Errorf("%s: the warning is not %s", reason, want)
		}
	}
}
