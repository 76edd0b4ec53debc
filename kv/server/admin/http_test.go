package admin_test

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/metrics"
	"github.com/understudy-kv/understudy/kv/server/resp"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// serve starts the HTTP server of node 1, and returns its URL and the sources of its metrics.
func serve(t *testing.T, all admin.Nodes) (url string, s metrics.Sources) {
	t.Helper()
	caughtUp := make(chan bool, 1)
	m := admin.StartMonitor(all, 1, func() { caughtUp <- true })
	t.Cleanup(m.Close)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s = sourcesOf(t, m)
	server := admin.Config{
		Monitor: m, Metrics: metrics.Handler(metrics.Metrics(s)), Profiles: http.HandlerFunc(pprof.Index), Log: slog.New(slog.DiscardHandler),
	}.Serve(l)
	t.Cleanup(server.Close)
	if status, _ := all.Status(t.Context(), 1); status.Recovered {
		<-caughtUp
	}
	return "http://" + l.Addr().String(), s
}

func sourcesOf(t *testing.T, m *admin.Monitor) metrics.Sources {
	return metrics.Sources{
		Version: "v1", Directory: t.TempDir(), Monitor: m, Syncs: metrics.NewSyncDurations(), Commands: metrics.NewTimedStore(nil),
		Redis: func() resp.Stats { return resp.Stats{Commands: 7} }, Peers: func() tcp.Stats { return tcp.Stats{} },
	}
}

// ask sends an HTTP request and returns the response.
func ask(t *testing.T, method, url string) (status int, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(text)
}

func TestAnswersByHTTP(t *testing.T) {
	ready, _ := serve(t, sound())
	loading, _ := serve(t, nodes{1: {ID: 1}})
	for _, c := range []struct {
		method, url string
		status      int
		says        string
	}{
		{"GET", ready + "/readyz", 200, "ok"},
		{"HEAD", ready + "/readyz", 200, ""},
		{"GET", ready + "/readyz?verbose", 200, "3 replicas"},
		{"POST", ready + "/readyz", 405, ""},
		{"GET", ready + "/servez", 200, "ok"},
		{"GET", loading + "/servez", 503, "not ready"},
		{"GET", ready + "/livez", 200, "ok"},
		{"GET", ready + "/metrics", 200, "understudy_ready 1\n"},
		{"GET", ready + "/debug/pprof/goroutine?debug=1", 200, "goroutine profile"},
		{"GET", ready + "/", 200, "/readyz"},
		{"GET", ready + "/elsewhere", 404, ""},
		{"GET", loading + "/readyz", 503, "not ready"},
		{"GET", loading + "/readyz?verbose", 503, "[-] the node "},
		{"GET", loading + "/livez", 200, "ok"},
		{"GET", loading + "/metrics", 200, "understudy_ready 0\n"},
	} {
		if status, body := ask(t, c.method, c.url); status != c.status || !strings.Contains(body, c.says) {
			t.Errorf("%s %s: %d %s; want %d and %q", c.method, c.url, status, body, c.status, c.says)
		}
	}
}

func TestNodeWithoutServiceFailsOnlyServez(t *testing.T) {
	_, s := serve(t, sound())
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := admin.Config{Monitor: s.Monitor, OutOfService: func() bool { return true }, Log: slog.New(slog.DiscardHandler)}.Serve(l)
	defer server.Close()
	for path, want := range map[string]int{"/servez": 503, "/readyz": 200, "/livez": 200} {
		if status, body := ask(t, "GET", "http://"+l.Addr().String()+path); status != want {
			t.Errorf("%s: %d %s; want %d", path, status, body, want)
		}
	}
}

