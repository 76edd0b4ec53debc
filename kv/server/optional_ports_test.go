package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

func TestReplicaAddressDefaults(t *testing.T) {
	known := ring.Member{Address: "10.0.0.1:7100", Redis: "10.0.0.1:7000", Replica: "10.1.0.1:7301"}
	for _, test := range []struct {
		config Config
		known  ring.Member
		want   string // the advertised and the listen address, or a part of the error
	}{
		{Config{Addr: known.Address}, ring.Member{}, "at , on ."},
		{Config{}, known, "at 10.1.0.1:7301, on 10.1.0.1:7301."},
		{Config{ReplicaAddr: "off"}, known, "at , on ."},
		{Config{ReplicaAddr: "a.example:7300"}, known, "at a.example:7300, on :7300."},
		{Config{Addr: "10.0.0.2:7100"}, known, "at 10.0.0.2:7301, on 10.0.0.2:7301."},
		{Config{Addr: known.Address, ReplicaListenAddr: ":7305"}, ring.Member{}, "at 10.0.0.1:7305, on :7305."},
		{Config{ReplicaAddr: "off", ReplicaListenAddr: ":7305"}, known, "--listen-replica does not apply"},
		{Config{ReplicaAddr: known.Redis}, known, "also a peer or Redis address"},
		{Config{ReplicaAddr: "0.0.0.0:7300"}, known, "is a wildcard address"},
		{Config{ReplicaAddr: "10.0.0.1"}, known, "write 10.0.0.1:7300"},
		{Config{HTTPAddr: known.Replica}, known, "as its replica address"},
	} {
		test.config.DataDir, test.config.Logger = t.TempDir(), quiet
		n, err := test.config.resolve(new(reservedPorts))
		if err == nil {
			err = n.completeAddresses(test.known)
		}
		got := fmt.Sprintf("at %s, on %s.", n.self.Replica, n.optional[replicaPort].listen)
		if errors.Is(err, ErrInvalidConfig) {
			got = err.Error()
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%+v: %s, %v; want %s", test.config, got, err, test.want)
		}
	}
}

// Below the required feature level, the directory group drops the replica address, so the node would announce it
// forever.
func TestReplicaAddressWaitsForItsLevel(t *testing.T) {
	member := ring.Member{ID: 1, Address: "a:7100", Redis: "a:7000"}
	m := must(directory.FirstMap(1, "", []ring.Member{member}, 1, ring.Settings{}))
	member.Replica, m.Epoch = "a:7300", 2
	for level, want := range map[uint64]directory.Kind{directory.ReplicaPortLevel - 1: 0, directory.ReplicaPortLevel: directory.Announce} {
		m.Level = level
		if got := (nodeConfig{self: member}).correction(m).Kind; got != want {
			t.Errorf("level %d: the command is %v, want %v", level, got, want)
		}
	}
}

func TestOptionalPortsAreOpenedKeptMovedAndClosed(t *testing.T) {
	servertest.SkipIfShort(t, "starts a node twelve times")
	t.Run("replica", func(t *testing.T) {
		testOptionalPort(t, func(c *Config) *string { return &c.ReplicaAddr }, (*Server).ReplicaAddr)
	})
	t.Run("standalone", func(t *testing.T) {
		testOptionalPort(t, func(c *Config) *string { return &c.StandaloneAddr }, (*Server).StandaloneAddr)
	})
}

func testOptionalPort(t *testing.T, option func(*Config) *string, address func(*Server) string) {
	recorded := func(m ring.Map) string { return m.Members[0].Replica + m.Members[0].Standalone }
	var reserved reservedPorts
	defer reserved.release()
	peer, redis, first, second := loopback(0), loopback(0), loopback(0), loopback(0)
	must(0, reserved.choose(&peer, &redis, &first, &second))
	config := Config{DataDir: t.TempDir(), ID: 1, Members: []Member{{1, peer, redis}}, Partitions: 1, Logger: quiet}
	for _, step := range []struct{ given, want string }{{"", ""}, {first, first}, {"", first}, {second, second}, {"off", ""}, {"", ""}} {
		*option(&config) = step.given
		s, ctx := must(Start(soon(t), config)), soon(t)
		if address(s) != step.want {
			t.Errorf("%+v: the address is %q", step, address(s))
		}
		must(0, s.Ready(ctx))
		for stored := s.config.stored; stored.Level < directory.StandaloneLevel || recorded(stored) != step.want; time.Sleep(readyPause) {
			stored, _ = node.LoadMap(disk.Sealed(config.DataDir))
			if ctx.Err() != nil {
				t.Fatalf("%+v: the map on disk is %+v", step, stored)
			}
		}
		if step.want != "" {
			servertest.Dial(t, step.want).Expect("SET k v", "+OK\r\n")
		}
		must(0, s.Shutdown(ctx))
	}
}

