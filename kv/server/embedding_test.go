package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var quiet = slog.New(slog.DiscardHandler)

// soon returns a context whose timeout is generous even on a busy machine.
func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// openFiles maps the file descriptors of this process to their targets. It is empty on systems without /proc.
func openFiles() map[int]string {
	files := map[int]string{}
	entries, _ := os.ReadDir("/proc/self/fd")
	for _, e := range entries {
		// The descriptors of the Go runtime's poller stay open.
		if target, err := os.Readlink("/proc/self/fd/" + e.Name()); err == nil && !strings.HasPrefix(target, "anon_inode:[event") {
			files[must(strconv.Atoi(e.Name()))] = target
		}
	}
	return files
}

// checkLeaks fails the test if it ends with more goroutines or files, or leaves a temporary cluster directory. The
// garbage collector is off, so that no finalizer closes a forgotten file.
func checkLeaks(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	goroutines, files, percent := runtime.NumGoroutine(), openFiles(), debug.SetGCPercent(-1)
	t.Cleanup(func() {
		defer debug.SetGCPercent(percent)
		if now := openFiles(); len(now) > len(files) {
			t.Errorf("the open files were %v, and are %v", files, now)
		}
		if left, _ := filepath.Glob(filepath.Join(temporary, "understudy-*")); len(left) > 0 {
			t.Errorf("%v is left", left)
		}
		// A goroutine that has signalled its end may need a moment to exit.
		for end := time.Now().Add(2 * time.Second); runtime.NumGoroutine() > goroutines; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				stacks := make([]byte, 1<<20)
				t.Fatalf("%d goroutines became %d:\n%s", goroutines, runtime.NumGoroutine(), stacks[:runtime.Stack(stacks, true)])
			}
		}
	})
}

func local(t *testing.T, config LocalConfig) *Cluster {
	c := must(StartLocal(soon(t), config))
	t.Cleanup(func() { _ = c.Shutdown(t.Context()) }) // the context is already canceled, so this stops the nodes at once
	return c
}

// single starts a cluster of one node.
func single(t *testing.T) *Server {
	dir := t.TempDir()
	must(0, Init(soon(t), InitConfig{DataDir: dir, Partitions: 1}))
	s := must(Start(soon(t), Config{DataDir: dir, Addr: "127.0.0.1:0", Logger: quiet}))
	t.Cleanup(func() { _ = s.Shutdown(t.Context()) })
	must(0, s.Ready(soon(t)))
	return s
}

// block returns a client that waits in BLPOP.
func block(t *testing.T, s *Server) *servertest.Conn {
	before := s.redis.Stats().Commands
	c := servertest.Dial(t, s.RedisAddr())
	c.Send("BLPOP", "empty", "0")
	for ctx := soon(t); s.redis.Stats().Commands == before && ctx.Err() == nil; {
		time.Sleep(time.Millisecond)
	}
	return c
}

func TestClustersSideBySide(t *testing.T) {
	checkLeaks(t)
	starting, cancel := context.WithCancel(soon(t))
	one := must(StartLocal(starting, LocalConfig{Tuning: Tuning{RedisTimeout: time.Minute}}))
	cancel()
	for _, s := range one.running() {
		for _, r := range must(s.status(soon(t))).Replicas {
			if r.Raft.Leader == raft.None || (r.Raft.Role == raft.Leader && r.Summary.Level != store.Level) {
				t.Errorf("node %d is not ready for every command: %+v", s.ID(), r)
			}
		}
	}
	other := local(t, LocalConfig{Nodes: 1, Partitions: 2, HTTPAddr: "127.0.0.1:0"})
	for i, address := range one.RedisAddrs() {
		servertest.Dial(t, address).Expect("LPUSH list x", fmt.Sprintf(":%d\r\n", i+1))
	}
	if err := errors.Join(one.Shutdown(soon(t)), one.Shutdown(soon(t)), one.Wait()); err != nil {
		t.Error(err)
	}
	if err := one.Ready(soon(t)); err != ErrStopped || one.StartNode(soon(t), 1) != ErrStopped {
		t.Errorf("after Shutdown: %v", err)
	}
	servertest.Dial(t, other.RedisAddrs()[0]).Expect("LLEN list", ":0\r\n")
	web := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for path, want := range map[string]int{"/readyz": 200, "/metrics": 404, "/debug/pprof/": 404} {
		r := must(web.Get("http://" + other.Node(1).HTTPAddr() + path))
		r.Body.Close()
		if r.StatusCode != want {
			t.Errorf("%s: %s", path, r.Status)
		}
	}
}

