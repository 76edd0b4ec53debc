package systemtest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

const oldSecret, newSecret = "0ld-5ecret-0123456789", "n3w-5ecret-0123456789"

// redisGet reads a key on a new connection. An empty password sends no AUTH.
func redisGet(ctx context.Context, address, password string) error {
	var auth []byte
	if password != "" {
		auth = []byte(password)
	}
	c, err := processes.DialAs(ctx, address, nil, auth)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Do(processes.AppendCommand(nil, []byte("GET"), []byte("k")), 1)
}

func TestSecretProtectsEveryPort(t *testing.T) {
	t.Parallel()
	right, wrong, health := clitest.SecretFile(t, oldSecret), clitest.SecretFile(t, newSecret), unusedAddress(t)
	first, second := newMachine(t), newMachine(t)
	first.security, second.security = []string{"--secret-file", right}, []string{"--secret-file", right}
	first.serve("--http", health, "--join", second.address).says("waiting for a cluster")
	second.serve("--join", first.address, "--password-file", clitest.SecretFile(t, "for Redis")).says("waiting for a cluster")
	seeds := []string{"--join", first.address + "," + second.address, "--expect", "2"}
	if code, errs := first.init(append(seeds, "--secret-file", wrong)...); code != cli.ExitFailure || !strings.Contains(errs, "different secrets") {
		t.Errorf("init with a wrong secret: exit code %d, %s", code, errs)
	}
	if code, errs := first.init(seeds...); code != cli.ExitOK {
		t.Fatal(errs)
	}
	first.settles(1, 2)
	first.ask("", "put", "k", "v")

	for want, flags := range map[string][]string{"requires the cluster's secret": nil, "different secrets": {"--secret-file", wrong}} {
		for _, line := range []string{
			"get k", "put k v", "del k", "incr n", "cas k v w", "status", "ready --wait 1h", "node list --wait", "node drain 2",
			"node remove 2", "node keep 2", "settings --grace 1h", "upgrade",
		} {
			code, out, errs := understudy(t, slices.Concat(strings.Fields(line), flags, []string{"--addr", first.address})...)
			if code != cli.ExitFailure || out != "" || !strings.Contains(errs, want) {
				t.Errorf("%s %q: exit code %d, %s%s", line, flags, code, out, errs)
			}
		}
		newMachine(t).serve(append(flags, "--join", first.address)...).fails(want)
	}
	for _, c := range []struct{ address, password, want string }{
		{first.redis, "", "NOAUTH"}, {first.redis, newSecret, "WRONGPASS"}, {first.redis, oldSecret, "<nil>"},
		{second.redis, oldSecret, "WRONGPASS"}, {second.redis, "for Redis", "<nil>"},
	} {
		if err := redisGet(t.Context(), c.address, c.password); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	for url, want := range map[string]int{
		health + "/livez": 200, health + "/metrics": 200, health + "/debug/pprof/": 401, health + "/debug/pprof/cmdline": 401,
		"u:" + newSecret + "@" + health + "/debug/pprof/heap": 401, "u:" + oldSecret + "@" + health + "/debug/pprof/heap": 200,
	} {
		if r, err := http.Get("http://" + url); err != nil || r.Body.Close() != nil || r.StatusCode != want {
			t.Errorf("%s: %v, %v; want %d", url, r, err, want)
		}
	}

	second.stop() // only discovery can tell the first node about the new address
	second.changePorts()
	second.serve().says("node 2 of 2")
	second.ask("v", "get", "k")
	_, status, _ := understudy(t, "status", "--addr", first.address, "--secret-file", right)
	if text := status + first.output() + second.output(); strings.Contains(text, "5ecret") || strings.Contains(text, " open") {
		t.Errorf("the output shows a secret or an open port:\n%s", text)
	}
}

func TestDevWithSecretAndTLS(t *testing.T) {
	t.Parallel()
	m, port := newMachine(t), devPort(t)
	certificates := certified(t, tcptest.NewAuthority(t)).Arguments()
	m.address, m.security = processes.Loopback(port+peerPortOffset), append([]string{"--secret-file", clitest.SecretFile(t, oldSecret)}, certificates...)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() {
		cli.Run(ctx, root.New(), append([]string{"dev", "--data", m.dir, "--port", fmt.Sprint(port), "--partitions", "1", "--http", "off"}, m.security...), io.Discard, io.Discard)
	})
	m.ask("ready", "ready", "--wait", "1m")
	m.ask("1", "incr", "n")
	if code, _, errs := understudy(t, append([]string{"get", "n", "--addr", m.address}, certificates...)...); code != cli.ExitFailure || !strings.Contains(errs, "requires the cluster's secret") {
		t.Errorf("a certificate without the secret: exit code %d, %s", code, errs)
	}
}

