package importer_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server"
)

// runTogether runs all cases concurrently, regardless of the number of CPUs, because they mostly wait.
func runTogether(t *testing.T, cases map[string]func(*testing.T, *target)) {
	t.Parallel()
	var wait sync.WaitGroup
	for name, run := range cases {
		wait.Go(func() {
			t.Run(name, func(t *testing.T) { run(t, startTarget(t, server.LocalConfig{Partitions: 2})) })
		})
	}
	wait.Wait()
}

func (e *endpoint) hostAndPort() string { return strings.Replace(e.address, ":", " ", 1) }

func startReplica(t *testing.T, master *redisServer) *redisServer {
	replica := startRedis(t, "replicaof "+master.hostAndPort())
	await(t, "the replica", func() bool {
		master.do("INCR heartbeat")
		return replica.do("EXISTS heartbeat") == "1" && replica.do("GET heartbeat") != "1"
	})
	return replica
}

// startSentinel returns a Sentinel that watches a master under the name "main".
func startSentinel(t *testing.T, master *redisServer) *endpoint {
	address, _ := servertest.StartRedis(t, servertest.RedisConfig{
		Program: redisProgram, Port: servertest.FreePort(t), Sentinel: true, Settings: []string{"sentinel monitor main " + master.hostAndPort() + " 1"},
	})
	sentinel := &endpoint{t: t, address: address}
	await(t, "Sentinel to find the replica", func() bool {
		replicas, _ := sentinel.db(0).Do(t.Context(), "SENTINEL", "SLAVES", "main").Result()
		return strings.Contains(fmt.Sprint(replicas), "master-link-status ok")
	})
	return sentinel
}

func failOverBySentinel(t *testing.T, sentinel *endpoint, to *redisServer) {
	await(t, "Sentinel to start a failover", func() bool { return sentinel.db(0).Do(t.Context(), "SENTINEL", "FAILOVER", "main").Err() == nil })
	await(t, "the new master", func() bool { return sentinel.do("SENTINEL GET-MASTER-ADDR-BY-NAME main") == "["+to.hostAndPort()+"]" })
}

// end interrupts the import and returns its failure.
func (l *liveImport) end() error {
	l.interrupt()
	<-l.done
	return l.err
}

// requireUnconfirmed interrupts the import. It must have copied all data of the master, but must report that it could
// not confirm that this server is still the master.
func (l *liveImport) requireUnconfirmed(master *redisServer, reason string) {
	l.t.Helper()
	err := l.end()
	requireError(l.t, err, reason)
	if !errors.Is(err, importer.ErrUnconfirmedMaster) || !slices.Equal(l.report.Masters, []string{master.address}) || l.report.Followed.CaughtUp {
		l.t.Errorf("the import ended with %v and %+v", err, l.report)
	}
}

func importOnce(t *testing.T, from importer.Source, to importer.Cluster, mode importer.Mode) (importer.Report, error) {
	return importer.New(importer.Options{Cluster: to, Notify: func(message string) { t.Log(message) }}).Redis(t.Context(), from, mode)
}

func requireCopyOf(t *testing.T, master *redisServer, to *target) {
	t.Helper()
	requireSame(t, contents(t, testDatabases, to.endpoint), contents(t, testDatabases, master.endpoint))
}