// Stalled clients of any kind and number neither delay a probe nor use up the node's file descriptors.
func TestStalledClientsDoNotDelayProbes(t *testing.T) {
	for name, sent := range map[string]string{
		"silent":         "",
		"keep-alive":     "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
		"partial header": "GET /livez HTTP/1.1\r\nHo",
		"missing body":   "GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n",
		"long response":  "GET /debug/pprof/goroutine?seconds=600 HTTP/1.1\r\nHost: x\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			url, _ := serve(t, sound())
			var stalled []net.Conn
			for range 5 * admin.MaxConnections {
				c, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				io.WriteString(c, sent) // the server may have closed it already
				stalled = append(stalled, c)
			}
			const patience = 4 * time.Second // less than any timeout of the server
			for _, path := range []string{"/livez", "/readyz", "/metrics"} {
				r, err := (&http.Client{Timeout: patience}).Get(url + path)
				if err != nil || r.Body.Close() != nil || r.StatusCode != http.StatusOK {
					t.Fatalf("%s: %v, %v", path, r, err)
				}
			}
			stalled[0].SetReadDeadline(time.Now().Add(patience))
			if _, err := io.Copy(io.Discard, stalled[0]); os.IsTimeout(err) {
				t.Error("the oldest connection is still open")
			}
		})
	}
}

func TestMetricsFollowPrometheusConventions(t *testing.T) {
	_, s := serve(t, sound())
	s.Expiry = time.Now
	problems, err := testutil.GatherAndLint(metrics.Metrics(s))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		if strings.HasPrefix(p.Metric, "understudy_") {
			t.Errorf("%s: %s", p.Metric, p.Text)
		}
	}
	for _, name := range []string{"keys", "data_bytes", "calls_total"} {
		if n, err := testutil.GatherAndCount(metrics.Metrics(s), "understudy_partition_"+name); n != 2 || err != nil {
			t.Errorf("%d partitions that node 1 leads report their %s, %v", n, name, err)
		}
	}
}

// A storeOf is a store that finishes every call immediately.
type storeOf struct{ resp.Store }

func (storeOf) Submit(calls []*router.Call) {
	for _, c := range calls {
		c.Done(c)
	}
}

func TestCommandsAreMeasured(t *testing.T) {
	_, s := serve(t, sound())
	s.Commands = metrics.NewTimedStore(storeOf{})
	answered := 0
	call := &router.Call{Ops: []store.Op{{Kind: store.Put}}, Done: func(*router.Call) { answered++ }}
	for range 3 {
		s.Commands.Submit([]*router.Call{call})
	}
	families, err := metrics.Metrics(s).Gather()
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]uint64{}
	for _, family := range families {
		if family.GetName() == "understudy_command_duration_seconds" {
			for _, m := range family.GetMetric() {
				counts[m.GetLabel()[0].GetValue()] = m.GetHistogram().GetSampleCount()
			}
		}
	}
	if answered != 3 || counts["write"] != 3 || counts["read"] != 0 {
		t.Errorf("%d of 3 calls answered, measured %v", answered, counts)
	}
}

func TestMetricsOfTheCluster(t *testing.T) {
	e := newElastic()
	e.m.Replicas, e.m.Settings = 2, ring.Settings{Replicas: 3, Grace: time.Minute} // the configured factor counts
	self := e.nodes[1]
	self.CaughtUp = true
	e.nodes[1] = self
	e.m.Members[2].Down, e.m.Members[2].Downtime = true, time.Minute
	e.m.Owners[2], e.m.Moves = []ring.NodeID{2}, []ring.Move{{Partition: 2, To: []ring.NodeID{2, 1}}}
	e.nodes[1].Replicas[2].Raft = raft.Status{} // the replica has not been added to its group yet
	url, _ := serve(t, e)
	_, body := ask(t, "GET", url+"/metrics")
	for _, want := range []string{
		`members{state="active"} 2`, `members{state="dead"} 1`, "moves 1", "map_epoch 2", "partitions_under_replicated 3",
		`warning{code="node_dead"} 1`, `warning{code="node_down"} 0`, `warning{code="under_replicated"} 1`,
		`warning{code="no_leader"} 0`, `warning{code="directory_no_leader"} 0`,
	} {
		if !strings.Contains(body, "\nunderstudy_"+want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
}