func TestStopAndStartNodes(t *testing.T) {
	servertest.SkipIfShort(t, "restarts nodes and a whole cluster")
	checkLeaks(t)
	config := LocalConfig{Partitions: 2, DataDir: t.TempDir(), Tuning: Tuning{ElectionTimeout: 300 * time.Millisecond, RedisTimeout: time.Minute}}
	c := local(t, config)
	if c.StartNode(soon(t), 1) == nil || c.StartNode(soon(t), 4) == nil || c.StopNode(0) == nil || c.Node(4) != nil {
		t.Error("a running or unknown node is accepted")
	}
	must(0, errors.Join(c.StopNode(1), c.StopNode(1), c.Ready(soon(t))))
	servertest.Dial(t, c.RedisAddrs()[1]).Expect("INCR n", ":1\r\n")
	must(0, errors.Join(c.StopNode(2), c.StopNode(3)))
	brief, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := c.Ready(brief); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "has no leader") {
		t.Errorf("without nodes: %v", err)
	}
	must(0, errors.Join(c.StartNode(soon(t), 1), c.StartNode(soon(t), 2), c.Ready(soon(t))))
	servertest.Dial(t, c.RedisAddrs()[0]).Expect("INCR n", ":2\r\n")
	must(0, c.Shutdown(soon(t)))
	servertest.Dial(t, local(t, config).RedisAddrs()[2]).Expect("INCR n", ":3\r\n") // on other ports
}

func TestLeaderWithoutMajorityIsNotReady(t *testing.T) {
	c := local(t, LocalConfig{Nodes: 2, Partitions: 1})
	leader := int(must(c.Node(1).status(soon(t))).Replicas[0].Raft.Leader)
	must(0, c.StopNode(3-leader))
	if problem := c.problem(soon(t)); problem == "" {
		t.Error("one of two nodes is enough")
	}
}

func TestShutdownWithBlockedClients(t *testing.T) {
	for _, graceful := range []bool{true, false} {
		t.Run(fmt.Sprint("graceful=", graceful), func(t *testing.T) {
			checkLeaks(t)
			s := single(t)
			ended := make(chan bool)
			blocked, idle, unfinished := block(t, s), servertest.Dial(t, s.RedisAddr()), servertest.Dial(t, s.RedisAddr())
			for _, c := range []*servertest.Conn{blocked, idle, unfinished} {
				go func() { // closes like a real client, or the server would wait for a second
					c.AwaitClose()
					c.Close()
					ended <- true
				}()
			}
			must(unfinished.Write([]byte("*2\r\n$3\r\nGET\r\n")))
			ctx, cancel := context.WithCancel(soon(t))
			defer cancel()
			if !graceful {
				cancel()
			}
			if err := s.Shutdown(ctx); err != nil || s.Ready(soon(t)) != ErrStopped {
				t.Error(err)
			}
			for range 3 {
				<-ended
			}
		})
	}
}

func TestShutdownDuringLargeCommand(t *testing.T) {
	servertest.SkipIfShort(t, "sends a very large command")
	checkLeaks(t)
	var cluster atomic.Pointer[Cluster]
	c := local(t, LocalConfig{Nodes: 1, Partitions: 1, Tuning: Tuning{RedisTimeout: time.Minute}, Process: &setup.Process{OnLongJob: func() {
		cluster.Load().Node(1).stop()
		time.Sleep(5 * time.Millisecond) // the engine must stop while the job is still running
	}}})
	cluster.Store(c)
	must(0, c.Ready(soon(t)))
	words := []string{"ZADD", "z"}
	for i := range 200_000 {
		words = append(words, strconv.Itoa(i*7919%100_003), strconv.Itoa(i))
	}
	redis := servertest.Dial(t, c.RedisAddrs()[0])
	redis.Send(words...)
	if reply, err := redis.TryReceive(); err == nil {
		t.Errorf("the command was not interrupted: %q", reply.Text)
	}
	must(0, c.Shutdown(soon(t)))
}

type panicker struct{}

func (panicker) Receive(actors.Context, actors.Ref, actors.Message) { panic("a broken invariant") }