func TestPasswordAloneReportsOpenPort(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	if code, errs := m.init("--replication-factor", "1"); code != cli.ExitOK {
		t.Fatal(errs)
	}
	m.serve("--password-file", clitest.SecretFile(t, "secret ")).says("the peer port is open").says("ends with a space")
	m.ask("", "put", "k", "v")
	m.ask("node 1: the peer port is open", "status")
	_, out, _ := understudy(t, "status", "--json", "--addr", m.address)
	var s struct {
		Warnings []string
		Nodes    []struct{ OpenPorts []string }
	}
	if err := json.Unmarshal([]byte(out), &s); err != nil || !slices.Equal(s.Nodes[0].OpenPorts, []string{"peer"}) || strings.Contains(fmt.Sprint(s.Warnings), "open") {
		t.Errorf("%v: %s", err, out)
	}
	if err := redisGet(t.Context(), m.redis, "secret "); err != nil {
		t.Errorf("the password no longer includes its space: %v", err)
	}
	if code, _, errs := understudy(t, "get", "k", "--addr", m.address, "--secret-file", clitest.SecretFile(t, oldSecret)); code != cli.ExitFailure || !strings.Contains(errs, "the node has none") {
		t.Errorf("a client with a secret trusted a node without one: exit code %d, %s", code, errs)
	}
}

func TestCertificateMustNameImplicitAddress(t *testing.T) {
	t.Parallel()
	p := tcptest.NewAuthority(t).Issue(t.TempDir(), tcptest.Leaf{Hosts: []string{"other.test"}})
	flags := cli.TLSFlags{Cert: p.Cert, Key: p.Key, CA: p.CA}.Arguments()
	restarted := newMachine(t).createCluster()
	restarted.await("the address in the map", func() bool { return restarted.storedMap().Members[0].Address != "" })
	restarted.stop()
	restarted.start(flags...).fails("is not valid for this node's advertised host 127.0.0.1")
	joining := newMachine(t)
	joining.start(append(flags, "--listen", joining.address, "--listen-redis", joining.redis)...).fails("is not valid for this node's advertised host 127.0.0.1")
}

// secretLoad runs a Go client and a Redis client until stop is called. Any failed operation fails the
// test. Like a Redis library, the Redis client tries the next node when a connection is refused or closed.
func secretLoad(t *testing.T, cluster *localCluster, config client.Config, password func() string) (progress, stop func()) {
	c, err := client.New(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	working, cancel := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	var done [5]atomic.Int64
	for i := range done {
		workers.Go(func() {
			key := fmt.Sprintf("%p/%d", c, i)
			for ; working.Err() == nil && !t.Failed(); time.Sleep(5 * time.Millisecond) {
				n := done[i].Load() + 1
				if i > 0 {
					if sum, err := c.Increment(t.Context(), key, 1); err != nil || sum != n {
						t.Errorf("increment %d returned %d, %v", n, sum, err)
					}
				} else {
					var err error
					for try := range int64(len(cluster.Redis)) {
						err = redisGet(t.Context(), cluster.Redis[(n+try)%3], password())
						if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.ECONNREFUSED) && !errors.Is(err, syscall.EPIPE) {
							break
						}
					}
					if err != nil {
						t.Errorf("Redis client: %v", err)
					}
				}
				done[i].Store(n)
			}
		})
	}
	progress = func() {
		for i := range done {
			for goal := done[i].Load() + 5; done[i].Load() < goal; time.Sleep(5 * time.Millisecond) {
				if t.Failed() {
					t.FailNow()
				}
			}
		}
	}
	stop = sync.OnceFunc(func() {
		cancel()
		workers.Wait()
		c.Close()
	})
	return progress, stop
}