func TestSuccessNeedsTheCurrentMaster(t *testing.T) {
	servertest.SkipIfShort(t, "waits for many Redis failovers")
	runTogether(t, map[string]func(*testing.T, *target){
		"the master is demoted": func(t *testing.T, to *target) {
			from, other := startRedis(t), startRedis(t, "requirepass secret")
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			from.do("REPLICAOF %s", other.hostAndPort())
			l.await("an unknown lag", func(lag importer.Lag) bool { return lag.Unknown && lag.MasterLinkDown })
			requireError(t, l.end(), "link to its master "+other.address+" is down")
		},
		"a replica is promoted": func(t *testing.T, to *target) {
			from := startRedis(t)
			replica := startReplica(t, from)
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			replica.do("REPLICAOF NO ONE")
			replica.do("SET balance 0")
			requireError(t, l.end(), replica.address+" was promoted")
		},
		"a replica leaves and rejects the import": func(t *testing.T, to *target) {
			from := startRedis(t)
			replica := startReplica(t, from)
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			replica.do("REPLICAOF NO ONE")
			replica.do("CONFIG SET requirepass secret")
			requireError(t, l.end(), "does not reveal its role")
		},
		"the followed replica is detached": func(t *testing.T, to *target) {
			master := startRedis(t)
			from := startReplica(t, master)
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			from.do("REPLICAOF NO ONE")
			master.do("SET balance 0")
			l.await("the link", func(importer.Lag) bool { return l.hasSaid("continues") })
			requireError(t, l.end(), "no longer replicates "+master.address)
		},
		"the followed replica is promoted after its master has failed": func(t *testing.T, to *target) {
			master := startRedis(t)
			from := startReplica(t, master)
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			master.stop()
			from.do("REPLICAOF NO ONE")
			from.do("SET balance 0")
			l.await("the link", func(importer.Lag) bool { return l.hasSaid("continues") })
			l.requireUnconfirmed(from, master.address+" no longer replicates")
			requireCopyOf(t, from, to)
		},
		"a replica becomes unreachable": func(t *testing.T, to *target) {
			from := startRedis(t)
			replica := startReplica(t, from)
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			replica.stop()
			l.await("a notice", func(importer.Lag) bool { return l.hasSaid(replica.address + " no longer replicates") })
			from.do("SET balance 0")
			l.requireUnconfirmed(from, replica.address+" no longer replicates")
			requireCopyOf(t, from, to)
		},
		"a promoted replica forgets the common history": func(t *testing.T, to *target) {
			from := startRedis(t)
			replica := startReplica(t, from)
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			replica.do("REPLICAOF NO ONE")
			replica.do("DEBUG CHANGE-REPL-ID") // as a restart does
			l.requireUnconfirmed(from, "is now a master")
		},
		"the replica of a replica is promoted": func(t *testing.T, to *target) {
			from := startRedis(t)
			middle := startReplica(t, from)
			last := startRedis(t, "replicaof "+middle.hostAndPort())
			await(t, "the chain", func() bool { return last.info("master_link_status") == "up" })
			connections := last.info("total_connections_received")
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			await(t, "the import to connect to it", func() bool { return last.info("total_connections_received") != connections })
			last.do("REPLICAOF NO ONE")
			l.requireUnconfirmed(from, last.address+" was promoted")
		},
		"an attached replica rejects the import": func(t *testing.T, to *target) {
			from := startRedis(t)
			startReplica(t, from).do("CONFIG SET requirepass secret")
			r, err := importOnce(t, from.source(), to.client, importer.Once)
			if err != nil || !slices.Equal(r.Masters, []string{from.address}) {
				t.Errorf("got %v and the masters %q", err, r.Masters)
			}
		},
		"a replica fails during a scan": func(t *testing.T, to *target) {
			from := startRedis(t)
			replica := startReplica(t, from)
			cluster := hookedCluster{to.client, func([]*router.Call) {
				if from.info("cmdstat_scan") != "" {
					replica.stop()
					await(t, "the departure", func() bool { return from.info("connected_slaves") == "0" })
				}
			}}
			if _, err := importOnce(t, from.source(), cluster, importer.Scan); !errors.Is(err, importer.ErrUnconfirmedMaster) {
				t.Errorf("got %v", err)
			}
		},
		"only a minority of Sentinels confirms the master": func(t *testing.T, to *target) {
			from := startRedis(t)
			replica := startReplica(t, from)
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			startSentinel(t, from)
			silent := from.db(0).Subscribe(t.Context(), "__sentinel__:hello") // subscribes like a Sentinel that is cut off from the others
			defer silent.Close()
			await(t, "two subscribers", func() bool { return from.do("PUBSUB NUMSUB __sentinel__:hello") == "[__sentinel__:hello 2]" })
			replica.stop()
			l.requireUnconfirmed(from, "Sentinels confirmed it")
		},
		"Sentinel knows the master by another address": func(t *testing.T, to *target) {
			from := startRedis(t)
			requireFailoverCommand(t, from) // the same release added laddr to CLIENT LIST
			startReplica(t, from)
			startSentinel(t, from)
			tunnel := startProxy(t, from.address, func(_, _ []byte, _ net.Conn) bool { return true })
			if _, err := importOnce(t, importer.Source{Address: tunnel}, to.client, importer.Once); err != nil {
				t.Error(err)
			}
		},
		"the replica's link stalls": func(t *testing.T, to *target) {
			master := startRedis(t)
			var stalled atomic.Bool
			link := startProxy(t, master.address, func(requests, _ []byte, _ net.Conn) bool {
				return !stalled.Load() || !bytes.Contains(requests, []byte("PSYNC"))
			})
			from := startReplica(t, &redisServer{endpoint: &endpoint{t: t, address: link}})
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			stalled.Store(true)
			master.do("SET balance 0")
			requireError(t, l.end(), "have not arrived")
		},
		"Sentinel fails over": func(t *testing.T, to *target) {
			from := startRedis(t)
			replica := startReplica(t, from)
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			sentinel := startSentinel(t, from)
			if replicas := sentinel.do("SENTINEL SLAVES main"); strings.Count(replicas, "runid") != 1 {
				t.Errorf("Sentinel takes the import for a replica: %s", replicas)
			}
			failOverBySentinel(t, sentinel, replica)
			replica.do("SET balance 0")
			if l.end() == nil { // on a slow machine, the old master may already replicate the new one
				requireCopyOf(t, replica, to)
			}
		},
		"Sentinel has just failed over": func(t *testing.T, to *target) {
			from := startRedis(t)
			replica := startReplica(t, from)
			failOverBySentinel(t, startSentinel(t, from), replica)
			replica.do("SET balance 0")
			if _, err := importOnce(t, from.source(), to.client, importer.Once); err == nil {
				requireCopyOf(t, replica, to)
			}
		},
		"Sentinel watches a master that has lost its replica": func(t *testing.T, to *target) {
			from := startRedis(t)
			replica := startReplica(t, from)
			startSentinel(t, from)
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			replica.stop()
			l.switchOver()
			requireCopyOf(t, from, to)
		},
		"a replica is scanned while its link is down": func(t *testing.T, to *target) {
			master := startRedis(t)
			from := startReplica(t, master)
			if _, err := importOnce(t, from.source(), to.client, importer.Scan); err != nil {
				t.Fatal(err)
			}
			to.do("FLUSHALL")
			master.stop()
			await(t, "the link to break", func() bool { return from.info("master_link_status") == "down" })
			_, err := importOnce(t, from.source(), to.client, importer.Scan)
			requireError(t, err, "is down")
		},
		"a scanned server is written to": func(t *testing.T, to *target) {
			from := startRedis(t)
			from.do("SET balance 100")
			cluster := hookedCluster{to.client, func([]*router.Call) { from.do("INCR balance") }}
			_, err := importOnce(t, from.source(), cluster, importer.Scan)
			requireError(t, err, "received writes during the scan")
			if !errors.Is(err, importer.ErrInexactScan) {
				t.Errorf("got %v", err)
			}
		},
		"PSYNC fails for a moment": func(t *testing.T, to *target) {
			from := startRedis(t)
			from.do("SET balance 100")
			var failed atomic.Bool
			proxy := startProxy(t, from.address, func(_, request []byte, client net.Conn) bool {
				if bytes.Contains(request, []byte("PSYNC")) && !failed.Swap(true) {
					_, _ = io.WriteString(client, "-ERR BGSAVE failed, replication can't continue\r\n")
					return false
				}
				return true
			})
			if r, err := importOnce(t, importer.Source{Address: proxy}, to.client, importer.Once); err != nil || r.Followed == nil {
				t.Fatalf("got %v and %+v", err, r)
			}
			requireCopyOf(t, from, to)
		},
	})
}

