package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors/disk"
)

// The other member never starts, so the new addresses cannot be committed to the cluster map.
func TestAddressesAreRememberedBeforeTheMapHasThem(t *testing.T) {
	var reserved reservedPorts
	defer reserved.release()
	members := []Member{{1, loopback(0), loopback(0)}, {2, loopback(0), loopback(0)}}
	standalone, replica := loopback(0), loopback(0)
	must(0, reserved.choose(&members[0].Addr, &members[0].RedisAddr, &members[1].Addr, &members[1].RedisAddr, &standalone, &replica))
	dir := t.TempDir()
	restart := func(c Config, want ...string) {
		t.Helper()
		c.DataDir, c.ID, c.Members, c.Partitions, c.Logger = dir, 1, members, 1, quiet
		s := must(Start(soon(t), c))
		if got, want := s.StandaloneAddr()+" "+s.ReplicaAddr()+" "+s.config.self.Zone, strings.Join(want, " "); got != want {
			t.Errorf("the standalone address, replica address and zone are %q, want %q", got, want)
		}
		s.stop()
		must(0, s.Wait())
	}
	restart(Config{StandaloneAddr: standalone, ReplicaAddr: replica, Zone: "a"}, standalone, replica, "a")
	restart(Config{}, standalone, replica, "a")
	restart(Config{ReplicaAddr: "off"}, standalone, "", "a")
	restart(Config{}, standalone, "", "a")

	// Open the directory as an earlier release does. Such a release may change the addresses in the map without
	// updating the note.
	must(0, must(disk.Open(dir, must(disk.Peek(dir)))).Close())
	restart(Config{}, "", "", "")
}

// A lineWatcher is a log writer that calls seen for each line that contains a given text.
type lineWatcher struct {
	text string
	seen func()
}

func (w lineWatcher) Write(line []byte) (int, error) {
	if strings.Contains(string(line), w.text) {
		w.seen()
	}
	return len(line), nil
}

// The name localhost stands for a stale DNS record: with the advertised port, it leads to another node.
func TestNodeWaitsWhileItsNameLeadsToAnotherNode(t *testing.T) {
	var reserved reservedPorts
	defer reserved.release()
	other := Config{DataDir: t.TempDir(), Addr: loopback(0), Logger: quiet}
	config := Config{DataDir: t.TempDir(), ListenAddr: loopback(0), RedisAddr: loopback(0), HTTPAddr: loopback(0), Logger: quiet}
	must(0, reserved.choose(&config.ListenAddr, &config.RedisAddr, &config.HTTPAddr))
	for _, dir := range []string{other.DataDir, config.DataDir} {
		must(0, Init(soon(t), InitConfig{DataDir: dir}))
	}
	rival := must(Start(soon(t), other))
	defer rival.Shutdown(context.Background())
	_, port, _ := net.SplitHostPort(rival.Addr())
	name := net.JoinHostPort("localhost", port)

	// A conflict at an IP address, or at a port of this machine, cannot be caused by stale DNS records.
	for _, addresses := range [][2]string{{rival.Addr(), config.ListenAddr}, {name, ""}} {
		c := config
		c.Addr, c.ListenAddr = addresses[0], addresses[1]
		if _, err := Start(soon(t), c); err == nil || !strings.Contains(err.Error(), "another process is answering") {
			t.Fatalf("%q: %v", addresses, err)
		}
	}

	config.Addr = name
	whenWaiting := func(do func()) *slog.Logger {
		return slog.New(slog.NewTextHandler(lineWatcher{"waiting for DNS", do}, nil))
	}
	ctx, cancel := context.WithCancel(soon(t))
	defer cancel()
	config.Logger = whenWaiting(cancel)
	if _, err := Start(ctx, config); !errors.Is(err, context.Canceled) {
		t.Fatalf("a start that is canceled while it waits: %v", err)
	}

	config.Logger = whenWaiting(func() {
		if r, err := http.Get("http://" + config.HTTPAddr + "/livez"); err != nil || r.Body.Close() != nil || r.StatusCode != http.StatusOK {
			t.Errorf("/livez of the waiting node: %v, %v", r, err)
		}
		must(0, rival.Shutdown(soon(t)))
	})
	must(0, must(Start(soon(t), config)).Shutdown(soon(t)))
}
