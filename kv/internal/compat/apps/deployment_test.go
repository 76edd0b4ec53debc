package apps_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

const (
	dataPort     = 6379
	sentinelPort = 26379
	peerPort     = 7100
	httpPort     = 7200
	masterName   = "mymaster"
)

// A deployment has a data server and a Sentinel on each host.
type deployment struct {
	hosts            []*host
	sentinelPort     int
	password         string
	sentinelPassword string // empty if the Sentinels need no login
}

func (d *deployment) startUnderstudy(t *testing.T, partitions string) {
	passwordFile := filepath.Join(t.TempDir(), "password")
	check(t, os.WriteFile(passwordFile, []byte(d.password), 0o600))
	var members []string
	for i, h := range d.hosts {
		members = append(members, fmt.Sprintf("%d=%s/%s", i+1, h.address(peerPort), h.address(7000)))
	}
	for i, h := range d.hosts {
		serve := []string{
			*program, "serve", "--node", strconv.Itoa(i + 1), "--members", strings.Join(members, ","),
			"--data-dir", t.TempDir(), "--http", h.address(httpPort), "--log-level", "error", "--partitions", partitions,
			"--password-file", passwordFile, "--allow-open-ports", "--advertise-standalone", h.address(dataPort),
		}
		if d.sentinelPort != dataPort {
			serve = append(serve, "--advertise-sentinel", h.address(d.sentinelPort))
		}
		if d.sentinelPassword == "" {
			serve = append(serve, "--sentinel-login", "optional")
		}
		h.start(serve...)
	}
	run(t, *program+" ready --wait 1m --addr "+d.hosts[0].address(peerPort))
	run(t, *program+" node list --wait 1m --addr "+d.hosts[0].address(peerPort))
	d.awaitSentinels(t, 0)
}

// startRedis starts a master on the first host, and replicas on the others.
func (d *deployment) startRedis(t *testing.T) {
	master := fmt.Sprint(d.hosts[0].ip, " ", dataPort)
	for i, h := range d.hosts {
		settings := []string{
			fmt.Sprint("port ", dataPort), "requirepass " + d.password, "masterauth " + d.password,
			`save ""`, "repl-diskless-sync-delay 0",
		}
		if i > 0 {
			settings = append(settings, "replicaof "+master)
		}
		h.start("redis-server", writeRedisConfig(t, settings))
	}
	// A Sentinel that finds no replica at its start looks again only ten seconds later.
	client := redis.NewClient(&redis.Options{Addr: d.hosts[0].address(dataPort), Password: d.password})
	defer client.Close()
	servertest.Await(t, "the replicas", func() bool {
		return strings.Count(client.Info(t.Context(), "replication").Val(), "state=online") == len(d.hosts)-1
	})
	for _, h := range d.hosts {
		h.start("redis-sentinel", writeRedisConfig(t, []string{
			fmt.Sprint("port ", d.sentinelPort), fmt.Sprintf("requirepass %q", d.sentinelPassword),
			fmt.Sprintf("sentinel monitor %s %s 2", masterName, master),
			fmt.Sprintf("sentinel auth-pass %s %s", masterName, d.password),
			fmt.Sprintf("sentinel down-after-milliseconds %s 2000", masterName),
		}))
	}
	d.awaitSentinels(t, len(d.hosts)-1)
}

func writeRedisConfig(t *testing.T, settings []string) (file string) {
	dir := t.TempDir()
	file = filepath.Join(dir, "redis.conf")
	settings = append(settings, "protected-mode no", "logfile log", fmt.Sprintf("dir %q", dir))
	check(t, os.WriteFile(file, []byte(strings.Join(settings, "\n")+"\n"), 0o600))
	return file
}

func (d *deployment) sentinel(h *host) *redis.SentinelClient {
	return redis.NewSentinelClient(&redis.Options{Addr: h.address(d.sentinelPort), Password: d.sentinelPassword})
}

// awaitSentinels waits until each Sentinel knows all the others, and a number of replicas.
func (d *deployment) awaitSentinels(t *testing.T, replicas int) {
	for _, h := range d.hosts {
		sentinel := d.sentinel(h)
		servertest.Await(t, "the Sentinel on "+h.name, func() bool {
			knowsSentinels := len(sentinel.Sentinels(t.Context(), masterName).Val()) == len(d.hosts)-1
			return knowsSentinels && len(sentinel.Replicas(t.Context(), masterName).Val()) == replicas
		})
		sentinel.Close()
	}
}

// master returns the index of the host that the Sentinel on a given host names.
func (d *deployment) master(t *testing.T, asked *host) int {
	sentinel := d.sentinel(asked)
	defer sentinel.Close()
	address, err := sentinel.GetMasterAddrByName(t.Context(), masterName).Result()
	check(t, err)
	return slices.IndexFunc(d.hosts, func(h *host) bool { return h.ip == address[0] })
}

// variables returns the environment of a driver that knows the Sentinels on some hosts.
func (d *deployment) variables(sentinels []*host) []string {
	var ips []string
	for _, h := range sentinels {
		ips = append(ips, h.ip)
	}
	return []string{"SENTINELS=" + strings.Join(ips, " "), "PASSWORD=" + d.password, "SENTINEL_PASSWORD=" + d.sentinelPassword}
}