// This follows docs/operate/security.md with real processes. UNDERSTUDY_TEST_RELEASED may name the binary of an
// earlier release for the cluster to start with.
func TestIntroduceAndRotateSecret(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	cluster := &localCluster{
		Program: os.Getenv("UNDERSTUDY_TEST_RELEASED"), Data: t.TempDir(), Errors: os.Stderr,
		Commands: make([]*exec.Cmd, 3), Flags: []string{"--partitions", "4"},
	}
	defer cluster.Stop()
	if err := cluster.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	config := client.Config{Timeout: 20 * time.Second, Log: slog.New(slog.DiscardHandler)}
	var files []string
	for _, text := range cluster.Members {
		member, _ := setup.ParseMember(text)
		config.Addresses, files = append(config.Addresses, member.Address), append(files, clitest.SecretFile(t, oldSecret))
	}
	ready := func(flags ...string) {
		t.Helper()
		if code, _, errs := understudy(t, append([]string{"ready", "--wait", "1m", "--addr", strings.Join(config.Addresses, ",")}, flags...)...); code != cli.ExitOK {
			t.Fatal(errs)
		}
	}
	roll := func(progress func(), extra ...string) {
		for i, file := range files {
			flags := append([]string{"--secret-file", file}, extra...)
			cluster.End(i, syscall.SIGTERM)
			cluster.Program, cluster.Flags = os.Args[0], append([]string{"--partitions", "4"}, flags...)
			if err := cluster.Start(i); err != nil {
				t.Fatal(err)
			}
			ready(flags...)
			progress()
		}
	}
	refused := func(config client.Config, password, want string) {
		t.Helper()
		if _, err := client.New(t.Context(), config); !errors.Is(err, client.ErrSecret) {
			t.Errorf("Go client: %v", err)
		}
		for _, address := range cluster.Redis {
			if err := redisGet(t.Context(), address, password); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("Redis client: %v, want %s", err, want)
			}
		}
	}

	ready()
	progress, stop := secretLoad(t, cluster, config, func() string { return "" })
	defer stop()
	roll(progress, "--secret-optional")
	stop()

	clientFile, withSecret, withOld := clitest.SecretFile(t, oldSecret), config, config
	var err, oldErr error
	withSecret.Secret, err = client.LoadSecret(clientFile)
	withOld.Secret, oldErr = client.NewSecret(oldSecret)
	if err := cmp.Or(err, oldErr); err != nil {
		t.Fatal(err)
	}
	var password atomic.Value
	password.Store(oldSecret)
	progress, stop = secretLoad(t, cluster, withSecret, func() string { return password.Load().(string) })
	defer stop()
	roll(progress)
	refused(config, "", "NOAUTH")

	stale, err := client.New(t.Context(), withOld)
	if err != nil {
		t.Fatal(err)
	}
	defer stale.Close()
	for _, file := range files {
		clitest.WriteLines(t, file, oldSecret, newSecret)
		progress()
	}
	clitest.WriteLines(t, clientFile, newSecret)
	password.Store(newSecret)
	for _, file := range files {
		progress()
		clitest.WriteLines(t, file, newSecret)
	}
	refused(withOld, oldSecret, "WRONGPASS")
	for end := time.Now().Add(time.Minute); err == nil; time.Sleep(20 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		_, _, err = stale.Get(ctx, "k")
		cancel()
		if time.Now().After(end) {
			t.Fatal("a connected client still reads with the old secret")
		}
	}
	progress()
	ready("--secret-file", clientFile)
}
