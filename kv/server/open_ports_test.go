package server

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/kv/directory"
)

func TestOpenPortsBeyondLoopback(t *testing.T) {
	const local, remote = "127.0.0.1:1", "192.0.2.1:1"
	file, f := fileWith(t, secret), certified(t, tcptest.NewAuthority(t))
	mutual := Security{CertFile: f.Cert, KeyFile: f.Key, CAFile: f.CA}
	oneWay := mutual
	oneWay.RedisClientCerts = "no"
	closed := directory.Users{Version: 1, List: []directory.User{{Name: "default", Rules: "off"}}}
	for _, test := range []struct {
		peer, redis, optional string
		security              Security
		users                 directory.Users
		want                  string // a part of the error
	}{
		{peer: local, redis: "[::1]:1", optional: "localhost:1"},
		{peer: remote, redis: local, want: "the peer port is open"},
		{peer: local, redis: ":1", want: "the redis port is open"},
		{peer: local, redis: remote, want: "--password-file"},
		{peer: local, redis: local, optional: "0.0.0.0:1", want: "(0.0.0.0:1)"},
		{peer: remote, redis: remote, security: Security{PasswordFile: file}, want: "do not protect the peer port"},
		{peer: remote, redis: remote, users: closed, want: "do not protect the peer port"},
		{peer: remote, redis: remote, security: oneWay, want: "set --tls-auth-clients to yes"},
		{peer: remote, redis: remote, security: oneWay, users: closed},
		{peer: remote, redis: remote, security: mutual},
		{peer: local, redis: remote, security: Security{PasswordFile: file}},
		{peer: remote, redis: remote, optional: remote, security: Security{SecretFile: file, SentinelLogin: optionalLogin}},
		{peer: remote, redis: remote, security: Security{SecretFile: file, SecretOptional: true}},
		{peer: remote, redis: remote, security: Security{AllowOpenPorts: true}},
	} {
		for port := range optionalPorts {
			c := nodeConfig{listen: test.peer, redis: test.redis, users: test.users}
			c.optional[port].listen = test.optional
			c.security = must(loadSecurity(test.security, "", slog.New(slog.DiscardHandler)))
			if err := c.protectPorts(); (err == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("%+v: %v", test, err)
			}
		}
	}
}

func TestChangeOfUsersCannotOpenAPort(t *testing.T) {
	closed := directory.Users{Version: 1, List: []directory.User{{Name: "default", Rules: "off"}}}
	for address, wantsLogin := range map[string]bool{"127.0.0.1:1": false, "192.0.2.1:1": true} {
		c := nodeConfig{listen: "127.0.0.1:1", redis: address, users: closed}
		if err := c.protectPorts(); err != nil {
			t.Fatal(err)
		}
		if check, optional := c.security.redisLogin(); (check != nil) != wantsLogin || optional || (wantsLogin && check(nil)) {
			t.Errorf("%s: the default user needs a password: %v", address, check != nil)
		}
	}
}

// No interface has the listen address, so a node that did not refuse would fail in another way.
func TestStartRefusesOpenPorts(t *testing.T) {
	var reserved reservedPorts
	defer reserved.release()
	initialized, own, redis, seed := t.TempDir(), loopback(0), loopback(0), loopback(0)
	if err := reserved.choose(&own, &redis, &seed); err != nil {
		t.Fatal(err)
	}
	if err := Init(t.Context(), InitConfig{DataDir: initialized}); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]Config{
		"member":         {DataDir: initialized},
		"joining node":   {DataDir: t.TempDir(), Join: []string{seed}},
		"initial member": {DataDir: t.TempDir(), ID: 1, Members: []Member{{1, own, redis}}},
	} {
		before, _ := os.ReadDir(c.DataDir)
		c.Addr, c.ListenAddr, c.Logger = own, "192.0.2.1:7100", quiet
		_, err := Start(t.Context(), c)
		after, _ := os.ReadDir(c.DataDir)
		if !errors.Is(err, ErrInvalidConfig) || !strings.HasSuffix(err.Error(), "set Config.Security.AllowOpenPorts") || len(after) != len(before) {
			t.Errorf("%s: %v; the directory had %d files, and has %d", name, err, len(before), len(after))
		}
	}
}
