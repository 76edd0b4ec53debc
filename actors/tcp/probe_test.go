package tcp

import (
	"context"
	"errors"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
)

func TestProbeAll(t *testing.T) {
	a := start(t, Config{Node: 1})
	_, port, _ := net.SplitHostPort(a.addr())
	second, err := net.Listen("tcp", "127.0.0.2:"+port)
	if err != nil {
		t.Skip("this system has one loopback address:", err)
	}
	b := start(t, Config{Node: 2, Listener: second})
	t.Cleanup(func() { lookupHost = lookupPastSilentServers })
	lookupHost = func(_ context.Context, host string) ([]string, error) {
		if host != "nodes.test" {
			return nil, errors.New("no such host")
		}
		return []string{"127.0.0.1", "127.0.0.2"}, nil
	}
	addresses := []string{"nodes.test:" + port, "typo.test:1"}
	got := map[actors.NodeID]string{}
	for answer := range ProbeAll(t.Context(), addresses, nil) {
		got[answer.Node] = answer.Address
	}
	want := map[actors.NodeID]string{0: "typo.test:1", 1: "nodes.test@" + a.addr(), 2: "nodes.test@" + b.addr()}
	if !maps.Equal(got, want) || hostOf(got[2]) != "nodes.test" {
		t.Fatalf("got %v, want %v", got, want)
	}
	a.Learn(2, got[2])
	a.talk(b, "found")
	for range ProbeAll(t.Context(), addresses, nil) {
		break // panics if the iterator yields again
	}
}

func TestWaiting(t *testing.T) {
	w, err := NewWaiting(Config{Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	addr := w.Addr().String()
	for a := range ProbeAll(t.Context(), []string{addr}, nil) {
		if process, ok := a.Waiting(); !ok || process != w.identity.Directory {
			t.Errorf("answer %+v", a)
		}
	}
	node := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: addr}})
	node.Send(node.ref("a"), actors.Ref{Node: 2, Name: "b"}, "m")
	node.logs("is not part of a cluster yet")

	for _, step := range []struct {
		cluster uint64
		want    error
	}{{8, nil}, {9, ErrReserved}, {8, nil}} {
		if err := Reserve(t.Context(), addr, nil, step.cluster); !errors.Is(err, step.want) {
			t.Errorf("%+v: %v", step, err)
		}
	}
	if err := Reserve(t.Context(), node.addr(), nil, 8); err == nil || !strings.Contains(err.Error(), "has already joined a cluster") {
		t.Errorf("reserving a node: %v", err)
	}
	expired := reservation{8, time.Now()}
	if got := expired.request(hello{Identity: Identity{Cluster: 9}}, expired.until.Add(1)); got != 9 {
		t.Errorf("cluster %d holds an expired reservation", got)
	}
}

func TestProbeVerifiesName(t *testing.T) {
	files := tcptest.NewAuthority(t).Issue(t.TempDir(), tcptest.Leaf{Hosts: []string{"nodes.test"}})
	secured, err := LoadTLS(Files{Cert: files.Cert, Key: files.Key, CA: files.CA}, nil)
	if err != nil {
		t.Fatal(err)
	}
	a := start(t, Config{Node: 1, TLS: secured})
	for name, fits := range map[string]bool{"nodes.test@": true, "other.test@": false, "": false} {
		if _, err := Probe(t.Context(), name+a.addr(), secured); (err == nil) != fits {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestProbeErrorsHidePasswords(t *testing.T) {
	for answer := range (Credentials{}).ProbeAll(t.Context(), []string{"redis://app:hunter2@db:6379", "app:hunter2@db:6379"}) {
		if answer.Err == nil || strings.Contains(answer.Address+answer.Err.Error(), "hunter2") {
			t.Errorf("%s: %v", answer.Address, answer.Err)
		}
	}
	for _, text := range []string{"db@10.0.0.1:7100", "[fd00::1]:7100", "use redis://[user:password@]host", `key "user:ann@example.com"`, "https://example.com/@ann"} {
		if got := HidePasswords(text); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}