// startProxy forwards connections to a server. It drops each piece of data for which pass reports false. That function
// receives all requests of the connection so far, and the piece if it is a request.
func startProxy(t *testing.T, to string, pass func(requests, request []byte, client net.Conn) bool) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	serve := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		var mu sync.Mutex
		var requests []byte
		forward := func(from, to net.Conn) {
			defer to.Close()
			for buffer := make([]byte, 64<<10); ; {
				n, err := from.Read(buffer)
				if err != nil {
					return
				}
				var request []byte
				if from == client {
					request = buffer[:n]
				}
				mu.Lock()
				requests = append(requests, request...)
				passed := pass(requests, request, client)
				mu.Unlock()
				if passed {
					_, _ = to.Write(buffer[:n]) // the other direction notices a failure
				}
			}
		}
		go forward(server, client)
		forward(client, server)
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go serve(client)
		}
	}()
	return listener.Addr().String()
}

func requireFailoverCommand(t *testing.T, r *redisServer) {
	if !r.has("failover") {
		t.Skip("the server has no FAILOVER command")
	}
}

func TestTheSourceIsNotHarmed(t *testing.T) {
	servertest.SkipIfShort(t, "waits for Redis failovers and timeouts")
	runTogether(t, map[string]func(*testing.T, *target){
		"FAILOVER promotes a real replica": func(t *testing.T, to *target) {
			from := startRedis(t)
			requireFailoverCommand(t, from)
			l := follow(t, from.source(), to) // connects first, so that FAILOVER considers the import first
			l.awaitSnapshot()
			replica := startReplica(t, from)
			l.await("no lag", func(lag importer.Lag) bool { return lag.Bytes == 0 && lag.IdleSeconds > 0.5 })
			from.do("FAILOVER")
			await(t, "the demotion", func() bool { return from.info("role") == "slave" })
			if got := from.info("master_host") + ":" + from.info("master_port"); got != replica.address {
				t.Fatalf("FAILOVER chose %s", got)
			}
			await(t, "the failover", func() bool { return from.info("master_failover_state") == "no-failover" })
			replica.do("SET balance 0")
			l.await("the link", func(importer.Lag) bool { return l.hasSaid("continues") })
			l.switchOver()
			requireCopyOf(t, replica, to)
		},
		"FAILOVER without a real replica is aborted": func(t *testing.T, to *target) {
			from := startRedis(t, "repl-ping-replica-period 3600") // so the offset stays 0
			requireFailoverCommand(t, from)
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			from.do("FAILOVER")
			l.await("the abort", func(importer.Lag) bool { return l.hasSaid("Aborted a FAILOVER") })
			from.do("SET balance 0")
			l.switchOver()
			requireCopyOf(t, from, to)
		},
		"FAILOVER passes the import over at offset 1": func(t *testing.T, to *target) {
			from := startRedis(t, "repl-ping-replica-period 3600", "appendonly yes")
			requireFailoverCommand(t, from)
			from.do("SET balance 0") // since Redis 7.2, this adds 1 to the offset of a server without replicas
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			from.do("FAILOVER")
			l.await("the abort", func(importer.Lag) bool { return l.hasSaid("Aborted a FAILOVER") })
		},
		"WAIT does not count the import": func(t *testing.T, to *target) {
			from := startRedis(t)
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			writer := from.db(0).Conn()
			defer writer.Close()
			writer.Set(t.Context(), "balance", 0, 0)
			await(t, "the write", func() bool { return to.do("GET balance") == "0" })
			if n, err := writer.Wait(t.Context(), 1, 500*time.Millisecond).Result(); n != 0 || err != nil {
				t.Errorf("WAIT returned %d and %v", n, err)
			}
		},
		"min-replicas-to-write does not count the import": func(t *testing.T, to *target) {
			from := startRedis(t)
			first := startReplica(t, from)
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			isRefused := func() bool { return redis.HasErrorPrefix(from.db(0).Incr(t.Context(), "balance").Err(), "NOREPLICAS") }
			from.do("CONFIG SET min-replicas-to-write 2")
			await(t, "a refusal", isRefused)
			second := startRedis(t, "replicaof "+from.hostAndPort())
			l.await("the link", func(importer.Lag) bool { return l.hasSaid("continues where") })
			await(t, "a write", func() bool { return !isRefused() })
			l.paused.Lock() // so that the import disconnects before it has applied everything
			from.do("SET last 1")
			second.do("REPLICAOF %s", first.hostAndPort())
			await(t, "another refusal", isRefused)
			l.paused.Unlock()
			from.do("PUBLISH news text") // it advances the offset, so the switch-over has to reconnect
			l.switchOver()
			requireCopyOf(t, from, to)
		},
		"SHUTDOWN does not wait for the import": func(t *testing.T, to *target) {
			if beforeRedis7(t) {
				t.Skip("the server does not wait for replicas")
			}
			from := startRedis(t, "shutdown-timeout 3600")
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			from.do("SET balance 0")
			c := servertest.Dial(t, from.address)
			c.Send("SHUTDOWN")
			c.ReceiveRest() // returns when the server has exited
			if to.do("GET balance") != "0" {
				t.Error("the server has exited before the cluster had its last write")
			}
		},
	})
}