func TestFailureStopsOneServer(t *testing.T) {
	checkLeaks(t)
	bystander := servertest.Dial(t, single(t).RedisAddr())
	for i, c := range []struct {
		name string
		fail func(*testing.T, *Server)
		want error
	}{
		{"panic", func(_ *testing.T, s *Server) { s.engine.Spawn("panicker", panicker{}) }, ErrPanic},
		{"fsync", failSync, syscall.EINVAL},
		{"removed", func(_ *testing.T, s *Server) {
			m := s.discovery.newest()
			m.Epoch, m.NextID, m.Members = m.Epoch+100, 3, []ring.Member{{ID: 2}}
			s.discovery.learnFrom(m)
		}, ErrRemoved},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := single(t)
			blocked := block(t, s)
			c.fail(t, s)
			err := s.Wait()
			if !errors.Is(err, c.want) || s.Ready(soon(t)) != err || s.Shutdown(soon(t)) != err || strings.Contains(err.Error(), " --") {
				t.Errorf("the node ended with %v", err)
			}
			blocked.AwaitClose()
		})
		bystander.Expect(fmt.Sprint("SADD s ", i), ":1\r\n")
	}
}

func TestFailureStopsLocalCluster(t *testing.T) {
	checkLeaks(t)
	c := local(t, LocalConfig{Nodes: 2, Partitions: 1})
	c.Node(2).engine.Spawn("panicker", panicker{})
	if err := c.Wait(); !errors.Is(err, ErrPanic) || !strings.Contains(err.Error(), "node 2: ") || !strings.Contains(err.Error(), "a broken invariant") {
		t.Error(err)
	}
}

func TestFailedStart(t *testing.T) {
	checkLeaks(t)
	running := single(t)
	taken := must(net.Listen("tcp", "127.0.0.1:0"))
	defer taken.Close()
	initialized := t.TempDir()
	must(0, Init(soon(t), InitConfig{DataDir: initialized, Partitions: 1}))
	if err := Init(soon(t), InitConfig{DataDir: initialized}); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second Init: %v", err)
	}
	for want, c := range map[string]Config{
		"address already in use": {DataDir: initialized, RedisAddr: taken.Addr().String()},
		"already":                {DataDir: running.config.dir},
		"Config.ClusterName":     {DataDir: t.TempDir(), Join: []string{running.Addr()}, ClusterName: "other"},
	} {
		c.Addr, c.Logger = "127.0.0.1:0", quiet
		if s, err := Start(soon(t), c); s != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	data := t.TempDir()
	must(0, os.WriteFile(filepath.Join(data, "node-3"), nil, 0o600))
	if c, err := StartLocal(soon(t), LocalConfig{DataDir: data}); c != nil || err == nil || !strings.HasPrefix(err.Error(), "node 3: ") {
		t.Errorf("the last node cannot start: %v", err)
	}
}

func TestCancelledStart(t *testing.T) {
	checkLeaks(t)
	var reserved reservedPorts
	defer reserved.release()
	nobody := "127.0.0.1:0"
	must(0, reserved.choose(&nobody))
	for _, after := range []time.Duration{0, 1, 3, 10, 30, 80} {
		ctx, cancel := context.WithTimeout(t.Context(), after*time.Millisecond)
		var both sync.WaitGroup
		both.Go(func() {
			if _, err := StartLocal(ctx, LocalConfig{}); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("StartLocal, after %d ms: %v", after, err)
			}
		})
		_, err := Start(ctx, Config{DataDir: t.TempDir(), Addr: "127.0.0.1:0", Join: []string{nobody}, Logger: quiet})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Start, after %d ms: %v", after, err)
		}
		both.Wait()
		cancel()
	}
}

func TestNoGlobalSettings(t *testing.T) {
	var stray strings.Builder
	defer slog.SetDefault(slog.Default())
	mine := slog.New(slog.NewTextHandler(&stray, &slog.HandlerOptions{Level: slog.LevelDebug}))
	slog.SetDefault(mine)
	percent, limit := debug.SetGCPercent(77), debug.SetMemoryLimit(-1)
	c := local(t, LocalConfig{Nodes: 2, Partitions: 1, HTTPAddr: "127.0.0.1:0"})
	must(0, c.Shutdown(soon(t)))
	if debug.SetGCPercent(percent) != 77 || debug.SetMemoryLimit(-1) != limit {
		t.Error("the collector was tuned")
	}
	if slog.Default() != mine || stray.Len() > 0 {
		t.Errorf("the default logger was replaced or used: %s", &stray)
	}
	for _, path := range []string{"/debug/pprof/", "/debug/vars", "/metrics", "/readyz"} {
		if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest("GET", path, nil)); pattern != "" {
			t.Errorf("the default HTTP mux serves %s", path)
		}
	}
}

// Redis clients show an error only if it is a complete RESP reply.
func TestRedisClientAtThePeerPortGetsAnError(t *testing.T) {
	servertest.Dial(t, single(t).Addr()).Expect("PING from a Redis client", strayRedis)
}
