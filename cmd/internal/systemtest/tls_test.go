package systemtest

import (
	"crypto/tls"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// certified issues a certificate for 127.0.0.1, and returns the flags for it.
func certified(t *testing.T, a *tcptest.Authority) cli.TLSFlags {
	p := a.Issue(t.TempDir(), tcptest.Leaf{Hosts: []string{"127.0.0.1"}})
	return cli.TLSFlags{Cert: p.Cert, Key: p.Key, CA: p.CA}
}

func TestTLSCluster(t *testing.T) {
	ca := tcptest.NewAuthority(t)
	f := devOptions{nodes: 3, port: devPort(t), data: t.TempDir(), partitions: 4, replication: 3}
	f.tls = certified(t, ca)
	dial := func(c *tls.Config) *redis.Client {
		r := redis.NewClient(&redis.Options{Addr: processes.Loopback(f.port), TLSConfig: c, MaxRetries: -1})
		t.Cleanup(func() { r.Close() })
		return r
	}
	err := devClusterOf(t, f, func(c *client.Client, address string) {
		ctx := t.Context()
		if err := c.Put(ctx, "k", []byte("v")); err != nil {
			t.Error(err)
		}
		known, err := certified(t, ca).Load("", nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := dial(known).Get(ctx, "k").Result(); err != nil || got != "v" {
			t.Errorf("go-redis: %q, %v", got, err)
		}
		cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{processes.Loopback(f.port + 1)}, TLSConfig: known})
		defer cluster.Close()
		if got, err := cluster.Get(ctx, "k").Result(); err != nil || got != "v" {
			t.Errorf("go-redis, as a cluster: %q, %v", got, err)
		}
		if err := dial(&tls.Config{RootCAs: known.RootCAs}).Get(ctx, "k").Err(); err == nil {
			t.Error("a Redis client without a certificate was let in")
		}
		if plain, err := processes.Dial(ctx, processes.Loopback(f.port), nil); err != nil {
			t.Error(err)
		} else if err := plain.Do([]byte("PING\r\n"), 1); err == nil || !strings.Contains(err.Error(), "this port requires TLS") {
			t.Errorf("a Redis client without TLS sees %v", err)
		}
		args := []string{"get", "k", "--addr", address}
		if code, out, errs := understudy(t, append(args, certified(t, ca).Arguments()...)...); code != cli.ExitOK || out != "v\n" {
			t.Errorf("get with TLS: exit code %d, %q, %s", code, out, errs)
		}
		if code, _, errs := understudy(t, args...); code != cli.ExitFailure || !strings.Contains(errs, "only one side uses TLS") {
			t.Errorf("get without TLS: exit code %d, %s", code, errs)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestTLSWrongFlags(t *testing.T) {
	f := certified(t, tcptest.NewAuthority(t))
	serve := []string{"serve", "--node", "1", "--data-dir", filepath.Join(t.TempDir(), "none"), "--members", "1=10.0.0.1:7100/10.0.0.1:7000"}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"get", "k", "--tls-ca", f.CA}, "--tls-cert is missing: mutual TLS requires"},
		{[]string{"dev", "--tls-cert", f.Cert}, "--tls-key is missing"},
		{append(serve, f.Arguments()...), "is not valid for this node's advertised host 10.0.0.1"},
		{append(append([]string{"dev"}, f.Arguments()...), "--tls-auth-clients", "maybe"), "choose yes, optional or no"},
		{[]string{"dev", "--tls-auth-clients", "no"}, "requires --tls-cert"},
		{[]string{"bench", "--addr", "127.0.0.1:1", "--tls-ca", f.Key}, "contains no PEM certificate"},
	} {
		code, _, errs := understudy(t, c.args...)
		if code != cli.ExitUsage || !strings.Contains(errs, c.want) {
			t.Errorf("%q: exit code %d, %q; want 2 and %q", c.args, code, errs, c.want)
		}
	}
}

// The manual's commands, run in a shell, must create certificates that nodes accept.
func TestManualCertificates(t *testing.T) {
	skipIfShort(t)
	manual, err := os.ReadFile("../../../docs/operate/security.md")
	if err != nil {
		t.Fatal(err)
	}
	_, commands, _ := strings.Cut(string(manual), "```sh\ncertify()")
	commands, _, _ = strings.Cut("certify()"+commands, "```")
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("there is no openssl on this machine")
	}
	sh := exec.Command("sh", "-e", "-c", commands)
	sh.Dir = t.TempDir()
	if out, err := sh.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	file := func(name string) string { return filepath.Join(sh.Dir, name) }
	for _, host := range []string{"10.0.0.1", "10.0.0.3", "app.example.com"} {
		f := cli.TLSFlags{Cert: file(host + ".crt"), Key: file(host + ".key"), CA: file("ca.crt")}
		if _, err := f.Load(host, nil); err != nil {
			t.Error(err)
		}
		for _, purpose := range []string{"sslserver", "sslclient"} {
			if out, err := exec.Command("openssl", "verify", "-x509_strict", "-purpose", purpose, "-CAfile", f.CA, f.Cert).CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		}
	}
}
