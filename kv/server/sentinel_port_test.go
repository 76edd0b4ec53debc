package server

import (
	"errors"
	"fmt"
	"log/slog"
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

func TestSentinelPortOptions(t *testing.T) {
	plain := ring.Member{Address: "10.0.0.1:7100", Redis: "10.0.0.1:7000"}
	standalone := plain
	standalone.Standalone = "10.0.0.1:6379"
	both := standalone
	both.Sentinel = "10.0.0.1:26379"
	for _, test := range []struct {
		config Config
		known  ring.Member
		want   string // the advertised and the listen address, or a part of the error
	}{
		{Config{}, standalone, "at , on ."},
		{Config{}, both, "at 10.0.0.1:26379, on 10.0.0.1:26379."},
		{Config{SentinelAddr: "off"}, both, "at , on ."},
		{Config{SentinelListenAddr: ":26380"}, standalone, "at 10.0.0.1:26380, on :26380."},
		{Config{SentinelAddr: "10.0.0.1"}, standalone, "write 10.0.0.1:26379"},
		{Config{SentinelAddr: both.Sentinel}, plain, "set --advertise-standalone to an address such as 10.0.0.1:6379"},
		{Config{StandaloneAddr: "off"}, both, "or set --advertise-sentinel to off"},
		{Config{SentinelAddr: both.Standalone}, standalone, "both the standalone address and the Sentinel address"},
		{Config{SentinelAddr: both.Redis}, standalone, "give --advertise-sentinel a port of its own"},
		{Config{HTTPAddr: both.Sentinel}, both, "as its Sentinel address"},
		{Config{Security: Security{SentinelLogin: "optional"}}, standalone, "applies only to a Sentinel port"},
		{Config{Security: Security{SentinelLogin: "optional"}, Process: &setup.Process{RecalledSentinelLogin: true}}, standalone, "at , on ."},
		{Config{Security: Security{SentinelLogin: "no"}}, both, "choose required or optional"},
	} {
		test.config.DataDir, test.config.Logger = t.TempDir(), quiet
		n, err := test.config.resolve(new(reservedPorts))
		if err == nil {
			err = n.completeAddresses(test.known)
		}
		got := fmt.Sprintf("at %s, on %s.", n.self.Sentinel, n.optional[sentinelPort].listen)
		if errors.Is(err, ErrInvalidConfig) {
			got = err.Error()
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%+v: %s, %v; want %s", test.config, got, err, test.want)
		}
	}
}

func TestSentinelAddressWaitsForItsLevel(t *testing.T) {
	member := ring.Member{ID: 1, Address: "a:7100", Redis: "a:7000", Standalone: "a:6379"}
	m := must(directory.FirstMap(1, "", []ring.Member{member}, 1, ring.Settings{}))
	member.Sentinel, m.Epoch = "a:26379", 2
	for level, want := range map[uint64]directory.Kind{directory.SentinelPortLevel - 1: 0, directory.SentinelPortLevel: directory.Announce} {
		m.Level = level
		if got := (nodeConfig{self: member}).correction(m).Kind; got != want {
			t.Errorf("level %d: the command is %v, want %v", level, got, want)
		}
	}
}

func TestSentinelLoginWarning(t *testing.T) {
	secretFile, certificates := fileWith(t, secret), certified(t, tcptest.NewAuthority(t))
	for name, test := range map[string]struct {
		security Security
		listen   string
		want     bool
	}{
		"optional":    {Security{SecretFile: secretFile, SentinelLogin: "optional"}, ":26379", true},
		"required":    {Security{SecretFile: secretFile}, ":26379", false},
		"loopback":    {Security{SecretFile: secretFile, SentinelLogin: "optional"}, loopback(26379), false},
		"closed":      {Security{SecretFile: secretFile, SentinelLogin: "optional"}, "", false},
		"unprotected": {Security{SentinelLogin: "optional"}, ":26379", false},
		"certificates": {
			Security{CertFile: certificates.Cert, KeyFile: certificates.Key, CAFile: certificates.CA, SentinelLogin: "optional"}, ":26379", false,
		},
	} {
		var log strings.Builder
		c := nodeConfig{security: must(loadSecurity(test.security, loopback(7100), quiet)), log: slog.New(slog.NewTextHandler(&log, nil))}
		c.optional[sentinelPort].listen = test.listen
		c.warnOfSentinelLogin()
		if strings.Contains(log.String(), "Sentinel port") != test.want {
			t.Errorf("%s: the log is %q", name, log.String())
		}
	}
}

// A program that does not ask for Sentinel ports gets none, even if an earlier start on the same data had them.
func TestLocalSentinelPortsOpenOnlyOnRequest(t *testing.T) {
	config := LocalConfig{Nodes: 1, Partitions: 1, DataDir: t.TempDir(), Sentinel: true}
	config.Security = Security{SecretFile: fileWith(t, secret), SentinelLogin: "optional"}
	c, ctx := local(t, config), soon(t)
	sentinel := servertest.Dial(t, c.SentinelAddrs()[0])
	host, port, _ := net.SplitHostPort(c.StandaloneAddrs()[0])
	sentinel.Expect("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", fmt.Sprintf("*2\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(host), host, len(port), port))
	for recorded := ""; recorded != c.SentinelAddrs()[0]; time.Sleep(readyPause) {
		stored, _ := node.LoadMap(disk.Sealed(config.nodeDir(1)))
		member, _ := stored.Member(1)
		recorded = member.Sentinel
		if ctx.Err() != nil {
			t.Fatalf("the map on disk has the member %+v", member)
		}
	}
	must(0, c.Shutdown(ctx))

	config.Sentinel = false
	if _, err := StartLocal(ctx, config); !errors.Is(err, ErrInvalidConfig) {
		t.Errorf("with a login option but no port: %v", err)
	}
	config.Security.SentinelLogin = ""
	c = local(t, config)
	if s := c.Node(1); c.SentinelAddrs() != nil || s.SentinelAddr() != "" || s.ports.optional[sentinelPort] != nil {
		t.Errorf("the node has a Sentinel port at %q", s.SentinelAddr())
	}
}