func TestLocalReplicaPortsYield(t *testing.T) {
	taken := must(net.Listen("tcp", loopback(0)))
	defer taken.Close()
	port, replicaPortOffset := taken.Addr().(*net.TCPAddr).Port, optionalPorts[replicaPort].offset
	for name, config := range map[string]LocalConfig{
		"to another process":  {Port: port - replicaPortOffset},
		"to the HTTP address": {Port: 21000, HTTPAddr: loopback(21000 + replicaPortOffset)},
		"at the last port":    {Port: 65400},
	} {
		config.Nodes, config.DataDir = 1, t.TempDir()
		var c Cluster
		err := c.configure(config)
		if err != nil || c.ReplicaAddrs()[0] == loopback(config.Port+replicaPortOffset) {
			t.Fatalf("%s: %v, %v", name, c.ReplicaAddrs(), err)
		}
		must(net.Listen("tcp", c.ReplicaAddrs()[0])).Close()
		c.reserved.release()
	}
}

func TestOptionalPortsHaveTLSTheSecretAndTheUsers(t *testing.T) {
	files := certified(t, tcptest.NewAuthority(t))
	c := local(t, LocalConfig{Nodes: 1, Partitions: 1, Security: Security{
		SecretFile: fileWith(t, secret), CertFile: files.Cert, KeyFile: files.Key, CAFile: files.CA,
	}})
	for _, address := range []string{c.ReplicaAddrs()[0], c.StandaloneAddrs()[0]} {
		plain := servertest.Dial(t, address)
		plain.Send("AUTH", secret)
		if got := plain.ReceiveRaw(); !strings.Contains(got, "TLS") {
			t.Errorf("without TLS: %q", got)
		}
		mine := must(setup.LoadTLS(files, nil))
		config := &tls.Config{RootCAs: mine.RootCAs, Certificates: mine.Certificates, ServerName: "127.0.0.1"}
		secured := servertest.NewConn(t, tls.Client(servertest.Dial(t, address), config))
		secured.Expect("GET k", "-NOAUTH Authentication required.\r\n")
		secured.Expect("AUTH "+secret, "+OK\r\n")
		secured.Expect("GET k", "$-1\r\n")
		secured.Expect("ACL SETUSER reader on >password ~* +get", "+OK\r\n")
		secured.Expect("AUTH reader password", "+OK\r\n")
		secured.Expect("SET k v", "-NOPERM this user has no permissions to run the 'set' command\r\n")
	}
}

func TestLocalStandalonePortYieldsUnlessItIsGiven(t *testing.T) {
	taken := must(net.Listen("tcp", loopback(0)))
	defer taken.Close()
	port := taken.Addr().(*net.TCPAddr).Port
	var byDefault, given Cluster
	defer byDefault.reserved.release()
	defer given.reserved.release()
	must(0, byDefault.configure(LocalConfig{Nodes: 1, DataDir: t.TempDir(), Port: port - optionalPorts[standalonePort].offset}))
	if address := byDefault.StandaloneAddrs()[0]; address == loopback(port) || hasPortZero(address) {
		t.Errorf("the standalone address is %s", address)
	}
	if err := given.configure(LocalConfig{Nodes: 1, DataDir: t.TempDir(), StandalonePort: port}); !strings.Contains(fmt.Sprint(err), "not available") {
		t.Errorf("with a port that is taken: %v", err)
	}
}
